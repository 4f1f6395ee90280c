package clock

import (
	"context"
	"math"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
)

const (
	repairTime  = 20 * time.Second      // of one call, which clients and proxies must outlast
	repairPause = 10 * time.Millisecond // between entries, so that messages get their turn in the log
)

var (
	textRepaired   = phrase.New("time.repaired", "The replicated time is set back by %s, to this node's clock.")
	textNoJump     = phrase.New("time.no-jump", "the replicated time is %s ahead of this node's clock, but it has no record of such a jump, so this clock may be behind. A repair would then backdate messages, and retention would delete them early. If this clock is correct, add --force")
	textNotAhead   = phrase.New("time.not-ahead", "The replicated time is not ahead. Nothing was changed.")
	textUnfinished = phrase.New("time.unfinished", "some messages are still dated in the future, because one run corrects only a limited number; run muster time repair again to continue")
	textAheadAgain = phrase.New("time.ahead-again", "the replicated time is still %s ahead; correct the clocks of all nodes, and run muster time repair again")
	textPurging    = phrase.New("time.purging", "the messages of a deleted user whose JID was reused are still being purged; run muster time repair again in a few minutes")
)

// RepairInput is the input of time.repair.
type RepairInput struct {
	Force bool `json:"force" label:"Repair even if no clock jump was recorded" help:"Set the cluster's time back even if no forward clock jump was recorded. First check this node's clock."`
}

// checker is the control log's machine.
type checker interface{ Check(*log.Entry) error }

// repair sets the message log's time back first. With only the control log set back, a new account would seem older
// than its predecessor's messages.
func (f *Feature) repair(ctx context.Context, in *RepairInput) (*Done, error) {
	text := textRepaired.Text(span(f.lead()))
	if f.lead() <= cluster.ClockTolerance { // the entries then change nothing
		text = textNotAhead.Text()
	} else if !in.Force && !f.jumpExplainsLead() {
		return nil, fault.New(fault.Conflict, "time.repair", "", textNoJump.Text(span(f.lead())))
	} else if err := f.checkRepair(); err != nil {
		return nil, err
	}
	if messages := f.r.MessageLog(); messages != nil {
		if err := rewind(ctx, messages, log.Message); err != nil {
			return nil, err
		}
	}
	if err := rewind(ctx, f.r.Proposer(), log.Control); err != nil {
		return nil, err
	}
	if lead := f.lead(); lead > maxLead {
		return nil, fault.New(fault.Conflict, "time.repair", "", textAheadAgain.Text(span(lead)))
	}
	return &Done{operation.Sentence{Text: text}}, nil
}

// jumpExplainsLead reports whether the replicated time has jumped from before this node's clock to after it. Shorter
// leads are never recorded, and setting them back does little harm.
func (f *Feature) jumpExplainsLead() bool {
	now := time.Now()
	return f.lead() < fsm.MinJump || slices.ContainsFunc(f.r.State().Clock().Jumps, func(j fsm.Jump) bool {
		return j.From.Before(now.Add(maxLead)) && j.To.After(now)
	})
}

// checkRepair finds the control log's refusals before the message log is changed.
func (f *Feature) checkRepair() error {
	for _, dead := range user.Tombstones(f.r.State(), math.MaxInt) {
		if user.Exists(f.r.State(), dead.Name) { // the purge tells the two accounts' messages apart by time
			return fault.New(fault.Unavailable, "time.repair", "", textPurging.Text())
		}
	}
	e := cluster.TimeRepairEntry(log.Control)
	e.Time = time.Now()
	return f.r.State().(checker).Check(e)
}

// rewind repeats the repair entry until a log's time is set back. Each entry leaves a consistent state.
func rewind(ctx context.Context, to router.Proposer, name log.Name) error {
	for end := time.Now().Add(repairTime); time.Now().Before(end); {
		results, err := to.Propose(ctx, cluster.TimeRepairEntry(name))
		if err != nil {
			return err
		}
		if results[0].Err != nil || cluster.TimeRepaired(results[0].Value) {
			return results[0].Err
		}
		if err := pause.For(ctx, repairPause); err != nil {
			return err
		}
	}
	return fault.New(fault.Timeout, "time.repair", "", textUnfinished.Text())
}
