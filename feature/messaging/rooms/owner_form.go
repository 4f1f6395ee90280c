package rooms

import (
	"cmp"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"mellium.im/xmpp/uri"

	"muster/feature/messaging/rooms/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
	"muster/router/stanza"
)

// The owner's configuration form (XEP-0045 section 10.2) has the options, and the fields that only XMPP offers.

const prefix = "muc#roomconfig_"

// XEP-0045 makes these two options lists.
const (
	fieldWhois    = prefix + "whois"
	fieldMaxUsers = prefix + "maxusers"
)

var choiceLabels = map[string]string{"anyone": "Everybody", "participants": "Participants and moderators", "moderators": "Moderators", "none": "Nobody"}

// configForm renders the configuration for an owner.
func (r *room) configForm(c *router.Ctx, owner jid.JID) []byte {
	cfg := r.config
	b := stanza.NewBuilder("").Open("query", stanza.NSMUCOwner).Open("x", stanza.NSData, "type", "form")
	b.TextElement("title", "", "Room "+r.jid.Local)
	field(b, "hidden", "FORM_TYPE", "", nsRoomConfig)
	for _, o := range options {
		r.writeOption(b, o)
	}

	field(b, "boolean", prefix+"passwordprotectedroom", "Require a password", boolean(cfg.Password != ""))
	field(b, "text-private", prefix+"roomsecret", "Password", cfg.Password)
	field(b, "text-single", prefix+"lang", "Language", cfg.Lang)
	roles := []string{"moderator", "Moderators", "participant", "Participants", "visitor", "Visitors"}
	FormField(b, "list-multi", prefix+"presencebroadcast", "Roles whose presence is broadcast", roles, rolesWithout(cfg.Broadcast)...)
	FormField(b, "list-multi", prefix+"getmemberlist", "Who may read the list of members", roles, rolesWithout(cfg.MemberList)...)
	field(b, "text-single", "muc#maxhistoryfetch", "Number of history messages sent on joining", strconv.Itoa(r.historySize()))
	field(b, "text-single", prefix+"pubsub", "Publish-subscribe node of the room, such as xmpp:alice@example.com?;node=plans", cfg.Pubsub)
	field(b, "jid-multi", prefix+"roomadmins", "Administrators", r.holders(c, state.Admin)...)
	field(b, "jid-multi", prefix+"roomowners", "Owners", r.holders(c, state.Owner)...)
	for _, x := range r.f.extensions {
		if x.WriteForm != nil {
			x.WriteForm(c, r.public(), owner, b)
		}
	}
	return b.Bytes()
}

func (r *room) writeOption(b *stanza.Builder, o option) {
	switch value := o.text(r.config); {
	case o.form == fieldWhois:
		FormField(b, "list-single", o.form, "Who can see real JIDs", []string{"anyone", "Everybody", "moderators", "Moderators"}, whois(r.config))
	case o.form == fieldMaxUsers:
		most := strconv.Itoa(r.capacity())
		FormField(b, "list-single", o.form, o.Label, []string{most, most, "10", "10", "50", "50", "200", "200", "none", "Server limit"}, most)
	case o.IsSwitch():
		field(b, "boolean", o.form, o.Label, boolean(value == string(operation.On)))
	case o.Values != nil:
		var choices []string
		for _, v := range o.Values {
			choices = append(choices, v, cmp.Or(choiceLabels[v], v))
		}
		FormField(b, "list-single", o.form, o.Label, choices, value)
	default:
		field(b, "text-single", o.form, o.Label, value)
	}
}

func whois(cfg *state.Config) string {
	if cfg.Anonymous {
		return "moderators"
	}
	return "anyone"
}

// fromForm converts a submitted value to the option's own.
func (o option) fromForm(v string) string {
	switch {
	case o.form == fieldWhois:
		return strconv.FormatBool(v == "moderators")
	case o.form == fieldMaxUsers && v == "none":
		return "0"
	case o.IsSwitch() && (v == "1" || v == "0"):
		return strconv.FormatBool(v == "1")
	}
	return v
}

// read makes a change of a form. Fields that the form lacks keep their values, and unknown ones are ignored.
func (r *room) read(c *router.Ctx, form stanza.Form, by jid.JID) (ch state.Change, refusal *stanza.Error) {
	if t := form.Value("FORM_TYPE"); t != "" && t != nsRoomConfig {
		return ch, stanza.NewError(stanza.BadRequest, "the form is not a room configuration form")
	}
	if form, refusal = inStandardNames(form); refusal != nil {
		return ch, refusal
	}

	cfg := proto.Clone(r.config).(*state.Config)
	ch.Config, ch.By = cfg, by.Bare().String()
	for _, o := range options {
		v := form.Value(o.form)
		emptied := o.isText() && form.Has(o.form)
		if v == "" && !emptied {
			continue
		}
		if err := o.set(cfg, o.fromForm(v)); err != nil {
			return ch, stanza.NewError(stanza.NotAcceptable, fault.Public(err))
		}
	}

	if refusal := cmp.Or(readPassword(cfg, form), readOtherFields(cfg, form)); refusal != nil {
		return ch, refusal
	}
	for _, x := range r.f.extensions {
		if x.ReadForm != nil {
			if refusal := x.ReadForm(c, r.public(), by, form, &ch); refusal != nil {
				return ch, refusal
			}
		}
	}

	people, refusal := r.readPeople(c, form, by)
	ch.People = append(ch.People, people...)
	return ch, refusal
}

func readPassword(cfg *state.Config, form stanza.Form) *stanza.Error {
	if form.Has(prefix + "roomsecret") {
		cfg.Password = form.Value(prefix + "roomsecret")
	}

	switch protected := form.Value(prefix + "passwordprotectedroom"); {
	case protected != "" && !stanza.IsTrue(protected):
		cfg.Password = ""
	case stanza.IsTrue(protected) && cfg.Password == "":
		return stanza.NewError(stanza.NotAcceptable, "a password-protected room requires a password")
	}
	return nil
}

func readOtherFields(cfg *state.Config, form stanza.Form) *stanza.Error {
	if form.Has(prefix + "lang") {
		cfg.Lang = form.Value(prefix + "lang")
	}
	if form.Has(prefix + "pubsub") {
		node := form.Value(prefix + "pubsub")
		_, err := uri.Parse(node)
		malformed := err != nil && node != "" && node != cfg.Pubsub // a client sends the stored value back
		if malformed || len(node) > state.MaxName {
			return stanza.NewError(stanza.NotAcceptable, "the room's publish-subscribe node must be a URI such as xmpp:alice@example.com?;node=plans")
		}
		cfg.Pubsub = node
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
