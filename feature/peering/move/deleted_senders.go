package move

import (
	"context"
	"slices"
	"time"

	peers "muster/feature/identity/peers/state"
	message "muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/log"
)

// A peer accepts no message from a user whose deletion it has applied, so the deletion waits for the user's queued messages.

// queuePatience is how long a deletion waits for a queue that does not advance. It exceeds the queue's longest backoff.
const queuePatience = 6 * time.Minute

// backlog holds, by recipient, the number of the last message that one deleted user has queued.
type backlog map[string]uint64

// awaitQueued returns how many journal rows may be sent to a peer. It waits if that would be none, unless earlier
// rows are still to be confirmed: the queue may be waiting for that.
func (f *Feature) awaitQueued(ctx context.Context, peerID string, rows []user.RemoteRename, unconfirmed bool) (ready int, err error) {
	control, messages := f.r.State(), f.r.Messages()
	var fences []*log.Entry
	deleted := false
	for _, row := range rows {
		index := user.ReleaseOf(control, row.From).Index
		if deleted = deleted || len(row.Account) > 0; len(row.Account) > 0 && !message.Fenced(messages, row.From, index) {
			fences = append(fences, message.FenceEntry(row.From, index))
		}
	}
	if err := f.write(ctx, fences...); err != nil || !deleted { // this node then has all their messages
		return len(rows), err
	}
	backlogs := f.backlogs(peerID)
	for i, row := range rows {
		if len(row.Account) == 0 {
			continue
		}
		waiting := []backlog{backlogs[user.Alias(row.From, user.ID(row.Account))], backlogs[row.From]}
		switch {
		case len(waiting[0])+len(waiting[1]) == 0:
		case i > 0 || unconfirmed:
			return i, nil
		default:
			return 1, f.awaitBacklogs(ctx, peerID, row.From, waiting)
		}
	}
	return len(rows), nil
}

// backlogs returns what deleted users have queued for a peer, by alias, or by JID where a rename has yet to show the account.
func (f *Feature) backlogs(peerID string) map[string]backlog {
	control, messages, all := f.r.State(), f.r.Messages(), map[string]backlog{}
	var recipients []string
	message.EachQueue(messages, func(owner string, _ int) { recipients = append(recipients, owner) })
	for _, owner := range recipients {
		if !slices.Contains(peers.Homes(control, owner), peerID) {
			continue
		}
		for _, n := range message.Queue(messages, owner) {
			m, _ := message.ByNumber(messages, n)
			sender, known := m.DeletedSender(control, messages)
			if !known {
				sender = m.From
			}
			if sender == "" || !m.ForPeer {
				continue
			}
			if all[sender] == nil {
				all[sender] = backlog{}
			}
			all[sender][owner] = n
		}
	}
	return all
}

func (f *Feature) awaitBacklogs(ctx context.Context, peerID, sender string, waiting []backlog) error {
	for previous, advanced := -1, time.Now(); ; {
		left := 0
		for _, b := range waiting {
			for owner, last := range b { // order: a sum
				ahead, _ := slices.BinarySearch(message.Queue(f.r.Messages(), owner), last+1)
				left += ahead
			}
		}
		if left != previous {
			previous, advanced = left, time.Now()
		}
		switch {
		case left == 0:
			return nil
		case !f.mesh.Reachable(peerID):
			return fault.New(fault.Unavailable, string(methodRenames), peerID, "the peer cluster is unreachable; check the connection with muster status peer")
		case time.Since(advanced) > queuePatience:
			f.r.Logger().Warn("peer_queue_abandoned", "peer", peerID, "sender", sender, "stanzas", left)
			return nil
		}
		if err := pause.For(ctx, routePoll); err != nil {
			return err
		}
	}
}
