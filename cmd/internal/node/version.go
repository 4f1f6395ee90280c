package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	records "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
	"muster/monitor"
	"muster/replication"
	"muster/router/jobs"
)

// raiseCheck is the time between two checks whether the raise to the newest cluster version is due.
const raiseCheck = time.Minute

// version returns the lower of the two logs' cluster versions.
func (n *Node) version() log.ClusterVersion {
	return min(n.machine.Version(), n.messageMachine.Version())
}

// unsupportedVersion returns the cluster version, too high for this release, at which either log has halted; else 0.
func (n *Node) unsupportedVersion() log.ClusterVersion {
	return max(n.machine.UnsupportedVersion(), n.messageMachine.UnsupportedVersion())
}

// outdatedMembers names the other members that keep the cluster below the serving version: their last start was with
// an earlier release, and they do not answer as one that can run that version.
func (n *Node) outdatedMembers() (names []string) {
	if n.machine.Version() >= log.ServingVersion || !n.controlProgress.caughtUp() {
		return nil
	}

	health := n.health.control()
	for _, member := range cluster.Nodes(n.machine) {
		upgraded := slices.ContainsFunc(health, func(h replication.NodeHealth) bool {
			return h.Node == member.ID && h.Supports >= log.ServingVersion
		})
		if member.ID != n.identity.NodeID && belowServing(member) && !upgraded {
			names = append(names, member.Name)
		}
	}
	return names
}

func belowServing(member cluster.Node) bool { return member.NewestVersion < log.ServingVersion }

// raiseToServing raises the data of an earlier release to the highest version that all members have recorded: the
// serving version if one of them has run the previous release, and else the newest, since there is nothing to roll back to.
//
// Only a start entry records a node's release, and it also gives the node users. So no node commits one until all
// members can follow.
func (n *Node) raiseToServing() {
	for n.machine.Version() < log.ServingVersion && n.tick(dutyStep) {
		if !n.controlProgress.caughtUp() || len(n.outdatedMembers()) > 0 {
			continue
		}
		if err := n.stepToServing(); err != nil {
			n.logger.Warn("version_not_raised", "version", log.ServingVersion, "error", err)
		}
	}
}

func (n *Node) stepToServing() error {
	if err := n.awaitClock(n.ctx); err != nil {
		return err
	}

	me, member := cluster.NodeByID(n.machine, n.identity.NodeID)
	if member && belowServing(me) {
		if err := n.proposeStart(n.ctx); err != nil {
			return err
		}
	}
	if err := reach(n.ctx, n.group); err != nil {
		return err
	}

	possible := log.NewestVersion
	for _, member := range cluster.Nodes(n.machine) {
		possible = min(possible, member.NewestVersion)
	}
	if possible < log.ServingVersion || n.machine.Version() >= log.ServingVersion {
		return nil
	}

	if possible > log.ServingVersion {
		return n.raiseTo(n.ctx, possible)
	}
	hide, err := config.HideGroupsEntry()
	if err != nil {
		return err
	}
	return n.raiseTo(n.ctx, possible, hide)
}

// raiseTo raises the cluster version without an administrator, in one record with any further entries. It succeeds if
// another node was first.
func (n *Node) raiseTo(ctx context.Context, v log.ClusterVersion, with ...*log.Entry) error {
	ctx = operation.As(ctx, operation.Caller{Name: n.identity.Name, Surface: "system"})
	results, err := proposer{n}.Propose(ctx, append([]*log.Entry{cluster.VersionEntry(v)}, with...)...)
	for _, result := range results {
		if !fault.Is(result.Err, fault.Stale) { // the condition of a further entry no longer holds
			err = cmp.Or(err, result.Err)
		}
	}
	if fault.Is(err, fault.Conflict) {
		return nil
	} else if err != nil {
		return err
	}

	n.logger.Info("version_raised", "version", v)
	_ = n.router.Executor().Audit(ctx, adminapi.OpClusterVersion.Name, fmt.Sprint("automatically to ", v), nil) // a failure is logged there
	return nil
}

// admitChange implements operation.Executor.Admit. Below the serving version, it admits only the removal of a lost member.
func (n *Node) admitChange(ctx context.Context, o operation.Operation) error {
	serving := func() bool { // a node that is still copying the message log does not know that log's version
		return n.version() >= log.ServingVersion || n.machine.Version() >= log.ServingVersion && !n.messageProgress.caughtUp()
	}
	if serving() || o.Name == adminapi.OpNodeRemove.Name || o.Name == adminapi.OpPublisherMove.Name {
		return nil
	}
	if err := reach(ctx, n.group); err != nil || serving() {
		return err
	}

	if outdated := n.outdatedMembers(); len(outdated) > 0 {
		return fault.New(fault.NotAllowed, o.Name, "", monitor.OutdatedText(outdated))
	}
	return fault.New(fault.Unavailable, o.Name, "", "this node is still starting and cannot accept changes; try again in a moment")
}

// restartRollbackPeriod runs before a node's start is committed. If its last was with the previous release, the cluster
// keeps its version for the rollback period from now on.
func (n *Node) restartRollbackPeriod(ctx context.Context) error {
	me, member := cluster.NodeByID(n.machine, n.identity.NodeID)
	if !member || me.NewestVersion != log.ServingVersion {
		return nil
	}
	return n.Operator().DelayRaise(ctx, operate.RollbackPeriod)
}

// raiseJob raises the cluster to the newest version when the rollback period has ended, and completes that raise.
func (n *Node) raiseJob() jobs.Job {
	return jobs.Job{Name: "cluster-version", Where: jobs.ControlLeader, Every: raiseCheck, Delayed: true, Event: "version_not_raised",
		Step: func(ctx context.Context) (bool, error) { return false, n.raiseIfDue(ctx) }}
}

func (n *Node) raiseIfDue(ctx context.Context) error {
	if n.machine.Version() >= log.NewestVersion {
		return n.unsealVariables(ctx)
	}

	// A node that is down may be in the middle of a rollback, which its row shows only once it has started.
	unready := func(member cluster.Node) bool { return !member.Up || member.NewestVersion < log.NewestVersion }
	if slices.ContainsFunc(cluster.Nodes(n.machine), unready) {
		return nil
	}

	due := n.Operator().RaiseTime()
	switch {
	case due.IsZero():
		return n.Operator().DelayRaise(ctx, operate.RollbackPeriod)
	case records.DeletionTime(n.machine, time.Now()).Before(due): // as irreversible as a deletion, so a clock's jump must not count
		return nil
	}
	return n.raiseTo(ctx, log.NewestVersion)
}

// raiseMessages has the message log follow the control log to a newer cluster
// version. Its leader writes that; until then its handlers and kinds stay as they were.
func (n *Node) raiseMessages() {
	for n.tick(dutyStep) {
		v := n.machine.Version()
		if n.messageMachine.Version() >= v || !n.messages.IsLeader() {
			continue
		}
		ctx, cancel := context.WithTimeout(n.ctx, 5*time.Second)
		_, err := keeper{n}.Propose(ctx, cluster.MessageVersionEntry(v))
		cancel()
		n.logger.Info("message_log_follows_version", "version", v, "error", err)
	}
}
