package operate

import (
	"context"
	"time"

	"muster/edges/http/adminapi"
	records "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/log"
)

// RollbackPeriod is how long a cluster keeps its version after its last node was upgraded.
const RollbackPeriod = 7 * 24 * time.Hour

// RaiseTimeVariable stores the earliest time of the automatic raise.
const RaiseTimeVariable = "upgrade.raise-time"

var (
	textNoRaisePending = phrase.New("upgrade.no-raise", "the cluster already has version %d, so there is no raise to postpone")
	textRaiseIsLater   = phrase.New("upgrade.raise-later", "the raise is not due before %s anyway; give a longer period, or raise now with muster cluster version raise")
)

// RaiseTime returns the earliest time of the automatic raise of the cluster version; zero if none is stored.
func (o *Operator) RaiseTime() time.Time {
	stored, _ := cluster.Variable(o.p.State, RaiseTimeVariable, o.p.Open) // an unreadable time is replaced by a new rollback period
	due, _ := time.Parse(time.RFC3339, stored)
	return due
}

// DelayRaise keeps the cluster version for at least a period from now.
func (o *Operator) DelayRaise(ctx context.Context, period time.Duration) error {
	due := o.after(period)
	if !due.After(o.RaiseTime()) {
		return nil
	}

	entry, err := cluster.VariableEntry(o.p.State, RaiseTimeVariable, due.Format(time.RFC3339), o.p.Seal)
	if err != nil {
		return err
	}
	_, err = o.change(ctx, entry)
	return err
}

func (o *Operator) after(period time.Duration) time.Time {
	return records.LatestTime(o.p.State, time.Now()).Add(period).UTC().Truncate(time.Second)
}

// pendingRaise returns when the version is raised by itself; zero if it is the newest, or a node cannot run a newer one.
func (o *Operator) pendingRaise(v adminapi.ClusterVersion) time.Time {
	if v.Possible <= v.Version {
		return time.Time{}
	}
	if due := o.RaiseTime(); !due.IsZero() {
		return due
	}
	return o.after(RollbackPeriod) // the job stores it at its next step
}

func (o *Operator) postponeRaise(ctx context.Context, in *adminapi.Postpone) (adminapi.Postponed, error) {
	v, err := o.version(ctx)
	if err != nil {
		return adminapi.Postponed{}, err
	}
	if v.Version >= uint32(log.NewestVersion) {
		return adminapi.Postponed{}, fault.New(fault.Conflict, "upgrade.postpone", "", textNoRaisePending.Text(v.Version))
	}
	if due := o.RaiseTime(); o.after(in.For).Before(due) {
		return adminapi.Postponed{}, fault.New(fault.NotAcceptable, "upgrade.postpone", "", textRaiseIsLater.Text(due.Format(time.RFC3339)))
	}

	err = o.DelayRaise(ctx, in.For)
	return adminapi.Postponed{RaiseAt: o.RaiseTime()}, err
}
