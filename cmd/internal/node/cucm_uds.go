package node

import (
	"context"
	"sync"

	"muster/edges/axl"
	"muster/feature/clients/jabber"
	cucmstate "muster/feature/identity/cucm/state"
	"muster/internal/model/cucm"
)

// udsClients implements jabber.UDS for all CUCM clusters.
type udsClients struct {
	clusters phoneSystem

	mu     sync.Mutex
	byName map[string]*axl.UDS
}

func (n *Node) newUDSClients() jabber.UDS {
	return &udsClients{clusters: phoneSystem{vault: vault{n}}, byName: map[string]*axl.UDS{}}
}

func (c *udsClients) of(name string) *axl.UDS {
	c.mu.Lock()
	defer c.mu.Unlock()

	if n := c.clusters.n; c.byName[name] == nil {
		c.byName[name] = axl.NewUDS(n.outside, name, func() *axl.Manager {
			if !jabber.AcceptsTokens(n.live) {
				return nil
			}
			return c.clusters.saved(name)
		})
	}
	return c.byName[name]
}

// CheckToken implements jabber.UDS.
func (c *udsClients) CheckToken(ctx context.Context, token string, owner cucm.Person, others []cucm.Person) error {
	return c.of(owner.Source).CheckToken(ctx, token, owner, others)
}

// SingleSignOn implements jabber.UDS. The request names no user, so the first CUCM cluster answers.
func (c *udsClients) SingleSignOn(ctx context.Context) ([]byte, error) {
	name := ""
	if further := cucmstate.Managers(c.clusters.n.machine); len(further) > 0 && c.clusters.saved("").Settings() == "" {
		name = further[0].Name
	}
	return c.of(name).SingleSignOn(ctx)
}
