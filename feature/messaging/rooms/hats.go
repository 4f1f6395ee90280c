package rooms

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/security/fips"
	"muster/router"
	"muster/router/stanza"
)

// Hats say what somebody is in a room beside roles and affiliations: teacher,
// scribe, incident manager (XEP-0317). Owners make, give and take them by commands.

const nsHats = "urn:xmpp:hats:0"

// The commands. Clients of version 0.2 of the specification know don and doff, which need no list of hats.
const (
	nsHatCommands = "urn:xmpp:hats:commands"
	createHat     = nsHatCommands + ":create"
	destroyHat    = nsHatCommands + ":destroy"
	assignHat     = nsHatCommands + ":assign"
	unassignHat   = nsHatCommands + ":unassign"
	listHats      = nsHatCommands + ":list"
	listAssigned  = nsHatCommands + ":list-assigned"
	donHat        = nsHatCommands + ":don"
	doffHat       = nsHatCommands + ":doff"
)

// hats renders those of an occupant; nothing if there are none.
func (r *room) hats(who jid.JID) []byte {
	var b *stanza.Builder
	for _, h := range r.config.Hats {
		if h.Jid == who.Bare().String() && !r.orphaned(h) {
			if b == nil {
				b = stanza.NewBuilder("").Open("hats", nsHats)
			}
			b.Leaf("hat", "", "uri", h.Uri, "title", h.Title, "hue", h.Hue)
		}
	}
	if b == nil {
		return nil
	}
	return b.Bytes()
}

// orphaned reports whether a hat was given to an account that has been deleted since.
func (r *room) orphaned(h *state.Hat) bool {
	return h.Jid != "" && h.Generation != user.Generation(r.f.r.State(), h.Jid)
}

// roomCommand is one that a room has.
type roomCommand struct {
	node, title string // the title is what people read
	all         bool   // who may see who is in the room may run it; else owners, also where real addresses are hidden
}

var commands = []roomCommand{
	{listHats, "List hats", true}, {listAssigned, "List hat assignments", true}, {createHat, "Create or change a hat", false}, {destroyHat, "Destroy a hat", false},
	{assignHat, "Assign a defined hat", false}, {unassignHat, "Unassign a hat", false}, {donHat, "Assign a hat", false}, {doffHat, "Remove a hat", false},
}

// commandOf returns the command of a node; one without a title if there is none.
func commandOf(node string) roomCommand {
	for _, cmd := range commands {
		if cmd.node == node {
			return cmd
		}
	}
	return roomCommand{}
}

func (r *room) mayRun(c *router.Ctx, cmd roomCommand, who jid.JID) bool {
	hidden := cmd.node == listAssigned && r.config.Anonymous
	a := r.access(c, who)
	a.locked = false // like disco#info, the list commands work while the room is being created
	return r.exists() && (a.affiliation >= state.Owner || cmd.all && !hidden && a.may(ToRead))
}

// listCommands shows somebody the commands that are there for them (XEP-0050 section 2.2).
func (r *room) listCommands(c *router.Ctx, iq *stanza.Packet) {
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoItems, "node", stanza.NSCommands)
	for _, cmd := range commands {
		if r.mayRun(c, cmd, iq.From) {
			b.Leaf("item", "", "jid", r.jid.String(), "node", cmd.node, "name", cmd.title)
		}
	}
	c.Reply(iq.Result(b.Bytes()))
}

// commandInfo describes a command, or their list.
func (r *room) commandInfo(c *router.Ctx, iq *stanza.Packet, node string) {
	kind, name := "command-node", commandOf(node).title
	if node == stanza.NSCommands {
		kind, name = "command-list", "Commands"
	}
	if name == "" {
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such node for service discovery"))
		return
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoInfo, "node", node).Leaf("identity", "", "category", "automation", "type", kind, "name", name)
	c.Reply(iq.Result(b.Leaf("feature", "", "var", stanza.NSCommands).Leaf("feature", "", "var", stanza.NSData).Bytes()))
}

