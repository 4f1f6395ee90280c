package rooms

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"strconv"
	"strings"

	"muster/feature/contacts/visible"
	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/internal/security/fips"
	"muster/router"
	"muster/router/stanza"
)

// items lists the rooms that the requester may find.
func (f *Feature) items(c *router.Ctx, after string, limit int) []router.Item {
	var all []router.Item
	listed := f.lister(c.State(), c.From())
	state.ScanOrdinary(c.State(), after, func(r state.Room) bool {
		if r.JID.Domain == c.User().Domain && listed(&r) {
			all = append(all, router.Item{JID: r.JID, Name: title(&r)})
		}
		return len(all) < limit
	})
	return all
}

func title(r *state.Room) string {
	if r.Config.Name != "" {
		return r.Config.Name
	}
	return r.JID.Local
}

// unique proposes a name that no room has.
func unique(c *router.Ctx, iq *stanza.Packet) {
	var b [12]byte
	_, _ = rand.Read(b[:]) // never fails
	c.Reply(iq.Result(stanza.NewBuilder("").TextElement("unique", nsUnique, hex.EncodeToString(b[:])).Bytes()))
}

// receive handles a stanza for a room, for somebody in it, or for the service.
func (f *Feature) receive(c *router.Ctx, p *stanza.Packet) {
	if c.User().Local == "" {
		if p.Kind != stanza.KindPresence {
			c.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		}
		return
	}
	f.inFrom(c, p.From, func(c *router.Ctx, r *room) {
		switch {
		case p.Type == stanza.TypeError && p.Kind != stanza.KindIQ:
			r.reminderBounced(c, p)
			r.bounced(c, p)
		case p.Kind == stanza.KindPresence:
			r.whenClean(c, func(c *router.Ctx, err error) {
				if err != nil {
					r.refuse(c, p, stanza.FromFault(err))
					return
				}
				r.takePresence(c, &question{packet: p})
			})
		case p.Kind == stanza.KindIQ && p.To.Resource != "":
			r.between(c, p)
		case p.Kind == stanza.KindIQ:
			r.request(c, p)
		case p.To.Resource != "":
			r.toOccupant(c, &question{packet: p}, nil)
		case p.MessageType() == stanza.TypeGroupchat:
			r.takeMessage(c, &question{packet: p}, func(err error) {
				if err != nil {
					r.refuse(c, p, stanza.FromFault(err))
				}
			})
		default:
			r.mediate(c, nil, r.toRoom(c, p), nil)
		}
	})
}

// request handles a request to the room itself.
func (r *room) request(c *router.Ctx, iq *stanza.Packet) {
	if !iq.IsRequest() {
		return
	}
	if iq.Type == stanza.TypeSet && !iq.Has(stanza.NSMAM, "") && r.keptOut(c, iq.From) { // occupants would read its reasons, names and descriptions
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, router.WallText))
		return
	}
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	switch payload.Space {
	case stanza.NSMUCAdmin:
		r.admin(c, iq, el)
	case stanza.NSMUCOwner:
		r.owner(c, iq, el)
	case stanza.NSDiscoInfo:
		r.info(c, iq, el.Attr("node"))
	case stanza.NSDiscoItems:
		r.items(c, iq, el)
	case stanza.NSRegister:
		r.register(c, iq, el)
	case stanza.NSVCard:
		r.avatar(c, iq, el)
	case nsModerate:
		r.moderate(c, iq, el)
	case stanza.NSPing:
		c.Reply(iq.Result(nil))
	case stanza.NSMAM:
		r.history(c, iq)
	case stanza.NSPubSub:
		r.pins(c, iq, el)
	case visible.NS:
		r.suggestGroups(c, iq, el)
	case stanza.NSCommands:
		r.command(c, iq, el)
	default:
		for _, x := range r.f.extensions {
			if x.IQ != nil && x.Namespace == payload.Space {
				x.IQ(c, r.public(), iq, el)
				return
			}
		}
		r.refuse(c, iq, stanza.NewError(stanza.ServiceUnavailable, ""))
	}
}

// history reads the room's archive (XEP-0313).
func (r *room) history(c *router.Ctx, iq *stanza.Packet) {
	who := r.access(c, iq.From)
	switch refusal := who.decide(ToReadArchive); {
	case !r.exists():
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case refusal != nil:
		r.refuse(c, iq, refusal)
	case !r.f.archive.Serve(c, iq, r.authors(c, who), func(c *router.Ctx, sent []message.Message) { r.recordHistory(c, iq.From, sent) }):
		r.refuse(c, iq, stanza.NewError(stanza.ServiceUnavailable, ""))
	}
}

