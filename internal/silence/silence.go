// Package silence carries the names of the nodes that did not answer from a fan-out to the interface that shows its result.
//
// Callers: each interface watches its request's context, and each fan-out notes its silent nodes there, so the
// operations in between need no code. Invariant: every enclosing Watch learns of a note.
package silence

import (
	"context"
	"slices"
	"strings"
	"sync"

	"muster/internal/phrase"
)

// Header is the HTTP response header that lists the silent nodes, separated by commas.
const Header = "Muster-Silent-Nodes"

var textIncomplete = phrase.New("node.silent", "This result may be incomplete, because there was no answer from %s.")

// Nodes collects the silent nodes of one request. It is safe for concurrent use.
type Nodes struct {
	outer *Nodes

	mu    sync.Mutex
	names []string
}

type key struct{}

func watcherOf(ctx context.Context) *Nodes {
	n, _ := ctx.Value(key{}).(*Nodes)
	return n
}

// Watch returns a context whose notes are collected.
func Watch(ctx context.Context) (context.Context, *Nodes) {
	n := &Nodes{outer: watcherOf(ctx)}
	return context.WithValue(ctx, key{}, n), n
}

// Note records that the result of a request lacks the part of these nodes.
func Note(ctx context.Context, names ...string) {
	for n := watcherOf(ctx); n != nil; n = n.outer {
		n.mu.Lock()
		n.names = distinct(n.names, names)
		n.mu.Unlock()
	}
}

// Names returns the nodes that were noted so far, sorted. n may be nil.
func (n *Nodes) Names() []string {
	if n == nil {
		return nil
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.names)
}

// Warning returns the sentence that goes with a result; "" without names.
func Warning(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return textIncomplete.Text(strings.Join(distinct(names), ", "))
}

func distinct(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}
