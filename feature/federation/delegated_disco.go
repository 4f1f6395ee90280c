package federation

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// Programs that answer in the server's place have features of their own, which the server shows as its own, instead of those
// that it has itself there (XEP-0355 section 7.2). The node to which a program connects asks for them and tells the others.

// Nested are the features of a program for a namespace that it answers.
type Nested struct {
	Program string   `json:"program"`
	Space   string   `json:"space"`
	Domain  []string `json:"domain,omitempty"`
	Account []string `json:"account,omitempty"`
}

// nested is what a node knows of them.
type nested struct {
	mu  sync.Mutex
	all []Nested
}

const (
	askNested rpc.Node[*[]Nested, []Nested] = "components.nested" // which features programs have, that are connected to a node

	maxNested = 200 // features of a program for one namespace
)

// learn asks a program that has connected here for its features, and has all nodes know them.
func (f *Feature) learn(program string) {
	all, _ := parseDelegations(f.r.Live().String(delegations))
	var found []Nested
	for _, d := range all {
		if d.program == program && d.attribute == "" {
			found = append(found, Nested{program, d.space, f.featuresOf(program, "::"+d.space), f.featuresOf(program, ":bare:"+d.space)})
		}
	}
	if len(found) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	f.r.CallNodes(ctx, askNested, &found)
}

// featuresOf asks a program for its features at a node of service discovery.
func (f *Feature) featuresOf(program, node string) (all []string) {
	own := f.r.IMDomains()
	if len(own) == 0 {
		return nil
	}
	answer := make(chan *stanza.Packet, 1)
	name := f.answers.expect(f.r.Node(), answer)
	defer f.answers.forget(name)
	query := stanza.NewBuilder("").Leaf("query", stanza.NSDiscoInfo, "node", stanza.NSDelegation+node).Bytes()
	f.carry(stanza.WithInner(stanza.KindIQ, stanza.TypeGet, name, jid.JID{Domain: own[0]}, jid.JID{Domain: program}, query), ignore)
	select {
	case p := <-answer:
		payload, ok := p.Payload()
		if !ok || p.Type != stanza.TypeResult {
			return nil
		}
		for _, e := range p.Element(payload).All(stanza.NSDiscoInfo, "feature") {
			if name := e.Attr("var"); name != "" && len(all) < maxNested {
				all = append(all, name)
			}
		}
	case <-time.After(answerTime):
	}
	return all
}

// takeNested takes in what another node has learnt, and answers with all that this one knows.
func (f *Feature) takeNested(news *[]Nested) []Nested {
	if news == nil { // from a node that has started
		news = new([]Nested)
	}
	n := &f.nested
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, one := range *news {
		n.all = slices.DeleteFunc(n.all, func(old Nested) bool { return old.Program == one.Program && old.Space == one.Space })
		n.all = append(n.all, one)
	}
	return slices.Clone(n.all)
}

// catchUp asks the other nodes what they know, when this one may have missed something.
func (f *Feature) catchUp() {
	if f.r.Live().String(delegations) == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	for _, known := range f.r.CallNodes(ctx, askNested, nil) {
		n := &f.nested
		n.mu.Lock()
		for _, one := range known {
			if !slices.ContainsFunc(n.all, func(have Nested) bool { return have.Program == one.Program && have.Space == one.Space }) {
				n.all = append(n.all, one)
			}
		}
		n.mu.Unlock()
	}
}

// revise shows the features of programs in place of the server's.
func (f *Feature) revise(scope router.Scope) func([]string) []string {
	return func(own []string) []string {
		text := f.r.Live().String(delegations)
		if text == "" {
			return own
		}
		all, _ := parseDelegations(text)
		f.nested.mu.Lock()
		defer f.nested.mu.Unlock()
		for _, one := range f.nested.all {
			theirs := one.Domain
			if scope == router.Account {
				theirs = one.Account
			}
			if len(theirs) == 0 || !slices.Contains(all, delegation{program: one.Program, space: one.Space}) {
				continue
			}
			own = slices.DeleteFunc(own, func(name string) bool { return name == one.Space || strings.HasPrefix(name, one.Space+"#") })
			own = append(own, theirs...)
		}
		return own
	}
}