// authors says whose real JIDs a reader of the archive sees. What was posted while the room was semi-anonymous stays so.
func (r *room) authors(c *router.Ctx, reader access) archive.Authors {
	stored, _ := state.Get(c.State(), r.jid)
	all, anonymous := reader.role == Moderator || reader.affiliation >= state.Admin, r.config.Anonymous
	return func(m *message.Message) bool { return all || !anonymous && !m.Time.Before(stored.Disclosed) }
}

// info describes the room (XEP-0045 section 6.4).
func (r *room) info(c *router.Ctx, iq *stanza.Packet, node string) {
	if node == "x-roomuser-item" { // XEP-0045 section 7.12: the asker's reserved nickname
		b := stanza.NewBuilder("").Open("query", stanza.NSDiscoInfo, "node", node)
		if p := state.PersonOf(c.State(), r.jid, iq.From); p.Nick != "" {
			b.Leaf("identity", "", "category", "conference", "type", "text", "name", p.Nick)
		}
		c.Reply(iq.Result(b.Bytes()))
		return
	}
	who := r.access(c, iq.From)
	visible := r.exists() && who.may(ToDescribe)
	if visible && node != "" {
		r.commandInfo(c, iq, node)
		return
	}
	if !visible {
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
		return
	}
	cfg := r.config
	name := cfg.Name
	if name == "" {
		name = r.jid.Local
	}
	if r.servesAllClients(c) && who.may(ToStay) {
		name = r.groupChatTitle(c, iq.From)
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoInfo).Leaf("identity", "", "category", "conference", "type", "text", "name", name)
	yes := func(on bool, a, z string) string {
		if on {
			return a
		}
		return z
	}
	features := []string{stanza.NSMUC, stanza.NSDiscoInfo, stanza.NSDiscoItems, stanza.NSPing, stanza.NSVCard, stanza.NSRegister, stanza.NSCommands, stanza.NSStanzaID,
		nsOccupantID, nsSelfPing, nsStableID, nsRequest, nsModerate, nsRetract, nsVersions, nsHats,
		yes(cfg.Hidden, "muc_hidden", "muc_public"), yes(cfg.MembersOnly, "muc_membersonly", "muc_open"),
		yes(cfg.Moderated || r.voiceRule() != nil, "muc_moderated", "muc_unmoderated"), yes(cfg.Anonymous, "muc_semianonymous", "muc_nonanonymous"),
		yes(cfg.Password != "", "muc_passwordprotected", "muc_unsecured"), yes(cfg.Persistent, "muc_persistent", "muc_temporary")}
	if !cfg.Unlogged {
		features = append(features, stanza.NSMAM, stanza.NSMAM+"#extended")
	}
	if r.large {
		features = append(features, stanza.NSRSM)
	}
	if cfg.MembersOnly && who.may(ToRead) && state.HasManyMembers(c.State(), r.jid) {
		features = append(features, featureManyMembers)
	}
	for _, x := range r.f.extensions {
		if x.Features != nil {
			features = append(features, x.Features(c, r.public(), iq.From)...)
		}
		if x.Namespace != "" {
			features = append(features, x.Namespace)
		}
	}
	features = append(features, nsPins)
	for _, f := range features {
		b.Leaf("feature", "", "var", f)
	}
	if who.may(ToDescribe) {
		r.infoForm(c, b, who)
	}
	c.Reply(iq.Result(b.Bytes()))
}

// featureManyMembers tells a client to alert only on mentions, unless its user has chosen otherwise.
const featureManyMembers = "urn:muster:rooms#many-members"

