package federation

import (
	"bytes"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// What programs may do beyond what a client may: act in people's names (XEP-0356), and answer requests in the server's
// place (XEP-0355). An administrator gives each right by name.

var (
	privileges = config.String("components.privileges", "", checkPrivileges, config.Cluster,
		"Privileges of external components (XEP-0356), such as DOMAIN=roster:get (or set, both), DOMAIN=message, DOMAIN=iq:set:NAMESPACE. Empty: none.").List(config.Spaces)
	informs = config.String("components.informed", "", checkInformed, config.Cluster,
		"Events sent to external components (XEP-0356), such as DOMAIN=presence (local presence), DOMAIN=contacts (roster changes), DOMAIN=contacts-presence (presence of remote contacts). The last two require roster read access. Empty: none.").List(config.Spaces)
	delegations = config.String("components.delegations", "", checkDelegations, config.Cluster,
		"Namespaces delegated to external components (XEP-0355), such as DOMAIN=NAMESPACE. Append ;ATTRIBUTE, such as ;node, to delegate only requests with that attribute. Empty: none.").List(config.Spaces)
)

const (
	errPrivileges  = domainsError("must be rights of programs separated by blanks: tickets.example.com=roster:both tickets.example.com=message tickets.example.com=iq:get:vcard-temp")
	errDelegations = domainsError("must be programs with the namespaces that they answer, separated by blanks: pubsub.example.com=http://jabber.org/protocol/pubsub")
)

// Right is something that a program may do in people's names.
type Right struct {
	Access string // "roster", "message", "presence" or "iq"
	Type   string // "get", "set" or "both"; "outgoing" for messages; "managed_entity" or "roster" for presence
	Space  string // of the requests; "" but for "iq"
	Pushed bool   // changes of contact lists are told
}

// Allows reports whether the right covers requests of a type.
func (r Right) Allows(typ string) bool { return r.Type == "both" || r.Type == typ }

// rights returns those of a program; false if the text is no list of rights.
func rights(text, domain string) (all []Right, ok bool) {
	for entry := range strings.FieldsSeq(text) {
		name, what, _ := strings.Cut(entry, "=")
		access, rest, _ := strings.Cut(what, ":")
		typ, space, _ := strings.Cut(rest, ":")
		good := slices.Contains([]string{"get", "set", "both"}, typ)
		switch access {
		case "roster":
			good = good && space == ""
		case "message":
			good, typ = rest == "" || rest == "outgoing", "outgoing"
		case "iq":
			good = good && space != ""
		default:
			good = false
		}
		if !good || name == "" || checkDomains(name) != nil || strings.HasPrefix(name, "*") {
			return nil, false
		}
		if normalDomain(name) == domain {
			all = append(all, Right{Access: access, Type: typ, Space: space})
		}
	}
	return all, true
}

func checkPrivileges(text string) error {
	if _, ok := rights(text, ""); !ok {
		return errPrivileges
	}
	return nil
}

// Rights returns what a program may do in people's names, and what it is told of them.
func (f *Feature) Rights(domain string) []Right {
	all, _ := rights(f.r.Live().String(privileges), domain) // checked when it was set
	reads, presence := false, ""
	for entry := range strings.FieldsSeq(f.r.Live().String(informs)) {
		name, what, _ := strings.Cut(entry, "=")
		if normalDomain(name) != domain {
			continue
		}
		for i := range all {
			if all[i].Access == "roster" && all[i].Allows(stanza.TypeGet) {
				reads = true
				all[i].Pushed = all[i].Pushed || what == "contacts"
			}
		}
		switch {
		case what == "contacts-presence" && reads:
			presence = "roster"
		case what == "presence" && presence == "":
			presence = "managed_entity"
		}
	}
	if presence != "" {
		all = append(all, Right{Access: "presence", Type: presence})
	}
	return all
}

const errInformed = domainsError("must be programs with what they are told, separated by blanks: tickets.example.com=presence tickets.example.com=contacts tickets.example.com=contacts-presence")

func checkInformed(text string) error {
	for entry := range strings.FieldsSeq(text) {
		name, what, _ := strings.Cut(entry, "=")
		if name == "" || checkDomains(name) != nil || strings.HasPrefix(name, "*") || !slices.Contains([]string{"presence", "contacts", "contacts-presence"}, what) {
			return errInformed
		}
	}
	return nil
}

// delegation is what a program answers in the server's place.
type delegation struct{ program, space, attribute string }

func parseDelegations(text string) (all []delegation, ok bool) {
	for entry := range strings.FieldsSeq(text) {
		name, space, _ := strings.Cut(entry, "=")
		space, attribute, filtered := strings.Cut(space, ";")
		if name == "" || space == "" || filtered && attribute == "" || checkDomains(name) != nil || strings.HasPrefix(name, "*") {
			return nil, false
		}
		all = append(all, delegation{normalDomain(name), space, attribute})
	}
	return all, true
}

func checkDelegations(text string) error {
	if _, ok := parseDelegations(text); !ok {
		return errDelegations
	}
	return nil
}

// Greeting returns what a program is told when it connects: its rights, and what it answers. From is the domain that tells it.
func (f *Feature) Greeting(from, program string) []byte {
	send := func(b *stanza.Builder) []byte {
		return stanza.WithInner(stanza.KindMessage, "", newName(), jid.JID{Domain: from}, jid.JID{Domain: program}, b.Bytes()).AppendTo(nil)
	}
	var out []byte
	if all := f.Rights(program); len(all) > 0 {
		b := stanza.NewBuilder("").Open("privilege", stanza.NSPrivilege)
		for _, r := range all {
			switch r.Access {
			case "roster":
				b.Leaf("perm", stanza.NSPrivilege, "access", r.Access, "type", r.Type, "push", strconv.FormatBool(r.Pushed))
			case "presence", "message":
				b.Leaf("perm", stanza.NSPrivilege, "access", r.Access, "type", r.Type)
			}
		}
		if slices.ContainsFunc(all, func(r Right) bool { return r.Access == "iq" }) {
			b.Open("perm", stanza.NSPrivilege, "access", "iq")
			for _, r := range all {
				if r.Access == "iq" {
					b.Leaf("namespace", stanza.NSPrivilege, "ns", r.Space, "type", r.Type)
				}
			}
			b.Close()
		}
		out = append(out, send(b)...)
	}
	b, some := stanza.NewBuilder("").Open("delegation", stanza.NSDelegation), false
	all, _ := parseDelegations(f.r.Live().String(delegations))
	for _, d := range all {
		if d.program != program {
			continue
		}
		some = true
		b.Open("delegated", stanza.NSDelegation, "namespace", d.space)
		if d.attribute != "" {
			b.Leaf("attribute", stanza.NSDelegation, "name", d.attribute)
		}
		b.Close()
	}
	if some {
		out = append(out, send(b)...)
	}
	return out
}

func newName() string { return rand.Text() }

// answers are the requests of this node's people that programs are to answer.
type answers struct {
	mu   sync.Mutex
	open map[string]*stanza.Packet      // by the name under which a program has it
	own  map[string]chan *stanza.Packet // of questions of this node itself, by name
}

// expect returns the name for a question of this node, whose answer goes to a channel with room for it.
func (w *answers) expect(node uint32, answer chan *stanza.Packet) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.own == nil {
		w.own = map[string]chan *stanza.Packet{}
	}
	name := delegatedName + strconv.FormatUint(uint64(node), 10) + "-" + newName()
	w.own[name] = answer
	return name
}

