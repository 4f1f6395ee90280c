package node

import (
	"context"
	"slices"
	"time"

	"muster/auth/history"
	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/internal/jid"
	"muster/internal/model/usage"
	"muster/internal/rpc"
)

// Each node knows the logins of its own clients; an administrator asks any of them about all.
const (
	askLogins  rpc.Member[adminapi.LoginQuery, adminapi.Logins] = "logins"        // the name of the request between nodes
	loginsTime                                                  = 3 * time.Second // for a node's answer
)

// serveLogins answers another node, or this one.
func (n *Node) serveLogins(_ context.Context, _ uint32, q adminapi.LoginQuery) (adminapi.Logins, error) {
	out := adminapi.Logins{}
	if q.Unlock != "" {
		out.Unlocked = n.auth.Unlock(q.Unlock)
	}
	for _, l := range n.auth.Locks() {
		if q.User == "" || l.Account == q.User {
			out.Locks = append(out.Locks, adminapi.Lock{Account: l.Account, Address: l.Address, Node: n.identity.Name,
				Failures: l.Failures, Since: l.Since, Last: l.Last, Next: l.Next, Credential: l.Credential})
		}
	}
	if q.User == "" {
		out.Refusals = n.visits(n.logins.Recent())
		return out, nil
	}
	if account, err := jid.Parse(q.User); err == nil {
		for _, c := range n.clients.Clients(account) {
			out.Open = append(out.Open, adminapi.Open{Resource: c.Resource, Client: c.Name, Node: n.identity.Name, Address: c.Address, Since: c.Since, Connected: c.Address != ""})
		}
		out.Sessions = len(out.Open)
	}
	r := n.logins.Of(q.User)
	out.Logins, out.Refusals = n.visits(r.Logins), n.visits(r.Refusals)
	return out, nil
}

func (n *Node) visits(list []history.Visit) []adminapi.Visit {
	out := make([]adminapi.Visit, len(list))
	for i, v := range list {
		out[i] = adminapi.Visit{At: v.At, User: v.User, Node: n.identity.Name, Address: v.Address, Client: v.Client, Mechanism: v.Mechanism, Reason: v.Reason, Count: v.Count}
	}
	return out
}

// askAboutLogins asks all nodes at once. Those that are down, or of a release that does not know the question, are named.
func (n *Node) askAboutLogins(ctx context.Context, q adminapi.LoginQuery) adminapi.Logins {
	var out adminapi.Logins
	out.Missing = askAll(ctx, n, askLogins, loginsTime, q, func(one adminapi.Logins) {
		out.Sessions, out.Unlocked = out.Sessions+one.Sessions, out.Unlocked+one.Unlocked
		out.Open = append(out.Open, one.Open...)
		out.Logins, out.Refusals, out.Locks = append(out.Logins, one.Logins...), append(out.Refusals, one.Refusals...), append(out.Locks, one.Locks...)
	})
	latest := func(a, b adminapi.Visit) int { return b.At.Compare(a.At) }
	slices.SortStableFunc(out.Logins, latest)
	slices.SortStableFunc(out.Refusals, latest)
	slices.SortStableFunc(out.Locks, func(a, b adminapi.Lock) int { return b.Last.Compare(a.Last) })
	return out
}

// activityHost is the node as activity.Host.
type activityHost struct{ n *Node }

// LoginHistory implements activity.Host.
func (h activityHost) LoginHistory() *history.Book { return h.n.logins }

// activityKeeper is the feature that replicates users' last logins.
type activityKeeper interface {
	NoteActivity(name string, a usage.Activity)
	operate.Activity
}
