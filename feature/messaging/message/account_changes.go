package message

import (
	"context"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Host is what retention needs of the node's logs.
type Host interface {
	// CatchUp waits until this node has applied all that the control log had committed when it was called.
	CatchUp(ctx context.Context) error
	// ArchiveSize returns the bytes that the messages take on this node, without the compliance record.
	ArchiveSize() uint64
}

func (f *Feature) setupRetention(reg *router.Registry) {
	host := router.Part[Host](reg.Env())
	if host == nil {
		return
	}
	f.retention = NewRetention(RetentionConfig{Control: f.r.State(), ControlLog: f.r.Proposer(), Messages: f.r.Messages(), Keeper: f.r.MessageLog(),
		Holder: f.holder, Gone: f.nodeGone, Bounce: f.bounceInFlight, Renamed: f.announceRename, CatchUp: host.CatchUp, DiskUsage: host.ArchiveSize, Logger: f.r.Logger()})
	reg.Schedule(f.retention.Job())
	reg.OnReload(f.retention.ControlReplaced)
}

// Changes receives the control log's changes while they are applied. A watcher would be too late: the next holder
// of a deleted user's JID could have messages by then.
func (f *Feature) Changes(changes []fsm.Change) {
	if f.retention != nil {
		f.retention.ControlChanges(changes)
	}
}

// announceRename tells a user's online correspondents that their archives now have another JID.
func (f *Feature) announceRename(r user.Rename, correspondents []string) {
	event := stanza.NewBuilder("").Leaf("renamed", stanza.NSMusterInbox, "from", r.From, "to", r.To).Bytes()
	for _, name := range correspondents {
		if to, err := jid.Parse(name); err == nil && f.r.IsUser(to) && len(f.r.PresenceStore().Heads(to)) > 0 && state.HasWith(f.r.Messages(), name, r.To) {
			f.r.RoutePacket(stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", jid.JID{Domain: to.Domain}, to, event))
		}
	}
}

// holder is RetentionConfig.Holder.
func (f *Feature) holder(owner string) (since time.Time, ok bool) {
	j, err := jid.Parse(owner)
	switch class := f.r.Resolve(j).Class; {
	case err == nil && !f.r.IsUser(j) && state.QueuedForPeer(f.r.Messages(), owner):
		return time.Time{}, true // the outbound queue sends or bounces these first
	case err != nil || class == router.LocalJID:
	case class != router.UnknownJID:
		return time.Time{}, true // a room deletes its own messages
	case len(state.Queue(f.r.Messages(), owner)) > 0:
		return time.Time{}, true // the outbound queue bounces these first
	}
	u, ok := user.Get(f.r.State(), owner)
	return u.ExistsSince(), ok
}

// nodeGone is RetentionConfig.Gone. While the cluster turns clients away, their time to resume begins later.
func (f *Feature) nodeGone(node uint32, incarnation uint64) (since time.Time, gone bool) {
	peer, ok := cluster.NodeByID(f.r.State(), node)
	return peer.Since.Add(f.r.ResumeExtension()), !ok || !peer.Up || peer.Incarnation != incarnation
}
