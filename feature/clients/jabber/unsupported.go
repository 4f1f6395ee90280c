package jabber

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/operation"
	"muster/internal/rpc"
)

const (
	askUnsupported rpc.Node[rpc.None, []Unsupported] = "jabber.unsupported"

	// maxUnsupported bounds each kind by itself, because anyone can name a SASL mechanism.
	maxUnsupported = 50
)

// Unsupported is something that Jabber clients asked for and Muster lacks.
type Unsupported struct {
	Kind     string    `json:"kind"`
	Name     string    `json:"unsupported_request"`
	Requests int       `json:"requests"`
	Last     time.Time `json:"last_request"`
}

type unsupportedCounts struct {
	mu     sync.Mutex
	byKind map[string][]Unsupported // the least recent first
}

// NoteUnsupported implements auth.JabberTrace.
func (f *Feature) NoteUnsupported(kind, name string) {
	f.unsupported.add(Unsupported{kind, printable(name), 1, time.Now().UTC()})
}

func (c *unsupportedCounts) add(u Unsupported) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.byKind == nil {
		c.byKind = map[string][]Unsupported{}
	}

	all := c.byKind[u.Kind]
	if i := slices.IndexFunc(all, func(have Unsupported) bool { return have.Name == u.Name }); i >= 0 {
		u.Requests += all[i].Requests
		all = slices.Delete(all, i, i+1)
	} else if len(all) == maxUnsupported {
		all = slices.Delete(all, 0, 1)
	}
	c.byKind[u.Kind] = append(all, u)
}

func (c *unsupportedCounts) list() []Unsupported {
	c.mu.Lock()
	defer c.mu.Unlock()

	all := []Unsupported{}
	for _, kind := range slices.Sorted(maps.Keys(c.byKind)) {
		all = append(all, c.byKind[kind]...)
	}
	return all
}

// Unsupported returns what Jabber clients have asked this node for in vain since it started.
func (f *Feature) Unsupported() []Unsupported { return f.unsupported.list() }

// Status is the result of jabber.status.
type Status struct {
	Tokens      bool          `json:"cucm_tokens"`
	Unanswered  string        `json:"nodes_not_answering"`
	Profiles    []ProfileLine `json:"profiles"`
	Unsupported []Unsupported `json:"unsupported"`
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	profiles, err := f.listProfiles(ctx, nil)
	if err != nil {
		return nil, err
	}

	var all []Unsupported
	unanswered := askNodes(ctx, f.router, askUnsupported, rpc.None{}, func(_ string, some []Unsupported) { all = append(all, some...) })
	slices.SortStableFunc(all, func(a, b Unsupported) int { return a.Last.Compare(b.Last) })

	var total unsupportedCounts
	for _, u := range all {
		total.add(u)
	}
	return &Status{f.AcceptsCUCMTokens(), unanswered, profiles.Profiles, total.list()}, nil
}
