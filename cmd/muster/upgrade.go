package main

import (
	"fmt"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/process/pause"
	"muster/monitor"
)

type upgradeCmd struct {
	Status   upgradeStatusCmd   `cmd:"" default:"withargs" help:"Show which node to upgrade next and whether it is safe to stop it now, and when the cluster version is raised."`
	Postpone upgradePostponeCmd `cmd:"" help:"Postpone the automatic raise of the cluster version, so that a rollback stays possible."`
}

type upgradePostponeCmd struct {
	For time.Duration `default:"14d" placeholder:"DURATION" help:"Time from now before which the version is not raised; at most 90d."`
}

// Run postpones the raise.
func (c *upgradePostponeCmd) Run(a *app) error {
	out, err := call(a, adminapi.OpUpgradePostpone, adminapi.Postpone{For: c.For})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "The cluster version is not raised before %s.\n", clock(out.RaiseAt))
	return nil
}

type upgradeStatusCmd struct {
	To    string `placeholder:"RELEASE" help:"Release to upgrade to. Default: the most recently installed release, if the nodes run different releases."`
	Check bool   `help:"Exit with status 22 unless it is safe to stop the next node."`
	JSON  bool   `help:"Print JSON."`
}

// Run shows the plan.
func (c *upgradeStatusCmd) Run(a *app) error {
	plan, err := a.upgradePlan(c.To)
	if err != nil {
		return err
	}
	next, found := planned(plan, plan.Next)
	if c.JSON {
		err = printJSON(a.out, plan)
	} else {
		err = printUpgrade(a, plan, next)
	}
	if err == nil && c.Check && found && !next.Safe {
		return &outcome{failedStatus, "it is not safe to stop " + next.Node + ": " + next.Reason}
	}
	return err
}

func (a *app) upgradePlan(target string) (monitor.UpgradePlan, error) {
	return call(a, adminapi.OpUpgradeStatus, adminapi.UpgradeTo{To: target})
}

func planned(plan monitor.UpgradePlan, node string) (monitor.UpgradeNode, bool) {
	i := slices.IndexFunc(plan.Nodes, func(n monitor.UpgradeNode) bool { return n.Node == node })
	if i < 0 {
		return monitor.UpgradeNode{}, false
	}
	return plan.Nodes[i], true
}

func printUpgrade(a *app, plan monitor.UpgradePlan, next monitor.UpgradeNode) error {
	sameRelease := plan.Next == "" || plan.Target == ""
	switch {
	case sameRelease && !plan.RaiseAt.IsZero():
		fmt.Fprintf(a.out, "All nodes run the same release. The cluster version is raised automatically on %s, once all nodes are up.\n", clock(plan.RaiseAt))
		fmt.Fprintln(a.out, "A rollback works until then. To raise it now, run muster cluster version raise; to wait longer, muster upgrade postpone.")
	case plan.Next == "":
		fmt.Fprintf(a.out, "All nodes run release %s.\n", plan.Target)
	case plan.Target == "":
		fmt.Fprintf(a.out, "All nodes run the same release, and no upgrade is in progress. A future upgrade would begin with %s: %s.\n", next.Node, stopAdvice(next))
	default:
		fmt.Fprintf(a.out, "Upgrading to release %s. Next is %s: %s.\n", plan.Target, next.Node, stopAdvice(next))
	}
	t := newTable(a.out, "NODE", "RELEASE", "CLIENTS", "DRAINING", "SAFE TO STOP")
	for _, n := range plan.Nodes {
		clients, safe := "-", yes(n.Safe)
		if n.Clients != nil {
			clients = fmt.Sprint(*n.Clients)
		}
		if !n.Safe {
			safe += ": " + n.Reason
		}
		t.row(n.Node, orDash(n.Release), clients, yes(n.Draining), safe)
	}
	return t.flush()
}

func stopAdvice(n monitor.UpgradeNode) string {
	switch {
	case !n.Safe:
		return "do not stop it now, because " + n.Reason
	case n.ClientCount()+n.Calls == 0:
		return "it is safe to stop it now"
	}
	return "it is safe to stop it after muster node drain " + n.Node
}

type nodeDrainCmd struct {
	Node   string `arg:"" help:"Name of the node."`
	Cancel bool   `help:"End the drain, so that the node accepts clients again."`
	NoWait bool   `help:"Return immediately instead of waiting until all clients have moved."`

	CallTimeout time.Duration `default:"15m" placeholder:"DURATION" help:"Maximum time to wait for the node's softphone calls to end."`
}

// drainReportStep is the least time between two lines of progress.
const drainReportStep = 2 * time.Second

// Run starts the drain and shows its progress. An interrupt ends the watching, not the drain.
func (c *nodeDrainCmd) Run(a *app) error {
	if c.Node == "" {
		return fault.New(fault.BadRequest, "node.drain", "", "the node's name is empty; see muster node list")
	}
	node := adminapi.ByName{Name: c.Node}
	if c.Cancel {
		return change(a, adminapi.OpNodeDrainCancel, node, c.Node+" is not draining")
	}
	if err := change(a, adminapi.OpNodeDrain, node, c.Node+" is draining and accepts no new clients"); err != nil || c.NoWait {
		return err
	}
	var shown time.Time
	began := time.Now()
	for confirmed := time.Now(); ; { // another node's state arrives with its heartbeats
		if pause.For(a.ctx, progressStep) != nil {
			return &outcome{partStatus, "the drain continues; see muster upgrade status"}
		}
		plan, err := a.upgradePlan("")
		if err != nil {
			return err
		}
		switch n, _ := planned(plan, c.Node); {
		case n.Draining && n.ClientCount()+n.Calls == 0:
			fmt.Fprintf(a.out, "%s is drained: %s\n", c.Node, stopAdvice(n))
			return nil
		case n.Draining && n.ClientCount() == 0 && time.Since(began) >= c.CallTimeout:
			return &outcome{partStatus, c.Node + " still has " + plural.Count(n.Calls, "softphone call", "softphone calls") + "; stopping the node hangs up. The drain continues"}
		case n.Draining:
			if confirmed = time.Now(); time.Since(shown) >= drainReportStep {
				shown = confirmed
				left := plural.Count(n.ClientCount(), "client", "clients")
				if n.Calls > 0 {
					left += " and " + plural.Count(n.Calls, "softphone call", "softphone calls")
				}
				fmt.Fprintf(a.errs, "%s: %s left\n", c.Node, left)
			}
		case time.Since(confirmed) > 5*time.Second:
			return fault.New(fault.Unavailable, "node.drain", c.Node, "the drain of "+c.Node+" has ended early: it was canceled, the node has stopped, or no other node is ready")
		}
	}
}
