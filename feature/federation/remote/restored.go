package remote

import (
	"context"
	"sync/atomic"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/jobs"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// A restored cluster sends nothing until it is confirmed, because the original may have sent the same already.
// Queued stanzas wait, and transient ones fail.

// exchangePause limits a node to 1,000 contacts per second after a confirmation.
const exchangePause = time.Millisecond

// askNothing is an RPC to a remote JID's actor that only responds.
const askNothing rpc.Actor[rpc.None, rpc.None] = "remote.nothing"

var errUnconfirmed = fault.New(fault.Unavailable, "remote.send", "",
	"this cluster was restored from a backup, and sends nothing to other servers until an administrator confirms the restore")

// withholds reports whether a transport must not get transient stanzas. A component has chosen to connect to this
// cluster, and may be a compliance server that local messages wait for.
func (f *Feature) withholds(t *router.Transport) bool {
	return t.Name != "component" && restore.Pending(f.r.State())
}

// followRestore resumes the queues when a restore is confirmed, and makes up for the presence that was withheld.
func (f *Feature) followRestore(reg *router.Registry) {
	reg.OnCall(askNothing, func(_ *router.Ctx, none rpc.None, reply func(rpc.None, error)) { reply(none, nil) })

	var due atomic.Bool
	wake := jobs.NewSignal()
	reg.Watch(restore.Table, func(fsm.Change) {
		due.Store(true)
		wake.Send()
	})

	step := func(ctx context.Context) (bool, error) {
		if due.Swap(false) {
			f.wakeAll()
			f.exchangePresence(ctx)
		}
		return false, nil
	}
	reg.Schedule(router.Job{Name: "federation/restored", Where: jobs.EveryNode, AfterRestore: true, Wake: wake, Step: step})
}

// awaitConfirmation waits until the node that sends to a remote JID has applied the confirmation. Until then, it would
// drop the presence.
func (f *Feature) awaitConfirmation(ctx context.Context, to jid.JID) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, _ = f.r.CallWhenCurrent(ctx, to, askNothing, rpc.None{}) // after a failure, the user's next presence makes up for it
}

// exchangePresence probes the federated contacts of this node's online users, and sends them those users' presence.
// Peer clusters and SIP federation do that by themselves.
func (f *Feature) exchangePresence(ctx context.Context) {
	online := map[jid.JID]bool{}
	f.r.PresenceStore().Each(f.r.Node(), func(row presencestore.Row) bool {
		if row.Session != 0 {
			online[row.User] = true
		}
		return true
	})

	informed := map[uint32]bool{}
	for u := range online {
		for _, item := range roster.Items(f.r.State(), u) {
			if f.r.Resolve(item.Contact).Transport != "s2s" {
				continue
			}
			if node, _ := f.r.ServiceHome(item.Contact); !informed[node] {
				f.awaitConfirmation(ctx, item.Contact)
				informed[node] = true
			}
			if item.Sub.HasTo() {
				f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", u, item.Contact, nil))
			}
			if item.Sub.HasFrom() {
				f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", item.Contact, u, nil))
			}
			if pause.For(ctx, exchangePause) != nil {
				return
			}
		}
	}
}
