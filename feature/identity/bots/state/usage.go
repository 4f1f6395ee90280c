package state

import (
	"time"

	"muster/feature/identity/bots/state/botspb"
	"muster/fsm"
	"muster/log"
)

const (
	// LimitedSince is the cluster version from which refusals by the rate limit are stored.
	LimitedSince = 7
	// LimitedFor is the time without such a refusal after which their count starts again.
	LimitedFor = time.Hour
)

// Usage is the last use and the last error of a credential.
type Usage = botspb.Usage

// UsageEntry adds what a node has seen since its last report.
func UsageEntry(usage ...*Usage) *log.Entry {
	return log.New(log.BotUsage, &botspb.Report{Usage: usage})
}

// Merge combines two reports, in either order. Both may be nil.
func Merge(a, b *Usage) *Usage {
	out := &Usage{Used: max(a.GetUsed(), b.GetUsed()), LimitedAt: max(a.GetLimitedAt(), b.GetLimitedAt())}
	for _, u := range []*Usage{a, b} {
		if u.GetFailed() >= out.Failed {
			out.Failed, out.Error = u.GetFailed(), u.GetError()
		}
		if u.GetFailed() >= out.Used {
			out.Refusals += u.GetRefusals()
		}
		if out.LimitedAt-u.GetLimitedAt() <= int64(LimitedFor) {
			out.Limited += u.GetLimited()
		}
	}
	return out
}

func report(tx *fsm.Tx, body *botspb.Report) error {
	for _, u := range body.Usage {
		if tx.Version() < LimitedSince {
			u.Limited, u.LimitedAt = 0, 0
		}
		if c := Get(tx, u.Id); c != nil {
			c.Usage = Merge(c.Usage, u)
			Credentials.Put(tx, c.Id, c)
		}
	}
	return nil
}
