package rooms

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// owner handles configuration and the end of the room (XEP-0045 section 10).
func (r *room) owner(c *router.Ctx, iq *stanza.Packet, query *stanza.Element) {
	x, end := query.Find(stanza.NSData, "x"), query.Find(stanza.NSMUCOwner, "destroy")
	who := r.person(c, iq.From)
	switch {
	case !r.exists():
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case who.Affiliation < state.Owner:
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "only owners of the room may do that"))
	case iq.Type == stanza.TypeGet:
		c.Reply(iq.Result(r.configForm(c)))
	case end != nil:
		r.destroy(c, iq, end)
	case x == nil:
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "the form is missing: this request to a MUC room requires a data form (XEP-0004)"))
	case x.Attr("type") == "cancel":
		if r.locked { // XEP-0045 section 10.1.3: then there is to be no room
			r.destroy(c, iq, nil)
			return
		}
		c.Reply(iq.Result(nil))
	default:
		r.configure(c, iq, x)
	}
}

// configure takes a filled-in form. An empty one accepts what is.
func (r *room) configure(c *router.Ctx, iq *stanza.Packet, x *stanza.Element) {
	ch, refusal := r.read(c, stanza.ReadForm(x).Trim(), iq.From)
	if refusal == nil {
		refusal = r.mayConfigure(c, iq.From, ch.Config)
	}
	if refusal != nil {
		r.refuse(c, iq, refusal)
		return
	}
	r.change(c, ch, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		r.locked = false
		c.Reply(iq.Result(nil))
	})
}

// roles are the values of fields that name roles, with the bits of Config.
var roleBits = []struct {
	name string
	bit  uint32
}{{"moderator", 1}, {"participant", 2}, {"visitor", 4}}

func readRoles(list []string) (missing uint32, refusal *stanza.Error) {
	missing = 7
	for _, v := range list {
		i := slices.IndexFunc(roleBits, func(b struct {
			name string
			bit  uint32
		}) bool {
			return b.name == v
		})
		if i < 0 {
			return 0, stanza.NewError(stanza.NotAcceptable, "there is no role "+v)
		}
		missing &^= roleBits[i].bit
	}
	return missing, nil
}

func rolesWithout(missing uint32) (list []string) {
	for _, b := range roleBits {
		if missing&b.bit == 0 {
			list = append(list, b.name)
		}
	}
	return list
}

const prefix = "muc#roomconfig_"

// read makes a change of a form. Fields that the form lacks keep their values, and those that nobody knows are passed over.
func (r *room) read(c *router.Ctx, form stanza.Form, by jid.JID) (ch state.Change, refusal *stanza.Error) {
	if t := form.Value("FORM_TYPE"); t != "" && t != nsRoomConfig {
		return ch, stanza.NewError(stanza.BadRequest, "the form is not a room configuration form")
	}
	if form, refusal = inStandardNames(form); refusal != nil {
		return ch, refusal
	}

	cfg := proto.Clone(r.config).(*state.Config)
	ch.Config, ch.By = cfg, by.Bare().String()
	if refusal := readTexts(cfg, form); refusal != nil {
		return ch, refusal
	}
	for name, to := range switches(cfg) {
		if v := form.Value(prefix + name); v != "" {
			if !stanza.IsTrue(v) && v != "0" && v != "false" {
				return ch, stanza.NewError(stanza.NotAcceptable, prefix+name+" must be 1 or 0")
			}
			*to = stanza.IsTrue(v)
		}
	}
	if v := form.Value(prefix + "enablelogging"); v != "" {
		cfg.Unlogged = !stanza.IsTrue(v)
	}
	if v := form.Value(prefix + "whois"); v != "" {
		cfg.Anonymous = v == "moderators"
	}
	for _, p := range permissions(cfg) {
		if err := setPermission(c.State(), p.value, form.Value(p.field)); err != nil {
			return ch, stanza.FromFault(err)
		}
	}
	protected := form.Value(prefix + "passwordprotectedroom")
	switch {
	case protected != "" && !stanza.IsTrue(protected):
		cfg.Password = ""
	case stanza.IsTrue(protected) && cfg.Password == "":
		return ch, stanza.NewError(stanza.NotAcceptable, "a password-protected room requires a password")
	}
	var err *stanza.Error
	ch.People, err = r.readPeople(c, form, by)
	return ch, err
}

// switches are the fields that are true or false, and what they set.
func switches(cfg *state.Config) map[string]*bool {
	return map[string]*bool{"changesubject": &cfg.OpenSubject, "allowinvites": &cfg.OpenInvites, "persistentroom": &cfg.Persistent,
		"moderatedroom": &cfg.Moderated, "membersonly": &cfg.MembersOnly}
}

