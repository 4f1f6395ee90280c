package node

import (
	"context"
	"time"

	"muster/feature/compliance"
	"muster/feature/message"
	messagestate "muster/feature/message/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// openRetention sets up what removes messages and lost sessions; it works where the message log's leader is.
func (n *Node) openRetention() error {
	archiveSize := func() uint64 { return n.messageState.DiskUsageOf(messagestate.TablePrefix) }
	for _, f := range partsAs[*compliance.Feature](n) {
		f.UseArchiveSize(archiveSize)
	}
	n.retention = message.NewRetention(message.RetentionConfig{
		Control: n.machine, ControlLog: proposer{n},
		Messages: n.messageMachine, Keeper: keeper{n}, Logger: n.logger,
		Leads: func() bool { return n.messages != nil && n.messages.IsLeader() },
		Holder: func(owner string) (since time.Time, ok bool) {
			if n.router != nil {
				j, err := jid.Parse(owner)
				switch class := n.router.Resolve(j).Class; {
				case err == nil && !n.router.IsUser(j) && messagestate.QueuedForPeer(n.messageMachine, owner):
					return time.Time{}, true // the outbound queue sends or bounces these first
				case err != nil || class == router.LocalJID:
				case class != router.UnknownJID:
					return time.Time{}, true // a room removes what was said in it itself
				case len(messagestate.Inbox(n.messageMachine, owner)) > 0:
					return time.Time{}, true // the outbound queue bounces these first
				}
			}
			u, ok := user.Get(n.machine, owner)
			return u.Created, ok
		},
		CatchUp: func(ctx context.Context) error {
			index, err := n.group.ReadIndex(ctx)
			if err != nil {
				return err
			}
			return n.group.WaitIndex(ctx, index)
		},
		DiskUsage: archiveSize,
		Gone: func(node uint32, incarnation uint64) (since time.Time, gone bool) {
			peer, ok := cluster.NodeByID(n.machine, node)
			return peer.Since, !ok || !peer.Up || peer.Incarnation != incarnation
		},
	})
	return nil
}
