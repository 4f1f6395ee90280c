package router

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router/presencestore"
	"muster/router/stanza"
)

const (
	callTerminate rpc.Node[string, rpc.None] = "router.terminate" // the request is a bare or full JID

	terminateTimeout = 5 * time.Second // a failed node is normally declared down by then
	terminateRetry   = 100 * time.Millisecond
	terminateReason  = "the session was ended by an administrator"
)

// TerminateSessions ends the sessions of a bare or full JID for an administrator. Unlike EndSessions it does not rely
// on the home node, and it waits until each node has confirmed or is down. It returns the incarnations of the nodes
// that have confirmed, and an error if a node that shows such a session has done neither.
func (r *Router) TerminateSessions(ctx context.Context, who jid.JID) (confirmed map[uint32]uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, terminateTimeout)
	defer cancel()

	var mu sync.Mutex
	var calls sync.WaitGroup
	confirmed = map[uint32]uint64{}
	for id, n := range r.homes.Nodes() {
		if n.Witness {
			continue
		}
		calls.Go(func() {
			ok := r.terminateAt(ctx, id, who)

			mu.Lock()
			defer mu.Unlock()
			if ok {
				confirmed[id] = n.Incarnation
			} else {
				err = errors.Join(err, r.stillShows(n, who))
			}
		})
	}

	calls.Wait()
	return confirmed, err
}

func (r *Router) terminateAt(ctx context.Context, node uint32, who jid.JID) bool {
	for ctx.Err() == nil && (node == r.node || r.upInLog(node)) {
		_, err := r.CallNode(ctx, node, callTerminate, who.String())
		if err == nil {
			return true
		}
		_ = pause.For(ctx, terminateRetry)
	}
	return false
}

// stillShows returns an error if a node that is up has the presence of one of a JID's sessions.
func (r *Router) stillShows(n cluster.Node, who jid.JID) error {
	there := func(row presencestore.Row) bool {
		return row.Node == n.ID && (who.IsBare() || row.Resource == who.Resource)
	}
	if !r.upInLog(n.ID) || !slices.ContainsFunc(r.presenceStore.Rows(who.Bare()), there) {
		return nil
	}
	return fault.New(fault.Unavailable, "sessions.end", who.String(),
		"node "+n.Name+" did not respond, so its sessions may continue; try again")
}

func (r *Router) terminateHere(name string) (none rpc.None) {
	who, err := jid.Parse(name)
	if err != nil {
		return none
	}

	for _, s := range r.sessions.Of(who.Bare()) {
		if _, bound := s.Info(); bound && (who.IsBare() || s.Resource() == who.Resource) {
			s.Terminate(stanza.StreamReset, terminateReason)
		}
	}

	if who.IsBare() {
		if fn := r.reg.Parts.Terminated; fn != nil {
			fn(who)
		}
	}
	return none
}
