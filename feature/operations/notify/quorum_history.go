package notify

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/feature/operations/notify/state"
	"muster/fsm/cluster"
	"muster/internal/storage/smallfile"
	"muster/monitor"
)

// Nothing can be committed without a quorum, so the node that has sent that alarm adds it to the history afterwards.

// lossFile is the file in the data directory that keeps such an alarm through a restart.
const lossFile = "quorum-loss.json"

// quorumLoss is a loss of quorum that the history still lacks.
type quorumLoss struct {
	fs    vfs.FS // nil: it is not persisted
	path  string
	alarm *state.Alarm
}

func openQuorumLoss(fs vfs.FS, dataDir string) quorumLoss {
	if fs == nil || dataDir == "" {
		return quorumLoss{}
	}

	l := quorumLoss{fs: fs, path: fs.PathJoin(dataDir, lossFile)}
	_ = smallfile.ReadJSON(fs, l.path, &l.alarm) // usually there is none
	return l
}

func (l *quorumLoss) set(a *state.Alarm) error {
	l.alarm = a
	if l.fs == nil {
		return nil
	}
	if a == nil {
		return l.fs.Remove(l.path)
	}

	text, _ := json.Marshal(a) // texts and a time
	return smallfile.WriteDurable(l.fs, l.path, text)
}

// recordQuorumLoss follows lookAlone.
func (f *Feature) recordQuorumLoss(ctx context.Context) error {
	sent, pending := f.alone, f.loss.alarm
	if sent != nil && pending == nil {
		return f.loss.set(&state.Alarm{Name: sent.Name, Severity: sent.Severity, Reason: sent.Reason, Since: sent.Since})
	}
	if sent != nil || pending == nil || f.host.Quorum().Lost() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, lookStep)
	defer cancel()
	if barrier := f.r.Executor().Barrier; barrier != nil && barrier(ctx) != nil {
		return nil // no leader yet
	}

	if !f.hasQuorumLoss(pending.Since) && !f.othersHadQuorum(pending.Since) {
		if err := f.r.Propose(ctx, state.NoteEntry([]state.Alarm{*pending}, []string{pending.Name})); err != nil {
			return err
		}
	}
	return f.loss.set(nil)
}

// isAfterthought reports whether an event comes from recordQuorumLoss, so that its notification has been sent already.
func isAfterthought(e state.Event) bool {
	return e.Alarm.Name == monitor.AlarmQuorumLost.ID() && len(e.Alarm.Nodes) == 0
}

// failoverLag is the longest time between a node's loss of quorum and its failover by the others.
const failoverLag = 15 * time.Second

// hasQuorumLoss reports whether the history has a loss that began at about that time, or lasted through it.
func (f *Feature) hasQuorumLoss(since time.Time) bool {
	return slices.ContainsFunc(state.Events(f.r.State(), 0, state.MaxEvents), func(e state.Event) bool {
		return isAfterthought(e) && e.At.After(since) && e.Alarm.Since.Before(since.Add(failoverLag))
	})
}

// othersHadQuorum reports whether the other nodes have failed this one over: at the start of the loss, which was then
// only a partition, or so long ago that this node does not know when the loss ended.
func (f *Feature) othersHadQuorum(since time.Time) bool {
	const longAgo = 2 * time.Minute
	return slices.ContainsFunc(cluster.History(f.r.State()), func(t cluster.Transition) bool {
		meanwhile := t.Node == f.r.Node() && t.Event == cluster.FailedOver && t.At.After(since.Add(-failoverLag))
		return meanwhile && (t.At.Before(since.Add(failoverLag)) || time.Since(t.At) > longAgo)
	})
}