func (w *answers) forget(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.own, name)
}

// delegatedName begins the names of requests that programs answer; the number of the node that waits follows.
const delegatedName = "delegated-"

// answerTime is how long a program has for an answer, and maxOpen how many requests may wait for one on a node.
const (
	answerTime = 30 * time.Second
	maxOpen    = 10_000
)

// delegate gives a request to the program that answers such; false if the server does itself.
func (f *Feature) delegate(c *router.Ctx, iq *stanza.Packet) bool {
	text := f.r.Live().String(delegations)
	if text == "" {
		return false
	}
	payload, _ := iq.Payload()
	all, _ := parseDelegations(text)
	i := slices.IndexFunc(all, func(d delegation) bool {
		if d.space != payload.Space || d.program == iq.From.Domain || f.Component(d.program) == "" {
			return false
		}
		if d.attribute == "" {
			return true
		}
		_, has := iq.Element(payload).LookupAttr(d.attribute)
		return has
	})
	if i < 0 {
		return false
	}
	w, name := &f.answers, delegatedName+strconv.FormatUint(uint64(f.r.Node()), 10)+"-"+newName()
	w.mu.Lock()
	full := len(w.open) >= maxOpen
	if !full {
		if w.open == nil {
			w.open = map[string]*stanza.Packet{}
		}
		w.open[name] = iq
	}
	w.mu.Unlock()
	if full {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.ResourceConstraint, "")))
		return true
	}
	from := iq.To
	if from.Local != "" || from.Domain == "" {
		from = jid.JID{Domain: c.User().Domain}
	}
	b := stanza.NewBuilder("").Open("delegation", stanza.NSDelegation).Open("forwarded", stanza.NSForward).Embed(iq)
	timer := time.AfterFunc(answerTime, func() { f.answer(name, nil) })
	f.carry(stanza.WithInner(stanza.KindIQ, stanza.TypeSet, name, from, jid.JID{Domain: all[i].program}, b.Bytes()), func(err error) {
		if err != nil {
			timer.Stop()
			f.answer(name, nil)
		}
	})
	return true
}

