package peering

import (
	"context"
	"slices"

	"muster/internal/network/peerlink"
)

// pin reauthenticates the connections that were opened under a CA which the peer has since replaced.
// Closing them outright would show the peer's users as unavailable.
func (l *link) pin(chain peerlink.Chain) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pinned == chain {
		return
	}
	l.pinned = chain
	started := map[peerlink.Subject]chan struct{}{}
	for c := range l.conns {
		if started[c.subject] == nil && !c.subject.Chain.Extends(chain) {
			done := make(chan struct{})
			started[c.subject] = done
			l.f.spawn(func() {
				defer close(done)
				l.reauthenticate(c.subject)
			})
		}
		c.checked = started[c.subject]
	}
}

// awaitCheck waits for a connection's reauthentication, and reports whether it is still open.
func (l *link) awaitCheck(c *conn) bool {
	l.mu.Lock()
	checked := c.checked
	l.mu.Unlock()
	if checked == nil {
		return true
	}
	select {
	case <-checked:
	case <-l.ctx.Done():
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	_, open := l.conns[c]
	return open
}

// reauthenticate closes a subject's connections unless its node presents the same key in a certificate of the current CA.
// It retries, because the node may not have applied the rotation yet.
func (l *link) reauthenticate(s peerlink.Subject) {
	ctx, cancel := context.WithTimeout(l.ctx, connectTimeout)
	defer cancel()
	for e := l.endpointOf(s.Node); e != nil; e = l.endpointOf(s.Node) {
		if c, _, err := l.connect(ctx, e, openCalls, nil); err == nil {
			if _ = c.Close(); c.subject.Key == s.Key {
				return
			}
			break
		}
		if !sleep(ctx, minRetry, nil) {
			break
		}
	}
	l.drop(func(c *conn, _ *endpoint) bool { return c.subject == s })
}

func (l *link) endpointOf(node uint32) *endpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.endpoints, func(e *endpoint) bool { return e.ID == node }); i >= 0 {
		return l.endpoints[i]
	}
	return nil
}
