package sip

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/internal/rpc"
)

// A binding lives on the node that received its last REGISTER, but a phone that finds the cluster through DNS may send
// the next one to any node. That node applies the request to the other nodes' bindings as well.

const (
	askBindings rpc.Node[unbind, []binding] = "sip.bindings"

	bindingsTime = 2 * time.Second // for another node to answer; if it has failed, its bindings are gone anyway
)

// unbind is the part of a REGISTER that removes bindings from a node.
type unbind struct {
	User     jid.JID  `json:"user"`
	All      bool     `json:"all,omitempty"`
	Contacts []string `json:"contacts,omitempty"` // URIs or instance IDs
	CallID   string   `json:"call_id"`
	CSeq     uint32   `json:"cseq"`
}

// binding is an entry in the response to a REGISTER.
type binding struct {
	Contact string `json:"contact"`
	Expires int    `json:"expires"` // seconds
}

// unbind removes this node's matching bindings, except those of a later REGISTER (RFC 3261 section 10.3), and returns
// the user's remaining ones. It does not block.
func (s *service) unbind(u unbind) (rest []binding) {
	for _, c := range s.registered(u.User) {
		c.mu.Lock()
		b := binding{c.flow.Contact, max(0, int(time.Until(c.until).Round(time.Second)/time.Second))}
		later := c.callID == u.CallID && c.cseq >= u.CSeq
		c.mu.Unlock()
		if named := u.All || slices.Contains(u.Contacts, c.key.contact) || slices.Contains(u.Contacts, b.Contact); named && !later {
			if talks := c.close(true); len(talks) > 0 {
				s.jobs.Enqueue(s.guard, func() { s.hangUpAll(talks) })
			}
		} else if b.Contact != "" {
			rest = append(rest, b)
		}
	}
	return rest
}

// unbindElsewhere runs unbind on the given nodes, except this one.
func (s *service) unbindElsewhere(nodes []uint32, u unbind) []binding {
	ctx, cancel := context.WithTimeout(context.Background(), bindingsTime)
	defer cancel()
	rest := make([][]binding, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		if node == s.ID {
			continue
		}
		all.Go(func() {
			var err error
			rest[i], err = s.Router.CallNode(ctx, node, askBindings, u)
			if err != nil {
				s.Logger.Debug("sip_bindings_unanswered", "node", node, "user", u.User, "error", err)
			}
		})
	}
	all.Wait()
	return slices.Concat(rest...)
}