// infoForm adds the extended room information that a user may see.
func (r *room) infoForm(c *router.Ctx, b *stanza.Builder, who access) {
	cfg := r.config
	b.Open("x", stanza.NSData, "type", "result")
	field(b, "hidden", "FORM_TYPE", "", nsRoomInfo)
	field(b, "text-single", "muc#roominfo_description", "Description", cfg.Description)
	if who.may(ToRead) {
		field(b, "text-single", "muc#roominfo_subject", "Subject", r.subject.Text)
	}
	if who.may(ToRead) || who.may(ToList) {
		field(b, "text-single", "muc#roominfo_occupants", "Number of occupants", strconv.Itoa(len(r.occupants)))
	}
	field(b, "text-single", "muc#roominfo_lang", "Language", cfg.Lang)
	field(b, "boolean", "muc#roomconfig_changesubject", "Participants may change the subject", boolean(cfg.OpenSubject))
	field(b, "boolean", "muc#roominfo_subjectmod", "Participants may change the subject", boolean(cfg.OpenSubject))
	if cfg.MembersOnly {
		field(b, "boolean", prefix+"allowinvites", "Members may invite users", boolean(cfg.OpenInvites))
	}
	field(b, "text-single", "muc#maxhistoryfetch", "Number of history messages sent on joining", strconv.Itoa(r.historySize()))
	if cfg.Pubsub != "" {
		field(b, "text-single", prefix+"pubsub", "Publish-subscribe node of the room", cfg.Pubsub)
	}
	if !cfg.Anonymous && who.may(ToRead) {
		field(b, "jid-multi", "muc#roominfo_contactjid", "Owners", r.holders(c, state.Owner)...)
	}
	if hash := r.hatsHash(); hash != "" {
		field(b, "text-single", "hats#hash", "Hash of the hats", hash)
	}
	if hash := r.avatarHash(c); hash != "" {
		field(b, "text-multi", "muc#roominfo_avatarhash", "Avatar hash", hash)
	}
	if r.servesAllClients(c) { // the identity has a title, which is not a name
		field(b, "text-single", prefix+"roomname", "Name", "")
	}
	if stored, _ := state.Get(c.State(), r.jid); !cfg.Anonymous && !stored.Disclosed.IsZero() {
		field(b, "text-single", "{"+Namespace+"}disclosed", "Non-anonymous since", stored.Disclosed.Format(stampFormat))
	}
	for _, name := range []string{"mention_all", "pin_messages"} {
		o, _ := optionNamed(name)
		field(b, "list-single", o.form, o.Label, o.text(cfg))
	}
}

// items lists who is in the room, to those who may know (XEP-0045 section 6.5), or the room's commands.
func (r *room) items(c *router.Ctx, iq *stanza.Packet, query *stanza.Element) {
	who, node := r.access(c, iq.From), query.Attr("node")
	switch {
	case !r.exists() || !who.may(ToDescribe):
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
		return
	case node == stanza.NSCommands:
		r.listCommands(c, iq)
		return
	case node != "":
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such node for service discovery"))
		return
	}
	r.listOccupants(c, iq, query, who)
}

// avatar keeps and shows the room's vCard with its picture (XEP-0486).
func (r *room) avatar(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	if iq.Type == stanza.TypeGet {
		have, _ := state.Get(c.State(), r.jid)
		if len(have.Avatar) == 0 || !r.access(c, iq.From).may(ToDescribe) {
			r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no avatar"))
			return
		}
		c.Reply(iq.Result(have.Avatar))
		return
	}
	if !r.exists() || r.person(c, iq.From).Affiliation < state.Owner {
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "only room owners may set the avatar"))
		return
	}
	card := []byte{}
	if len(el.Elements()) > 0 {
		card = el.Append(nil)
	}
	r.change(c, state.Change{Avatar: card}, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		c.Reply(iq.Result(nil))
		r.announce(c, []int{104})
	})
}

// avatarHash returns the SHA-1 of the room's picture; "" if it has none.
func (r *room) avatarHash(c *router.Ctx) string {
	have, _ := state.Get(c.State(), r.jid)
	if len(have.Avatar) == 0 {
		return ""
	}
	card, err := stanza.ParseElement(have.Avatar)
	if err != nil {
		return ""
	}
	text := strings.Join(strings.Fields(card.Find(stanza.NSVCard, "PHOTO").Find(stanza.NSVCard, "BINVAL").Text()), "")
	picture, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(picture) == 0 {
		return ""
	}
	sum := fips.Identifiers.SHA1(picture)
	return hex.EncodeToString(sum[:])
}

