package main

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/replication"
)

type clusterRecoverCmd struct {
	Lost   []string `placeholder:"NODE" help:"Permanently lost nodes, comma-separated. The command fails unless this list matches the unreachable nodes."`
	DryRun bool     `help:"Show the plan and the possible data loss, and change nothing."`
	Yes    bool     `help:"Do not ask for confirmation."`
}

const recoveryTime = 10 * time.Minute // for the survivors to serve again; one may need a snapshot

// Run recovers with all running nodes or, if musterd is stopped here, with this node alone.
func (c *clusterRecoverCmd) Run(a *app) error {
	r := &replication.Recovery{}
	err := a.node.Call(a.ctx, http.MethodGet, "/recovery", nil, r)
	var f *fault.Error
	stopped := errors.As(err, &f) && f.Op == "admin.connect" && f.Code == fault.Unavailable
	if stopped {
		r, err = planAlone(a)
	}
	if err != nil {
		return err
	}
	explain(a, r, stopped)
	if err := c.checkLost(r); err != nil || c.DryRun {
		return err
	}
	if !c.Yes {
		fmt.Fprintf(a.errs, "\nTo continue, type the name of this node (%s): ", r.Node.Name)
		line, _ := interruptibly(a.ctx, func() (string, error) { return readLine(a.in) }) // a failure is no name
		if strings.TrimSpace(line) != r.Node.Name {
			return fault.New(fault.NotAcceptable, "cluster.recover", r.Node.Name, "not confirmed; nothing was changed")
		}
	}
	if stopped {
		return recoverAlone(a, r)
	}
	var lost []uint32
	for _, n := range r.Others {
		lost = append(lost, n.ID)
	}
	if err := a.node.Call(a.ctx, http.MethodPost, "/recovery", lost, nil); err != nil {
		return err
	}
	return awaitRecovery(a, r)
}

func planAlone(a *app) (*replication.Recovery, error) {
	r, err := replication.PlanRecovery(a.data)
	if err != nil {
		return nil, err
	}
	if n, ok := r.Answering(); ok {
		return nil, fault.New(fault.Conflict, "cluster.recover", n.Name, fmt.Sprintf(
			"%s answers at %s. Start musterd here and, if there is still no quorum, run this command again to continue with all surviving nodes. To recover without %[1]s, stop it first", n.Name, n.ClusterAddr))
	}
	return r, nil
}

func recoverAlone(a *app, r *replication.Recovery) error {
	if n, ok := r.Answering(); ok { // the prompt may have waited for long
		return fault.New(fault.Conflict, "cluster.recover", n.Name, n.Name+" answers again, so it is not lost and the recovery was canceled; nothing was changed")
	}
	if err := r.Execute(); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s is the only node of its cluster now\nnext: start musterd, then add nodes with muster node token\n", r.Node.Name)
	return nil
}

// checkLost holds the plan against --lost, which is required if the plan gives up a likely survivor.
func (c *clusterRecoverCmd) checkLost(r *replication.Recovery) error {
	refuse := func(format string, args ...any) error {
		return fault.New(fault.Conflict, "cluster.recover", "", fmt.Sprintf(format, args...)+"; nothing was changed")
	}
	if len(c.Lost) == 0 {
		if len(r.Doubtful) == 0 {
			return nil
		}
		return refuse("%s may have survived but cannot be reached. Start musterd there, or confirm the loss with --lost %s",
			replication.NodeNames(r.Doubtful), strings.ReplaceAll(replication.NodeNames(r.Others), " ", ""))
	}
	for _, n := range r.Survivors { // other names are ignored: an interrupted recovery may have removed them
		if c.givesUp(n) {
			return refuse("%s is still responding. Remove it from --lost, or stop it to exclude it", n.Name)
		}
	}
	for _, n := range r.Others {
		if !c.givesUp(n) {
			return refuse("%s cannot be reached and is not in --lost. Start musterd on all surviving nodes, or add it to --lost", n.Name)
		}
	}
	return nil
}

// givesUp reports whether --lost names the node, in any letter case.
func (c *clusterRecoverCmd) givesUp(n cluster.Node) bool {
	return slices.ContainsFunc(c.Lost, func(name string) bool { return strings.EqualFold(strings.TrimSpace(name), n.Name) })
}

// logContents says what is at stake in each log.
var logContents = map[string]string{
	replication.ControlLog: "changes to users, passwords, rosters, rooms and settings",
	replication.MessageLog: "messages",
}