func readTexts(cfg *state.Config, form stanza.Form) *stanza.Error {
	for name, to := range map[string]*string{"roomname": &cfg.Name, "roomdesc": &cfg.Description, "lang": &cfg.Lang, "roomsecret": &cfg.Password} {
		if form.Has(prefix + name) {
			*to = form.Value(prefix + name)
		}
	}
	if form.Has(prefix + "pubsub") {
		node := form.Value(prefix + "pubsub")
		if node != "" && !strings.HasPrefix(node, "xmpp:") || len(node) > state.MaxName {
			return stanza.NewError(stanza.NotAcceptable, "the room's publish-subscribe node must be a URI such as xmpp:alice@example.com?;node=plans")
		}
		cfg.Pubsub = node
	}
	if v := form.Value(prefix + "publicroom"); v != "" {
		cfg.Hidden = !stanza.IsTrue(v)
	}
	if v := form.Value(prefix + "allowpm"); v != "" {
		i := slices.Index(pmNames, v)
		if i < 0 {
			return stanza.NewError(stanza.NotAcceptable, "the private message setting must be one of "+strings.Join(pmNames, ", "))
		}
		cfg.PrivateMessages = uint32(i)
	}
	for name, to := range map[string]*uint32{"presencebroadcast": &cfg.Broadcast, "getmemberlist": &cfg.MemberList} {
		if form.Has(prefix + name) {
			missing, refusal := readRoles(form.Values(prefix + name))
			if refusal != nil {
				return refusal
			}
			*to = missing
		}
	}
	if v := form.Value(prefix + "maxusers"); v != "" {
		n, err := strconv.ParseUint(v, 10, 20)
		if err != nil && v != "none" {
			return stanza.NewError(stanza.NotAcceptable, "the maximum number of occupants must be a number or none")
		}
		cfg.MaxOccupants = uint32(n)
	}
	for _, name := range []string{"muc#maxhistoryfetch", prefix + "maxhistoryfetch"} {
		if v := form.Value(name); v != "" {
			n, err := strconv.ParseUint(v, 10, 31)
			if err != nil {
				return stanza.NewError(stanza.NotAcceptable, "the history length must be a number")
			}
			cfg.History = uint32(min(n, maxHistory)) + 1
		}
	}
	return nil
}

// readPeople returns what the lists of admins and owners change.
func (r *room) readPeople(c *router.Ctx, form stanza.Form, by jid.JID) (people []state.Person, refusal *stanza.Error) {
	for _, l := range []struct {
		name string
		is   state.Affiliation
	}{{prefix + "roomadmins", state.Admin}, {prefix + "roomowners", state.Owner}} {
		if !form.Has(l.name) {
			continue
		}
		listed := map[string]bool{}
		for _, v := range form.Values(l.name) {
			if v == "" {
				continue
			}
			j, err := jid.Parse(v)
			if err != nil || j.Local == "" {
				return nil, stanza.NewError(stanza.JIDMalformed, "malformed JID "+v)
			}
			listed[j.Bare().String()] = true
			if r.personal(c, j) != l.is {
				people = append(people, state.Person{JID: j.Bare().String(), Affiliation: l.is})
			}
		}
		for _, p := range state.People(c.State(), r.jid) {
			if p.Affiliation == l.is && !listed[p.JID] && !contains(people, p.JID) {
				people = append(people, state.Person{JID: p.JID, Affiliation: state.None})
			}
		}
	}
	return people, nil
}

