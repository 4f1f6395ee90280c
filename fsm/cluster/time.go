package cluster

import (
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/log"
)

// ClockTolerance is how far a node's clock may be from those of the others.
const ClockTolerance = time.Minute

// ProbeEntry returns the control log's probe. It names no node, so every release rejects it and changes only the time.
func ProbeEntry() *log.Entry { return DownEntry(0, 0).AsProbe() }

// TimeRepairEntry returns the entry that sets a log's replicated time back to the entry's own time, once no table has a
// later timestamp that would do harm. Repeat it until TimeRepaired.
func TimeRepairEntry(name log.Name) *log.Entry {
	if name == log.Message {
		return log.New(log.MessageTimeRepair, &emptypb.Empty{})
	}
	return log.New(log.TimeRepair, &emptypb.Empty{})
}

// TimeRepaired decodes the result of TimeRepairEntry.
func TimeRepaired(value []byte) bool { return len(value) > 0 }

// TimeConfirmEntry returns the entry that accepts all jumps of the replicated time, so that deletion follows them.
func TimeConfirmEntry() *log.Entry { return log.New(log.TimeConfirm, &emptypb.Empty{}) }

func repairTime(tx *fsm.Tx, e *log.Entry) error {
	if tx.Time().Sub(e.Time) > ClockTolerance { // otherwise the nodes' clocks merely differ
		for _, m := range tx.Modules() {
			if m.Redate == nil {
				continue
			}
			if more, err := m.Redate(tx, e.Time); more || err != nil {
				return err
			}
		}
		tx.SetClock(e.Time)
	}
	tx.SetResult([]byte{1})
	return nil
}

func confirmTime(tx *fsm.Tx, _ *log.Entry) error {
	tx.ForgetJumps()
	return nil
}

// redate keeps a node's start or failure from lying in the future, which would postpone failover and fallback.
func redate(tx *fsm.Tx, now time.Time) (bool, error) {
	limit := now.UnixNano()
	InfoTable.Range(tx).Update(tx, func(row *clusterpb.InfoRow) bool { return fsm.Lower(limit, &row.Created, &row.Upgraded) })
	NodeTable.Range(tx).Update(tx, func(row *clusterpb.NodeRow) bool {
		if f := row.Failover; f != nil {
			return fsm.Lower(limit, &row.Since, &f.Since, &f.FallbackSince)
		}
		return fsm.Lower(limit, &row.Since)
	})
	return false, nil
}