// explain says which nodes continue and what may be lost.
func explain(a *app, r *replication.Recovery, stopped bool) {
	names := map[uint32]string{}
	for _, n := range slices.Concat(r.Survivors, r.Others) {
		names[n.ID] = n.Name
	}
	fmt.Fprintf(a.out, "Surviving nodes: %s\nLost nodes:      %s\n\n", replication.NodeNames(r.Survivors), orDash(replication.NodeNames(r.Others)))
	for _, l := range r.Logs {
		if l.HasQuorum {
			fmt.Fprintf(a.out, "The %s log still has a quorum. Nothing in it is lost.\n", l.Name)
			continue
		}
		fmt.Fprintf(a.out, "The %s log continues from %s at index %d (last entry: %s).\n", l.Name, names[l.Source], l.Last, clock(l.Time))
		if l.Complete {
			fmt.Fprintln(a.out, "  Nothing acknowledged is lost: the lost nodes could not commit without a survivor.")
		} else {
			fmt.Fprintf(a.out, "  May be lost: %s that the lost nodes acknowledged after that.\n", logContents[l.Name])
		}
		for _, n := range r.Others {
			if index, ok := l.Ahead[n.ID]; ok {
				fmt.Fprintf(a.out, "  Certainly lost: log entries %d to %d, which %s had.\n", l.Last+1, index, n.Name)
			}
		}
	}
	if r.Files == nil {
		fmt.Fprintln(a.out, "Uploaded files that are stored only on the lost nodes become unavailable.")
	} else {
		fmt.Fprintf(a.out, "Uploaded files without a surviving replica: %d of %d. The replicas have not been verified.\n", r.Files.Lost, r.Files.All)
	}
	fmt.Fprintln(a.out, "\nThe lost nodes are removed from the cluster and refused if they return.\nIf they may still be running, shut them down or block client access to them first.")
	if stopped && len(r.Others) > 0 {
		fmt.Fprintln(a.out, "musterd is stopped here, so this node continues alone. If other nodes survived, do not confirm:\nstart musterd on all surviving nodes and run this command again.")
	}
}

// awaitRecovery shows progress until the survivors serve again.
func awaitRecovery(a *app, r *replication.Recovery) error {
	begun, last := time.Now(), ""
	for {
		waiting := "musterd is restarting"
		if s, err := call(a, adminapi.OpClusterStatus, operation.None{}); err == nil {
			waiting = recoveryWaitsFor(s, r)
		}
		took := time.Since(begun).Round(time.Second)
		switch {
		case waiting == "":
			fmt.Fprintf(a.out, "The cluster is recovered with %s after %s.\nnext: check muster ha status, then add nodes with muster node token\n", replication.NodeNames(r.Survivors), took)
			return nil
		case took > recoveryTime:
			return fault.New(fault.Timeout, "cluster.recover", "", "the recovery has not finished: "+waiting+". It continues in the background; see muster status")
		case waiting != last:
			last = waiting
			fmt.Fprintf(a.errs, "%s: %s\n", took, waiting)
		}
		select {
		case <-time.After(waitStep):
		case <-a.ctx.Done():
			return a.ctx.Err()
		}
	}
}

// recoveryWaitsFor names the next step of a recovery; "" when it is complete.
func recoveryWaitsFor(s adminapi.Status, r *replication.Recovery) string {
	onlyWitness := len(cluster.Serving(r.Survivors)) == 0 // the lost publisher stays listed until a node joins
	if onlyWitness && len(s.Nodes) <= 2 && !slices.ContainsFunc(s.Logs, func(l adminapi.LogReplication) bool { return l.Leader == "" }) &&
		slices.ContainsFunc(s.Nodes, func(n adminapi.ReplicationNode) bool { return n.Role == "leader" }) {
		return ""
	}
	if len(s.Nodes) > len(r.Survivors) {
		return "waiting for a leader to remove the lost nodes"
	}
	for _, l := range append([]adminapi.LogReplication{{Log: replication.ControlLog, Nodes: s.Nodes}}, s.Logs...) {
		voters := 0
		for _, n := range l.Nodes {
			if n.State != setupCompleted {
				return fmt.Sprintf("waiting for %s to catch up on the %s log", n.Name, l.Log)
			}
			if n.Voter {
				voters++
			}
		}
		if voters < min(len(l.Nodes), 3) {
			return "waiting for the surviving nodes to become voters"
		}
	}
	if !s.Ready && !r.Node.Witness {
		return "waiting for services: " + s.Reason
	}
	return ""
}
