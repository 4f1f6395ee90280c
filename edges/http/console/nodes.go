package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/monitor"
	"muster/monitor/health"
)

// modes are how new users get a home.
var modes = []string{cluster.Balanced, cluster.ActiveStandby, cluster.Manual}

type nodesPage struct {
	*picture
	Groups   []groupView
	Full     int
	Rows     []nodeRow
	Problems []string // faults and nodes that are not ready, translated
	Plan     *plan
	Mode     string
	Modes    []string
	GroupSet []adminapi.Group
	Version  adminapi.ClusterVersion
	Upgrade  monitor.UpgradePlan
}

// nodeRow compares a node with the others.
type nodeRow struct {
	nodeView
	Control, Messages adminapi.ReplicationNode
	Leads             []string // logs
	Figures           *adminapi.Figures
}

func showNodes(q *request) error {
	p := q.picture()
	page := nodesPage{picture: p, Mode: p.Status.Mode, Modes: modes, GroupSet: p.Status.Groups, Rows: rowsOf(p)}
	page.Groups, page.Full = groupsOf(p)
	v := judge(p)
	for _, text := range v.Faults {
		page.Problems = append(page.Problems, capital(q.texts.server(text)))
	}
	for _, n := range v.NotReady {
		page.Problems = append(page.Problems, q.texts.say("detail.notready", n.Node, q.texts.server(n.Reason)))
	}
	page.Plan = q.plan(p, q.FormValue("plan"))
	page.Version, _ = execute(q, adminapi.OpClusterVersions, operation.None{})   // without it the page says nothing of versions
	page.Upgrade, _ = execute(q, adminapi.OpUpgradeStatus, adminapi.UpgradeTo{}) // likewise
	return q.page("nodes", page)
}

func rowsOf(p *picture) (out []nodeRow) {
	for _, n := range nodesOf(p) {
		r := nodeRow{nodeView: n}
		r.Control, r.Messages = p.Replicas(n.ID)
		if r.Control.Role == "leader" {
			r.Leads = append(r.Leads, "control")
		}
		if r.Messages.Role == "leader" {
			r.Leads = append(r.Leads, "message")
		}
		if f, ok := p.FiguresOf(n.Name); ok {
			r.Figures = &f
		}
		out = append(out, r)
	}
	return out
}

// plan is what a failover of a node would do.
type plan struct {
	Node    string
	Choices []choice
	Rows    []planRow
	Full    int
	Lost    int // whom nobody would serve
	Back    time.Duration
	Rate    int
	Why     string // why it cannot be done
}

type choice struct{ Name, Why string }

type planRow struct {
	Name       string
	Now, After place
}

// plan forecasts the failover of a node: it looks at the users' homes as if the node were down.
func (q *request) plan(p *picture, node string) *plan {
	out := &plan{Node: node}
	for _, n := range nodesOf(p) {
		if n.Witness {
			continue
		}
		c := choice{Name: n.Name}
		switch {
		case n.Running && !n.Up:
			c.Why = "plan.iswithdrawn"
		case !n.Up:
			c.Why = "plan.isdown"
		case n.HA.State == monitor.HAFailedOver || n.HA.State == monitor.HAFailedServices:
			c.Why = "plan.isaway"
		case n.Guest > 0:
			c.Why = "plan.helps"
		}
		out.Choices = append(out.Choices, c)
	}
	i := slices.IndexFunc(out.Choices, func(c choice) bool { return c.Name == node && c.Why == "" })
	if i < 0 {
		if i = slices.IndexFunc(out.Choices, func(c choice) bool { return c.Why == "" }); i < 0 || len(out.Choices) < 2 {
			return nil
		}
	}
	out.Node = out.Choices[i].Name
	after := placesOf(q.c.o.State, func(n *cluster.Node) {
		if n.Name == out.Node {
			n.Up = false
		}
	})
	for _, n := range p.Nodes {
		row := planRow{n.Name, p.Places[n.ID], after[n.ID]}
		if row.Now != row.After {
			out.Rows = append(out.Rows, row)
		}
		out.Full = max(out.Full, row.After.Own+row.After.Guest, row.Now.Own+row.Now.Guest)
		if n.Name == out.Node {
			out.Rate = max(int(monitor.FallbackRate.Get(q.c.o.State, 0)), 1)
			out.Back = max(time.Duration(n.Users)*time.Second/time.Duration(out.Rate), time.Second)
		}
	}
	out.Full, out.Lost = ceiling(out.Full), after[0].Guest-p.Places[0].Guest
	return out
}

// nodePage is all that is known of a node.
type nodePage struct {
	nodeRow
	Tasks   []task
	History []adminapi.HATransition
	Last    bool // it is the only one
	Waits   bool // a service of it stands at a closed gate
	Stop    *monitor.UpgradeNode
}