// command runs a command of the room (XEP-0050).
func (r *room) command(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) {
	node := el.Attr("node")
	cmd, x := commandOf(node), el.Find(stanza.NSData, "x")
	switch {
	case cmd.title == "":
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such command"))
	case !r.mayRun(c, cmd, iq.From):
		r.refuse(c, iq, stanza.NewError(stanza.Forbidden, "only room owners may manage hats"))
	case el.Attr("action") == "cancel":
		c.Reply(iq.Result(commandStatus(node, "canceled", nil)))
	case node == listHats || node == listAssigned:
		c.Reply(iq.Result(commandStatus(node, "completed", r.hatTable(node))))
	case x == nil:
		c.Reply(iq.Result(commandStatus(node, "executing", r.hatForm(node))))
	default:
		r.changeHats(c, iq, node, x)
	}
}

func commandStatus(node, status string, form []byte) []byte {
	return stanza.NewBuilder("").Open("command", stanza.NSCommands, "node", node, "sessionid", "hats", "status", status).Raw(form).Bytes()
}

// hatList returns each hat of the room once: those to choose from, and those that somebody wears.
func (r *room) hatList() (all []*state.Hat) {
	for _, chosen := range []bool{true, false} {
		for _, h := range r.config.Hats {
			if (h.Jid == "") == chosen && hatIn(all, h.Uri) == nil {
				all = append(all, h)
			}
		}
	}
	return all
}

func hatIn(all []*state.Hat, uri string) *state.Hat {
	if i := slices.IndexFunc(all, func(h *state.Hat) bool { return h.Uri == uri }); i >= 0 {
		return all[i]
	}
	return nil
}

// hatsHash changes with the list of hats; "" if there are none.
func (r *room) hatsHash() string {
	var all []byte
	for _, h := range r.hatList() {
		all = fmt.Appendf(all, "%q %q %q\n", h.Uri, h.Title, h.Hue)
	}
	if len(all) == 0 {
		return ""
	}
	sum := fips.Identifiers.SHA1(all)
	return hex.EncodeToString(sum[:])
}

// hatTable shows the hats, or who wears them.
func (r *room) hatTable(node string) []byte {
	b := stanza.NewBuilder(stanza.NSCommands).Open("x", stanza.NSData, "type", "result").TextElement("title", "", commandOf(node).title)
	columns, all := []string{"hats#title", "hats#uri", "hats#hue"}, r.hatList()
	if node == listAssigned {
		columns = append([]string{"hats#jid"}, columns...)
		all = slices.DeleteFunc(slices.Clone(r.config.Hats), func(h *state.Hat) bool { return h.Jid == "" || r.orphaned(h) })
	}
	b.Open("reported", "")
	for _, name := range columns {
		b.Leaf("field", "", "var", name)
	}
	b.Close()
	for _, h := range all {
		b.Open("item", "")
		for _, name := range columns {
			value := map[string]string{"hats#jid": h.Jid, "hats#title": h.Title, "hats#uri": h.Uri, "hats#hue": h.Hue}[name]
			b.Open("field", "", "var", name).TextElement("value", "", value).Close()
		}
		b.Close()
	}
	return b.Bytes()
}

func (r *room) hatForm(node string) []byte {
	b := stanza.NewBuilder(stanza.NSCommands).Open("x", stanza.NSData, "type", "form")
	b.TextElement("title", "", commandOf(node).title)
	field(b, "hidden", "FORM_TYPE", "", nsHatCommands)
	var choices []string
	for _, h := range r.hatList() {
		choices = append(choices, h.Uri, h.Title)
	}
	const address = "Hat URI, such as http://example.com/hats#teacher"
	switch node {
	case createHat:
		field(b, "text-single", "hats#title", "Title, such as Teacher")
		field(b, "text-single", "hats#uri", address)
		field(b, "text-single", "hats#hue", "Hue in degrees, from 0 to 360")
	case destroyHat:
		FormField(b, "list-single", "hats#uri", "Hat", choices)
	case assignHat, unassignHat:
		field(b, "jid-single", "hats#jid", "User JID")
		FormField(b, "list-single", "hats#uri", "Hat", choices)
	default:
		field(b, "jid-single", "accountjid", "User JID")
		field(b, "text-single", "hat", address)
		if node == donHat {
			field(b, "text-single", "title", "Title, such as Teacher")
		}
	}
	return b.Bytes()
}