// register gives somebody a nickname for good, and with it makes them a member (XEP-0045 section 7.10).
func (r *room) register(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	who := r.access(c, iq.From)
	reserved := state.PersonOf(c.State(), r.jid, iq.From).Nick
	x := el.Find(stanza.NSData, "x")
	switch {
	case !r.exists():
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "there is no such room"))
	case !who.may(ToRegister):
		r.refuse(c, iq, who.decide(ToRegister))
	case iq.Type == stanza.TypeGet && reserved != "":
		c.Reply(iq.Result(stanza.NewBuilder("").Open("query", stanza.NSRegister).Leaf("registered", "").TextElement("username", "", reserved).Bytes()))
	case iq.Type == stanza.TypeGet:
		b := stanza.NewBuilder("").Open("query", stanza.NSRegister).TextElement("instructions", "", "Choose a nickname to reserve in this room.")
		b.Open("x", stanza.NSData, "type", "form").TextElement("title", "", "Nickname in "+r.jid.Local)
		field(b, "hidden", "FORM_TYPE", "", nsMUCRegForm)
		b.Open("field", "", "type", "text-single", "var", "muc#register_roomnick", "label", "Nickname").Leaf("required", "")
		c.Reply(iq.Result(b.Bytes()))
	case el.Find(stanza.NSRegister, "remove") != nil:
		r.reserve(c, iq, state.Person{JID: iq.From.Bare().String(), Affiliation: state.None})
	case x == nil:
		r.refuse(c, iq, stanza.NewError(stanza.BadRequest, "the form is missing: this request to a MUC room requires a data form (XEP-0004)"))
	default:
		form := stanza.ReadForm(x).Trim()
		nick, err := jid.New("", "x", form.Value("muc#register_roomnick"))
		if err != nil || nick.Resource == "" || badNick(nick.Resource) {
			r.refuse(c, iq, stanza.NewError(stanza.NotAcceptable, "exactly one nickname is required"))
			return
		}
		if r.taken(nick.Resource, iq.From.Bare()) || r.reservedForOther(c, nick.Resource, iq.From) {
			r.refuse(c, iq, stanza.NewError(stanza.Conflict, "this nickname is in use by another user"))
			return
		}
		r.reserve(c, iq, state.Person{JID: iq.From.Bare().String(), Affiliation: max(who.personal, state.Member), Nick: nick.Resource})
	}
}

func (r *room) reserve(c *router.Ctx, iq *stanza.Packet, p state.Person) {
	r.change(c, state.Change{People: []state.Person{p}}, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		c.Reply(iq.Result(nil))
	})
}

// moderate takes back what somebody else said (XEP-0425).
func (r *room) moderate(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	at := r.seats[iq.From]
	id := el.Attr("id")
	target, found := message.ByID(c.Messages(), r.jid.String(), id)
	switch {
	case at == nil || at.who.role != Moderator:
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "only moderators may retract other occupants' messages"))
		return
	case el.Find(nsRetract, "retract") == nil || !found:
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such message"))
		return
	}
	b := stanza.NewBuilder("").Open("retract", nsRetract, "id", id).Open("moderated", nsModerate, "by", r.jid.WithResource(at.who.nick).String()).
		Leaf("occupant-id", nsOccupantID, "id", at.who.id).Close()
	if reason := el.Find(nsModerate, "reason").Text(); reason != "" {
		b.TextElement("reason", "", reason)
	}
	out := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "", r.jid, r.jid, b.Bytes())
	var failure error
	pending := 1
	done := func(err error) {
		failure = cmp.Or(failure, err)
		switch pending--; {
		case pending > 0:
		case failure != nil:
			r.refuse(c, iq, stanza.FromFault(failure))
		default:
			c.Reply(iq.Result(nil))
		}
	}
	if r.isSubject(&target) {
		pending++
		empty := stanza.WithInner(stanza.KindMessage, stanza.TypeGroupchat, "", iq.From, r.jid, stanza.NewBuilder("").TextElement("subject", "", "").Bytes())
		empty = r.said(at.who, empty)
		r.record(c, empty, iq.From.Bare(), message.Origin{ID: rand.Text(), To: r.jid.String()}, r.attachment(empty, iq.From, ""), done)
	}
	r.record(c, out, iq.From.Bare(), message.Origin{ID: id, To: r.jid.String(), Content: []byte("moderated")}, r.attachment(out, iq.From, ""), done)
}

// isSubject reports whether an archived message holds the room's current subject.
func (r *room) isSubject(m *message.Message) bool {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return false
	}
	text, _ := newSubject(p)
	return text != "" && text == r.subject.Text
}