func showNode(q *request) error {
	p, name := q.picture(), q.PathValue("node")
	rows := rowsOf(p)
	i := slices.IndexFunc(rows, func(r nodeRow) bool { return r.Name == name })
	if i < 0 {
		return fault.New(fault.NotFound, "console.node", name, q.texts.say("node.none", name))
	}
	page := nodePage{nodeRow: rows[i], Last: len(rows) == 1}
	upgrade, _ := execute(q, adminapi.OpUpgradeStatus, adminapi.UpgradeTo{}) // without it the page offers no drain
	if i := slices.IndexFunc(upgrade.Nodes, func(n monitor.UpgradeNode) bool { return n.Node == name }); i >= 0 {
		page.Stop = &upgrade.Nodes[i]
	}
	alarms := slices.DeleteFunc(slices.Clone(p.Status.Alarms), func(a health.Alarm) bool { return !a.Affects(name) })
	for _, t := range tasks(alarms, p, q.texts) {
		if t.Kind != monitor.FaultNode { // the page says that itself
			page.Tasks = append(page.Tasks, t)
		}
	}
	if page.Figures != nil {
		page.Waits = slices.ContainsFunc(page.Figures.Services, func(s adminapi.Service) bool { return s.State == string(monitor.Starting) })
	}
	for _, h := range slices.Backward(p.HA.History) {
		if h.Node == name && len(page.History) < 10 {
			page.History = append(page.History, h)
		}
	}
	return q.page("node", page)
}

// nodeChange is a change of a node by a button of its page.
func nodeChange(what, done string, do func(q *request, node string) error) func(*request) error {
	return func(q *request) error {
		node := cmp.Or(q.PathValue("node"), q.PostFormValue("node"))
		err := do(q, node)
		q.c.watch.renew()
		if err != nil {
			if q.PathValue("node") == "" {
				return q.again(showNodes, err)
			}
			return q.again(showNode, err)
		}
		to := Root + "nodes"
		if q.PathValue("node") != "" && what != "node.remove" {
			to += "/" + node
		}
		return q.done(to, done, node)
	}
}

func failover(q *request, node string) error {
	_, err := execute(q, adminapi.OpHAFailover, adminapi.ByNode{Node: node})
	return err
}

func fallback(q *request, node string) error {
	_, err := execute(q, adminapi.OpHAFallback, adminapi.ByNode{Node: node})
	return err
}

func drainNode(q *request, node string) error {
	_, err := execute(q, adminapi.OpNodeDrain, adminapi.ByName{Name: node})
	return err
}

func cancelDrain(q *request, node string) error {
	_, err := execute(q, adminapi.OpNodeDrainCancel, adminapi.ByName{Name: node})
	return err
}

func removeNode(q *request, node string) error {
	if strings.TrimSpace(q.PostFormValue("confirm")) != node {
		return fault.New(fault.BadRequest, "node.remove", node, q.texts.say("node.confirm", node))
	}

	q.setConsent(operation.Confirmed) // by typing the name
	_, err := execute(q, adminapi.OpNodeRemove, adminapi.RemoveNode{Name: node, AcceptFileLoss: q.PostFormValue("accept_file_loss") == "yes"})
	return err
}

func movePublisher(q *request, node string) error {
	_, err := execute(q, adminapi.OpPublisherMove, adminapi.NewPublisher{Name: node})
	return err
}

// setService starts or stops a service of a node.
func setService(q *request) error {
	node, name, run := q.PathValue("node"), q.PostFormValue("service"), q.PostFormValue("run") == "yes"
	op, done := adminapi.OpServicesStop, "node.stopped"
	if run {
		op, done = adminapi.OpServicesStart, "node.starts"
	}
	_, err := execute(q, op, adminapi.NameOnNode{Name: name, Node: node})
	q.c.watch.renew()
	if err != nil {
		return q.again(showNode, err)
	}
	return q.done(Root+"nodes/"+node, done, name)
}

// override forces the gates of a node open for a while.
func override(q *request) error {
	const life = 15 * time.Minute
	node, reason := q.PathValue("node"), strings.TrimSpace(q.PostFormValue("reason"))
	_, err := execute(q, adminapi.OpOverrideSet, adminapi.Override{Node: node, Reason: reason, For: life})
	if err != nil {
		return q.again(showNode, err)
	}
	return q.done(Root+"nodes/"+node, "node.forced", node)
}

// invite shows how a machine becomes a node of the cluster.
func invite(q *request) error {
	var page struct {
		Token *adminapi.Token
		Port  string
	}
	if q.PostForm.Has("make") {
		const life = 24 * time.Hour
		token, err := execute(q, adminapi.OpNodeToken, adminapi.NewToken{For: life})
		if err != nil {
			q.problem = err
		} else {
			page.Token = &token
		}
	}
	return q.page("invite", page)
}

func makeInvitation(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	q.PostForm.Set("make", "yes")
	return invite(q)
}

// rebalance orders users to be spread evenly, or calls that off.
func rebalance(q *request) error {
	stop := q.PostFormValue("stop") != ""
	op, done := adminapi.OpAssignRebalance, "nodes.rebalancing"
	if stop {
		op, done = adminapi.OpAssignStop, "nodes.stopped"
	}
	got, err := execute(q, op, operation.None{})
	q.c.watch.renew()
	if err != nil {
		return q.again(showNodes, err)
	}
	if !stop && got.Count == 0 {
		done = "nodes.even"
	}
	return q.done(Root+"nodes", done)
}

// raiseVersion lets the cluster use what its release brings.
func raiseVersion(q *request) error {
	v, err := execute(q, adminapi.OpClusterVersion, operation.None{})
	if err != nil {
		return q.again(showNodes, err)
	}
	return q.done(Root+"nodes", "nodes.raised", int(v.Version))
}

// postponeStep is the time from now to which the console's button postpones the raise.
const postponeStep = 14 * 24 * time.Hour

func postponeRaise(q *request) error {
	if _, err := execute(q, adminapi.OpUpgradePostpone, adminapi.Postpone{For: postponeStep}); err != nil {
		return q.again(showNodes, err)
	}
	return q.done(Root+"nodes", "nodes.postponed")
}