// answer ends a request with what a program says; nil: it says nothing of use.
func (f *Feature) answer(name string, said *stanza.Packet) {
	f.answers.mu.Lock()
	iq, own := f.answers.open[name], f.answers.own[name]
	delete(f.answers.open, name)
	delete(f.answers.own, name)
	f.answers.mu.Unlock()
	if own != nil && said != nil {
		own <- said
	}
	if iq == nil {
		return
	}
	if said != nil && said.Type == stanza.TypeResult {
		inner := Unwrap(said, stanza.NSDelegation, "delegation")
		if inner != nil && inner.Kind == stanza.KindIQ && inner.Type == stanza.TypeResult && inner.ID == iq.ID && inner.To == iq.From && (inner.From.IsZero() || inner.From == iq.To) {
			f.r.RoutePacket(stanza.WithInner(stanza.KindIQ, stanza.TypeResult, iq.ID, iq.To, iq.From, inner.Inner))
			return
		}
	}
	f.r.RoutePacket(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
}

// askAnswered brings a program's answer to the node that waits for it.
const askAnswered rpc.Node[stanza.Binary, rpc.None] = "components.answered"

// Answered takes a program's answer to a request that it got in the server's place; false if it is none.
func (f *Feature) Answered(ctx context.Context, p *stanza.Packet) bool {
	rest, ok := strings.CutPrefix(p.ID, delegatedName)
	number, _, _ := strings.Cut(rest, "-")
	node, err := strconv.ParseUint(number, 10, 32)
	if !ok || err != nil || p.Kind != stanza.KindIQ || p.IsRequest() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, _ = f.r.CallNode(ctx, uint32(node), askAnswered, stanza.Binary{Packet: p}) // a node that is gone has nobody who waits
	return true
}

func (f *Feature) answered(p stanza.Binary) rpc.None {
	all, _ := parseDelegations(f.r.Live().String(delegations))
	if f.answers.expects(p.ID) || slices.ContainsFunc(all, func(d delegation) bool { return d.program == p.From.Domain }) {
		f.answer(p.ID, p.Packet)
	}
	return rpc.None{}
}

// Unwrap returns the stanza in a stanza's element of that name, where it may be within <forwarded/> (XEP-0297); nil if there is none.
func Unwrap(p *stanza.Packet, space, local string) *stanza.Packet {
	c, ok := p.Child(space, local)
	if !ok {
		return nil
	}
	xml := p.ChildBytes(c)
	for range 2 {
		begin, end := bytes.IndexByte(xml, '>')+1, bytes.LastIndex(xml, []byte("</"))
		if begin > end {
			return nil
		}
		inner := xml[begin:end]
		children, err := xmltok.AppendChildren(nil, inner, space)
		if err != nil || len(children) != 1 {
			return nil
		}
		one := children[0]
		xml, space = inner[one.Start:one.End], one.Space
		if space == stanza.NSClient {
			out, err := stanza.ParsePacket(xml)
			if err != nil {
				return nil
			}
			return out
		}
	}
	return nil
}