// configForm renders the configuration for an owner.
func (r *room) configForm(c *router.Ctx) []byte {
	cfg := r.config
	b := stanza.NewBuilder("").Open("query", stanza.NSMUCOwner).Open("x", stanza.NSData, "type", "form")
	b.TextElement("title", "", "Room "+r.jid.Local)
	field(b, "hidden", "FORM_TYPE", "", nsRoomConfig)
	field(b, "text-single", prefix+"roomname", "Name", cfg.Name)
	field(b, "text-single", prefix+"roomdesc", "Description", cfg.Description)
	field(b, "text-single", prefix+"lang", "Language", cfg.Lang)
	field(b, "boolean", prefix+"persistentroom", "Persistent room", boolean(cfg.Persistent))
	field(b, "boolean", prefix+"publicroom", "List the room publicly", boolean(!cfg.Hidden))
	field(b, "boolean", prefix+"membersonly", "Members only", boolean(cfg.MembersOnly))
	field(b, "boolean", prefix+"moderatedroom", "Moderated: visitors need voice to send messages", boolean(cfg.Moderated))
	field(b, "boolean", prefix+"passwordprotectedroom", "Require a password", boolean(cfg.Password != ""))
	field(b, "text-private", prefix+"roomsecret", "Password", cfg.Password)
	choice(b, "list-single", prefix+"whois", "Who can see real JIDs", []string{"anyone", "Everybody", "moderators", "Moderators"}, whois(cfg))
	field(b, "boolean", prefix+"changesubject", "Participants may change the subject", boolean(cfg.OpenSubject))
	field(b, "boolean", prefix+"allowinvites", "Members may invite others", boolean(cfg.OpenInvites))
	choice(b, "list-single", prefix+"allowpm", "Who may send private messages",
		[]string{"anyone", "Everybody", "participants", "Who may speak", "moderators", "Moderators", "none", "Nobody"}, pmNames[min(int(cfg.PrivateMessages), pmNobody)])
	most := strconv.Itoa(r.capacity())
	choice(b, "list-single", prefix+"maxusers", "Maximum number of occupants", []string{most, most, "10", "10", "50", "50", "200", "200", "none", "Server limit"}, most)
	roles := []string{"moderator", "Moderators", "participant", "Participants", "visitor", "Visitors"}
	choice(b, "list-multi", prefix+"presencebroadcast", "Roles whose presence is broadcast", roles, rolesWithout(cfg.Broadcast)...)
	choice(b, "list-multi", prefix+"getmemberlist", "Who may read the list of members", roles, rolesWithout(cfg.MemberList)...)
	field(b, "boolean", prefix+"enablelogging", "Let occupants read the archive", boolean(!cfg.Unlogged))
	field(b, "text-single", "muc#maxhistoryfetch", "Number of history messages sent on joining", strconv.Itoa(r.historySize()))
	field(b, "text-single", prefix+"pubsub", "Publish-subscribe node of the room, such as xmpp:alice@example.com?;node=plans", cfg.Pubsub)
	field(b, "jid-multi", prefix+"roomadmins", "Administrators", r.holders(c, state.Admin)...)
	field(b, "jid-multi", prefix+"roomowners", "Owners", r.holders(c, state.Owner)...)
	if storesPins(c.State()) {
		writePermissions(b, cfg, "moderators", "Moderators", "participants", "Participants and moderators", "none", "Nobody")
	}
	return b.Bytes()
}

// holders returns who has an affiliation.
func (r *room) holders(c *router.Ctx, as state.Affiliation) (all []string) {
	if !r.row && as == state.Owner {
		return []string{r.founder.String()}
	}
	for _, p := range state.People(c.State(), r.jid) {
		if p.Affiliation == as {
			all = append(all, p.JID)
		}
	}
	return all
}

func whois(cfg *state.Config) string {
	if cfg.Anonymous {
		return "moderators"
	}
	return "anyone"
}

func destroyElement(venue, reason, password string) []byte {
	b := stanza.NewBuilder(stanza.NSMUCUser).Open("destroy", "", "jid", venue)
	if password != "" {
		b.TextElement("password", "", password)
	}
	if reason != "" {
		b.TextElement("reason", "", reason)
	}
	return b.Bytes()
}

// destroy ends the room for good (XEP-0045 section 10.9).
func (r *room) destroy(c *router.Ctx, iq *stanza.Packet, d *stanza.Element) {
	venue := d.Attr("jid")
	if j, err := jid.Parse(venue); venue != "" && (err != nil || j.Bare() == r.jid) {
		r.refuse(c, iq, stanza.NewError(stanza.JIDMalformed, "the alternate room's JID is malformed or is this room's own"))
		return
	}
	e := event{extra: destroyElement(venue, d.Find(stanza.NSMUCOwner, "reason").Text(), d.Find(stanza.NSMUCOwner, "password").Text())}
	r.destroyRow(c, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		r.end(c, e)
		c.Reply(iq.Result(nil))
	})
}

// end sends everybody out of a room that is no more.
func (r *room) end(c *router.Ctx, e event) {
	for _, o := range slices.Clone(r.occupants) {
		o.is = state.None
		was := slices.Clone(o.seats)
		for _, s := range was {
			r.revoke(c, s.session, s.version, e)
			r.remove(c, s)
		}
		r.gone(c, o, was, e, false)
		r.recordPresence(c, o, compliance.Leave, e)
	}
	for session, was := range r.dropped {
		r.revoke(c, session, was.version, e)
	}
	r.forget(c)
}