// changeHats does what an owner has filled in.
func (r *room) changeHats(c *router.Ctx, iq *stanza.Packet, node string, x *stanza.Element) {
	form := stanza.ReadForm(x).Trim()
	hat := &state.Hat{Uri: cmp.Or(form.Value("hats#uri"), form.Value("hat")), Title: cmp.Or(form.Value("hats#title"), form.Value("title")), Hue: form.Value("hats#hue")}
	if refusal := wrongHat(hat); refusal != nil {
		r.refuse(c, iq, refusal)
		return
	}
	if node != createHat && node != destroyHat {
		who, err := jid.Parse(cmp.Or(form.Value("hats#jid"), form.Value("accountjid")))
		if err != nil || who.Local == "" {
			r.refuse(c, iq, stanza.NewError(stanza.NotAcceptable, "a user's JID is required"))
			return
		}
		hat.Jid = who.Bare().String()
		hat.Generation = user.Generation(c.State(), hat.Jid)
	}
	cfg := proto.Clone(r.config).(*state.Config)
	cfg.Hats = slices.DeleteFunc(cfg.Hats, r.orphaned)
	if !turnHats(cfg, node, hat, hatIn(r.hatList(), hat.Uri)) {
		r.refuse(c, iq, stanza.NewError(stanza.ItemNotFound, "the room has no such hat; create it first"))
		return
	}
	r.change(c, state.Change{Config: cfg}, func(c *router.Ctx, err error) {
		if err != nil {
			r.refuse(c, iq, stanza.FromFault(err))
			return
		}
		c.Reply(iq.Result(commandStatus(node, "completed", nil)))
	})
}

func wrongHat(h *state.Hat) *stanza.Error {
	if uri, err := url.Parse(h.Uri); err != nil || uri.Scheme == "" {
		return stanza.NewError(stanza.NotAcceptable, "a hat URI is required, such as http://example.com/hats#teacher")
	}
	if hue, err := strconv.ParseFloat(h.Hue, 64); h.Hue != "" && (err != nil || !(hue >= 0 && hue <= 360)) {
		return stanza.NewError(stanza.NotAcceptable, "invalid hat color (XEP-0317): the hue must be a number from 0 to 360")
	}
	return nil
}

// turnHats changes the hats in a configuration; known is the room's hat of that address, or nil. It returns false if there has to be one.
func turnHats(cfg *state.Config, node string, hat, known *state.Hat) bool {
	if known == nil && (node == destroyHat || node == assignHat) {
		return false
	}
	if known != nil && node != createHat {
		hat.Title, hat.Hue = cmp.Or(hat.Title, known.Title), cmp.Or(hat.Hue, known.Hue)
	}
	hat.Title = cmp.Or(hat.Title, hat.Uri[strings.LastIndexAny(hat.Uri, "#/:")+1:])
	cfg.Hats = slices.DeleteFunc(cfg.Hats, func(h *state.Hat) bool { return h.Uri == hat.Uri && (h.Jid == hat.Jid || node == destroyHat) })
	switch node {
	case createHat:
		for _, worn := range cfg.Hats {
			if worn.Uri == hat.Uri {
				worn.Title, worn.Hue = hat.Title, hat.Hue
			}
		}
		fallthrough
	case assignHat, donHat:
		cfg.Hats = append(cfg.Hats, hat)
	}
	return true
}

// hatsChanged shows everybody whose hats are others than before.
func (r *room) hatsChanged(c *router.Ctx, old *state.Config) {
	of := func(cfg *state.Config, o *occupant) (all []string) {
		for _, h := range cfg.Hats {
			if h.Jid == o.user.String() && !r.orphaned(h) {
				all = append(all, h.Uri, h.Title, h.Hue)
			}
		}
		return all
	}
	for _, o := range r.occupants {
		if !slices.Equal(of(old, o), of(r.config, o)) {
			r.show(c, o, event{}, nil)
		}
	}
}
