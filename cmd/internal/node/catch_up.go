package node

import (
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/replication"
)

// What a node spends on other nodes that are behind.
var (
	logBudget = config.Int("replication.log_budget", 32<<10, 64, 16<<20, config.Node,
		"Maximum disk space, in MiB, for the message replication log that a node retains for offline nodes, snapshot transfers and backups. The node retains less if free disk space falls below four times disk.reserve.").Size(config.MiB)
	logRetention = config.Duration("replication.log_retention", 72*time.Hour, 0, replication.MaxRetention, config.Node,
		"Retention period of the message replication log that an offline node needs to catch up. The log includes deleted messages. A node that is offline for longer must copy the whole message archive. 0: no log is retained for offline nodes.")
	transferRate = config.Int("replication.transfer_rate", 50<<20, 0, 1<<40, config.Node,
		"Bandwidth limit for the snapshots that a node sends to new or outdated nodes, in bytes per second for each Raft log. Values below 32 KiB count as 32 KiB. 0: unlimited.").Size(config.Bytes)
)

const (
	controlLogBudget = 1 << 30 // bytes; the control log's file shrinks only in a scrub
	retentionReserve = 4       // multiples of disk.reserve that a retained log leaves free, so that it raises no disk alarm
)

// catchUpLimits implements replication.Config.Limits for one of the logs.
func (n *Node) catchUpLimits(log string) replication.Limits {
	l := replication.Limits{LogBudget: n.live.Int(logBudget) << 20, TransferRate: n.live.Int(transferRate)}
	if n.o.Raft.TrailingLogs == 0 { // simulations shorten the log to cause snapshots
		l.Absence, l.StartupHold = n.live.Duration(logRetention), time.Minute
	}
	space := n.space.State()
	floor := space.Reserve
	if log == replication.ControlLog { // its snapshot is faster than its replay, and it is written until a quarter of the reserve
		l.LogBudget, l.Absence, floor = min(l.LogBudget, controlLogBudget), 0, floor/4
	}
	if space.Dir != "" { // else the file system reports no free space
		l.Disk = &replication.SpareSpace{ForLog: space.Free - retentionReserve*space.Reserve, ForSnapshot: space.Free - floor}
	}
	return l
}

// catchUpAlarms returns the alarms of a log's retention and incoming snapshot.
func catchUpAlarms(log string, s replication.Status) (all []health.Alarm) {
	if len(s.OverBudget) > 0 {
		all = append(all, alarmLogBudget.Of(log).Alarm(textLogBudget.Text(log, strings.Join(s.OverBudget, ", "))))
	}
	if s.CopyError != "" {
		all = append(all, alarmTransfer.Of(log).Alarm(textTransferSuspended.Text(log, s.CopyError)))
	}
	return all
}

func (n *Node) catchUpSamples(g *replication.Group) []metric.Sample {
	s, log := g.Status(), metric.Label{Name: "log", Value: g.Name()}
	return []metric.Sample{
		metric.Gauge("muster_log_retained_bytes", "Size of the log entries retained for absent nodes, snapshot transfers and backups.", float64(s.RetainedBytes), log),
		metric.Gauge("muster_log_retention_budget_bytes", "Maximum size of the retained log entries (replication.log_budget).", float64(n.catchUpLimits(g.Name()).LogBudget), log),
		metric.Gauge("muster_snapshot_size_bytes", "Size of the snapshot that this node is receiving. 0: none.", float64(s.CopySize), log),
		metric.Gauge("muster_snapshot_received_bytes", "Received part of the incoming snapshot.", float64(s.Copied), log),
		metric.Gauge("muster_snapshot_rate_bytes_per_second", "Recent transfer rate of the incoming snapshot.", float64(s.CopyRate), log),
		metric.Gauge("muster_snapshot_remaining_seconds", "Estimated time until the incoming snapshot is complete. 0: unknown.", s.CopyRemaining().Seconds(), log),
		metric.Gauge("muster_snapshot_verifying", "1 while this node verifies an installed snapshot in the background.", metric.Flag(s.Verifying), log),
	}
}
