package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/internal/format/plural"
)

// HAState is a node's high availability state, named as in Cisco IM and Presence.
type HAState string

// The high availability states of a node. A manual failover leads to HAIdle, which lasts until an administrator acts.
// Every other state can end automatically.
const (
	HANormal         HAState = "Normal"                                         // the node serves its own users
	HAInitializing   HAState = "Initializing"                                   // the node has never started, or its services are starting
	HAIdle           HAState = "Idle"                                           // the node was failed over manually and waits for a manual fallback
	HABackupMode     HAState = "Running in Backup Mode"                         // the node also serves another node's users
	HATakingOver     HAState = "Taking Over"                                    // the node is about to serve another node's users
	HAFailingOver    HAState = "Failing Over"                                   // the node's users are about to move to their backup nodes
	HAFailedOver     HAState = "Failed Over"                                    // the node is healthy, but its users are still on their backup nodes
	HAFailedServices HAState = "Failed Over with Critical Services Not Running" // the node is unhealthy or down, and its users are on their backup nodes
	HAFallingBack    HAState = "Falling Back"                                   // this backup node is returning users to their home node
	HATakingBack     HAState = "Taking Back"                                    // the node's users are moving back to it from their backup nodes
	HADown           HAState = "Down"                                           // the node is down, and no backup node serves its users
	HAUnknown        HAState = "Unknown"                                        // the reporting node cannot determine the state; NodeAvailability.Text says why
)

// HANode combines a node's replicated state with its observed health.
type HANode struct {
	cluster.Node
	HA             bool          // whether the node's redundancy group has high availability enabled
	Users          int           // number of users homed on the node
	BackupNodes    []uint32      // IDs of the backup nodes for this node's users
	Settled        time.Time     // end of the node's last failover; zero if no longer recorded
	SettledBy      string        // who ended the node's last failover
	Silent         time.Duration // time since the node's last heartbeat; 0 for the local node
	ServiceFailure string        // describes the critical service that is down, and why; empty if all are running or their state is unknown
	Outage         string        // why the node is still marked as down although its process is running; "" if unknown
	UnhealthySince time.Time     // when ServiceFailure was first observed
	HealthySince   time.Time     // since when all critical services have been seen running; zero if one is down or their state is unknown
	Draining       bool          // whether the node is draining and accepts no new clients
	Behind         bool          // whether the node is behind in replication; ServiceFailure omits that during a CPU shortage
}

// HAFacts is one node's view of the cluster's health. It is the input of Availability and PlanHA.
type HAFacts struct {
	Now           time.Time
	Observer      uint32        // the node that gathered these facts
	StaleReason   string        // why the observing node's replicated state may be stale; "" while it has contact with the leader
	SilentAfter   time.Duration // time without a heartbeat after which a node is declared down
	ServiceDelay  time.Duration // how long a critical service may be down before failover (ha.critical_service_delay)
	AutoFallback  bool          // whether users fall back automatically (ha.auto_fallback)
	FallbackDelay time.Duration // how long a node must be healthy before automatic fallback (ha.fallback_delay)
	FallbackRate  int           // users moved back per second during a fallback (ha.fallback_rate)
	CrossGroup    bool          // whether users can fail over to other redundancy groups (ha.cross_group_failover)
	PrimarySite   string        // site that should keep quorum if the other site fails (cluster.primary_site)
	Nodes         []HANode      // all cluster members, sorted by ID
	Groups        []cluster.Group
	Logs          []Quorum             // reachable and unreachable voters of each Raft log; may be empty if unknown
	LastStep      map[uint32]time.Time // node ID → time of the node's last fallback step; used only by PlanHA
	LastBusy      time.Time            // when Topology.Busy was last true
}

// NodeAvailability is a node's high availability state with an explanation for administrators.
type NodeAvailability struct {
	Node    string    `json:"node"`
	Group   string    `json:"group"`
	Site    string    `json:"site,omitempty"`
	Witness bool      `json:"witness,omitempty"`
	State   HAState   `json:"state"`
	Reason  string    `json:"reason"`         // reason for the state, worded as in Cisco IM and Presence
	Since   time.Time `json:"since"`          // when State began
	By      string    `json:"by,omitempty"`   // who caused the state
	Text    string    `json:"text,omitempty"` // description of the current situation
	Next    string    `json:"next,omitempty"` // describes the next automatic step, or the action that the administrator should take
	Users   int       `json:"users"`          // number of users homed on the node
	Home    int       `json:"home_percent"`   // percentage of Users that the node serves itself

	Returning bool `json:"-"` // automatic fallback is scheduled

	id       uint32
	servedBy []uint32 // IDs of the nodes that serve, or are about to serve, this node's users
}

// GroupAvailability is the state of a redundancy group, which is the worst state of its nodes.
type GroupAvailability struct {
	Group     string  `json:"group"`
	HA        bool    `json:"ha"`
	State     HAState `json:"state"`
	Reason    string  `json:"reason"`
	Protected bool    `json:"protected"`      // whether all users would still be served, with a quorum, after one more node failure
	Text      string  `json:"text,omitempty"` // explanation if Protected is false
}

// Availability computes the high availability state of every node and redundancy group. It is a pure function.
func Availability(f HAFacts) ([]NodeAvailability, []GroupAvailability) {
	v := viewOf(f)
	out := make([]NodeAvailability, len(f.Nodes))
	for i := range f.Nodes {
		out[i] = v.ownState(&f.Nodes[i])
	}
	for i := range out {
		v.setBackupState(&out[i], out)
	}
	groups := make([]GroupAvailability, 0, len(f.Groups))
	for _, g := range f.Groups {
		groups = append(groups, v.group(g, out))
	}
	return out, groups
}

type haView struct {
	HAFacts
	byID map[uint32]*HANode
}

func viewOf(f HAFacts) haView {
	v := haView{HAFacts: f, byID: map[uint32]*HANode{}}
	for i := range f.Nodes {
		v.byID[f.Nodes[i].ID] = &f.Nodes[i]
	}
	return v
}

// ownState returns a node's high availability state, considering only the users whose home node it is. setBackupState
// later accounts for the users that it serves as a backup node.
func (v haView) ownState(n *HANode) NodeAvailability {
	a := NodeAvailability{Node: n.Name, Group: n.Group, Site: n.Site, Witness: n.Witness, Users: n.Users, Home: 100, id: n.ID}
	set := func(s HAState, reason string, since time.Time, by, text, next string) NodeAvailability {
		a.State, a.Reason, a.Since, a.By, a.Text, a.Next = s, reason, since, by, text, next
		return a
	}
	switch {
	case v.StaleReason != "" && n.ID == v.Observer && n.Up:
		since := n.Since
		if len(v.Logs) > 0 {
			since = v.Now.Add(-v.Logs[0].SinceLeaderContact)
		}
		return set(HAUnknown, "Unknown", since, "", v.StaleReason+": it rejects changes and messages, and its users may have failed over",
			"it recovers automatically when quorum returns; see muster alarm list")
	case v.StaleReason != "" && n.ID != v.Observer && n.Silent > v.SilentAfter:
		return set(HAUnknown, "Unknown", v.Now.Add(-n.Silent), "",
			fmt.Sprintf("%s, and there has been no heartbeat from %s for %s", v.StaleReason, n.Name, formatDuration(n.Silent)), "the state is updated when contact with the leader returns; see muster status")
	case n.Incarnation == 0:
		return set(HAInitializing, "Initialization", n.Joined, "", "it has joined the cluster but has never started", textHaStartNode.Text(n.Name))
	case n.Witness && !n.Up:
		if n.Outage != "" {
			return set(HADown, cluster.PeerDown.String(), n.Since, "", textHaWitnessWithdrawn.Text(), textHaWithdrawnNext.Text(n.Outage))
		}
		return set(HADown, cluster.PeerDown.String(), n.Since, "", "the witness is down and its votes are missing", textHaStartNode.Text(n.Name))
	case n.Witness:
		return set(HANormal, "Normal", n.Since, "", "witness: it votes and serves no users", "")
	case !n.Up:
		return v.downState(n, a)
	case n.Failover != nil:
		return v.failedOverState(n, a)
	case n.Silent > v.SilentAfter/2 && n.ID != v.Observer:
		a.servedBy = v.availableBackups(n)
		return set(HAFailingOver, cluster.PeerDown.String(), v.Now.Add(-n.Silent), "", "no heartbeat for "+formatDuration(n.Silent),
			fmt.Sprintf("it is declared down %s after its last heartbeat%s", formatDuration(v.SilentAfter), v.prefixedNames(", then its users fail over to ", a.servedBy)))
	case n.ServiceFailure != "":
		return v.unhealthyState(n, a)
	}
	since := n.Since
	if n.Settled.After(since) {
		since = n.Settled
		a.By = n.SettledBy
	}
	if n.Behind {
		return set(HANormal, "Normal", since, a.By, textHaBehind.Text(), textHaBehindNext.Text())
	}
	if n.Draining { // draining moves only client connections; the node remains its users' home node, so its state stays Normal
		return set(HANormal, "Normal", since, a.By, textHaDraining.Text(), textHaDrainingNext.Text(n.Name))
	}
	return set(HANormal, "Normal", since, a.By, "", "")
}

// downState returns the state of a node that is declared down.
func (v haView) downState(n *HANode, a NodeAvailability) NodeAvailability {
	a.State, a.Reason, a.Since, a.Next, a.Home = HADown, cluster.PeerDown.String(), n.Since, textHaStartNode.Text(n.Name), 0
	if f := n.Failover; f != nil {
		a.Reason, a.By = f.Cause.String(), f.By
	}
	for _, id := range n.BackupNodes {
		if b := v.byID[id]; b != nil && b.Up {
			a.servedBy = append(a.servedBy, id)
		}
	}
	switch {
	case !n.HA:
		a.Text = textHaNoService.Text(textHaGroupOff.Text(n.Group))
	case len(n.BackupNodes) == 0:
		a.Text = textHaNoService.Text(textHaOnlyNode.Text())
	case len(a.servedBy) == 0 && len(v.substitutes()) > 0:
		a.servedBy = v.substitutes()
		a.State, a.Text = HAFailedServices, "it is down, and so is its backup "+v.names(n.BackupNodes)+"; "+v.servedByText(a.servedBy)
	case len(a.servedBy) == 0:
		a.Text = textHaNoService.Text(textHaBackupDown.Text(v.names(n.BackupNodes)))
		a.Next = textHaStartNode.Text(n.Name + " or " + v.names(n.BackupNodes))
	default:
		a.State, a.Text = HAFailedServices, textHaDown.Text(v.servedByText(a.servedBy))
	}
	if n.Outage != "" {
		if a.Next = textHaWithdrawnNext.Text(n.Outage); a.State == HAFailedServices {
			a.Text = textHaWithdrawn.Text(v.servedByText(a.servedBy))
		}
	}
	return a
}

// substitutes returns the nodes that serve users whose home node and backup are both down.
func (v haView) substitutes() []uint32 {
	if !v.CrossGroup {
		return nil
	}
	nodes := make([]cluster.Node, len(v.Nodes))
	for i, n := range v.Nodes {
		nodes[i] = n.Node
	}
	return cluster.PlacementOf(nodes).Nodes()
}

// servers returns the running nodes that can serve the users of n, including n itself. Another node does not count while
// it is behind.
func (v haView) servers(n *HANode) (out []uint32) {
	for _, b := range v.Nodes {
		backs := slices.Contains(n.BackupNodes, b.ID) || v.CrossGroup && len(n.BackupNodes) > 0 && !b.Witness
		if b.Up && (b.ID == n.ID || backs && !b.Behind) {
			out = append(out, b.ID)
		}
	}
	return out
}

// failedOverState returns the state of a node that is up while its users are failed over or falling back.
func (v haView) failedOverState(n *HANode, a NodeAvailability) NodeAvailability {
	f := n.Failover
	a.Reason, a.Since, a.By, a.Home = f.Cause.String(), f.Since, f.By, 100*(cluster.Slots-f.Away)/cluster.Slots
	for _, id := range n.BackupNodes {
		if b := v.byID[id]; b != nil && b.Up && !slices.Contains(f.Back, id) {
			a.servedBy = append(a.servedBy, id)
		}
	}
	a.Text = v.servedByText(a.servedBy)
	switch {
	case f.Fallback != cluster.NoCause:
		a.State, a.Reason, a.Since, a.By = HATakingBack, f.Fallback.String(), f.FallbackSince, f.FallbackBy
		a.Text = textHaFallingBack.Text(a.Home, plural.Count(n.Users, "user is", "users are"))
		a.Next = v.fallbackOutlook(n)
	case n.ServiceFailure != "":
		a.State = HAFailedServices
		a.Text += "; " + n.ServiceFailure
		a.Next = "muster services list on " + n.Name + " shows its services; its users fall back once those are running"
		if f.Cause == cluster.OnRequest {
			a.Next = "muster services list on " + n.Name + ", then muster ha fallback " + n.Name
		}
	case f.Cause == cluster.OnRequest:
		a.State, a.Next = HAIdle, textHaManualFallback.Text(n.Name)
	case !v.AutoFallback:
		a.State, a.Next = HAFailedOver, textHaManualFallback.Text(n.Name)+" (ha.auto_fallback is off)"
	case n.Behind:
		a.State, a.Next = HAFailedOver, textHaFallbackBehind.Text()
	case n.HealthySince.IsZero():
		a.State, a.Next = HAFailedOver, textHaFallbackDelay.Text(formatDuration(v.FallbackDelay))
	default:
		a.State, a.Next = HAFailedOver, textHaFallbackIn.Text(formatDuration(v.fallbackTime(n).Sub(v.Now)))
		a.Returning = true
	}
	return a
}

// busyMemory keeps the estimate of a fallback steady while the nodes alternate between busy and calm.
const busyMemory = 30 * time.Second

// fallbackOutlook says when a fallback in progress will end, or why it is paused.
func (v haView) fallbackOutlook(n *HANode) string {
	remaining := func(usersPerSecond int) string {
		users := float64(n.Users) * float64(n.Failover.Away) / cluster.Slots
		return formatDuration(time.Duration(users / float64(max(usersPerSecond, 1)) * float64(time.Second)))
	}

	switch {
	case n.ServiceFailure != "":
		return "fallback is paused while a critical service is down: " + n.ServiceFailure
	case n.Behind:
		return textHaFallbackBehind.Text()
	case v.Now.Sub(v.LastBusy) < busyMemory && v.FallbackRate > busyFallbackRate:
		return textHaFallbackSlowed.Text(remaining(busyFallbackRate))
	}
	return "fallback completes in about " + remaining(v.FallbackRate)
}

// fallbackTime returns when automatic fallback to a healthy node may start.
func (v haView) fallbackTime(n *HANode) time.Time {
	at := n.Since
	if n.HealthySince.After(at) {
		at = n.HealthySince
	}
	return at.Add(v.FallbackDelay)
}

// unhealthyState returns the state of a node that has a critical service down but has not failed over.
func (v haView) unhealthyState(n *HANode, a NodeAvailability) NodeAvailability {
	a.State, a.Reason, a.Since, a.Text = HAInitializing, cluster.ServiceDown.String(), n.UnhealthySince, n.ServiceFailure
	candidates := v.availableBackups(n)
	switch {
	case v.Now.Sub(n.Since) < v.ServiceDelay:
		a.Reason, a.Next = "Initialization", textHaStarting.Text()
	case !n.HA:
		a.Next = "no failover, because high availability is off; run muster services list on " + n.Name
	case len(candidates) == 0:
		a.Next = "no failover, because no backup node is available; run muster services list on " + n.Name
	default:
		a.State, a.servedBy = HAFailingOver, candidates
		a.Next = "its users fail over to " + v.names(candidates) + " in " + formatDuration(n.UnhealthySince.Add(v.ServiceDelay).Sub(v.Now))
	}
	return a
}

// availableBackups returns the backups of a node that could take its users now.
func (v haView) availableBackups(n *HANode) (out []uint32) {
	for _, id := range n.BackupNodes {
		if b := v.byID[id]; b != nil && b.Up && b.Failover == nil && b.ServiceFailure == "" && !b.Behind {
			out = append(out, id)
		}
	}
	return out
}

// setBackupState changes a Normal node's state if the node serves, or is about to serve, other nodes' users.
func (v haView) setBackupState(a *NodeAvailability, all []NodeAvailability) {
	if a.State != HANormal {
		return
	}
	var whose []string
	for i := range all {
		o := &all[i]
		if !slices.Contains(o.servedBy, a.id) {
			continue
		}
		state := HABackupMode
		switch o.State {
		case HAFailingOver:
			state = HATakingOver
		case HATakingBack:
			state = HAFallingBack
		}
		if len(whose) == 0 || a.State == HATakingOver && state != HATakingOver { // if the node backs up several nodes, prefer showing a failover that has happened over one that is about to
			a.State, a.Reason, a.Since, a.By, a.Next = state, o.Reason, o.Since, o.By, o.Next
		}
		whose = append(whose, o.Node)
	}
	if len(whose) > 0 {
		a.Text = textHaBackupOf.Text(strings.Join(whose, ", "))
		if v.byID[a.id].Behind {
			a.Text += "; " + textHaBehind.Text()
		}
	}
}

// statesWorstFirst lists the states of a group's nodes from the worst to the best.
var statesWorstFirst = []HAState{HADown, HAUnknown, HAFailedServices, HAFailingOver, HAInitializing, HAFailedOver, HAIdle, HATakingBack,
	HATakingOver, HAFallingBack, HABackupMode, HANormal}

func (v haView) group(g cluster.Group, all []NodeAvailability) GroupAvailability {
	out := GroupAvailability{Group: g.Name, HA: g.HA, State: HANormal, Reason: "Normal", Protected: true}
	rank := len(statesWorstFirst)
	for _, a := range all {
		if !slices.Contains(g.Nodes, a.id) {
			continue
		}
		if r := slices.Index(statesWorstFirst, a.State); r < rank {
			rank, out.State, out.Reason = r, a.State, a.Reason
		}
	}
	if !g.HA {
		out.Protected, out.Text = false, textHaOff.Text()
		return out
	}
	var exposed []uint32
	for _, id := range g.Nodes {
		n := v.byID[id]
		if n == nil {
			continue
		}
		if len(v.servers(n)) < 2 {
			exposed = append(exposed, id)
		}
	}
	if len(exposed) > 0 {
		out.Protected, out.Text = false, textHaExposed.Text(v.names(exposed))
	}
	if cost := QuorumRisk(v.Logs); cost != "" && out.Protected { // backup nodes alone do not protect users: without a Raft quorum, no node can accept messages
		out.Protected, out.Text = false, cost
	}
	if v.StaleReason != "" && out.Protected {
		out.Protected, out.Text = false, "redundancy is unknown: "+v.StaleReason
	}
	return out
}

func (v haView) names(ids []uint32) string {
	var out []string
	for _, id := range ids {
		if n := v.byID[id]; n != nil {
			out = append(out, n.Name)
		}
	}
	if len(out) == 0 {
		return "nobody"
	}
	return strings.Join(out, ", ")
}

// servedByText returns the status text that names the nodes serving a failed-over node's users.
func (v haView) servedByText(ids []uint32) string {
	if len(ids) > 1 {
		return textHaServedBySeveral.Text(v.names(ids))
	}
	return textHaServedByOne.Text(v.names(ids))
}

// prefixedNames returns text followed by the node names, or "" if ids is empty.
func (v haView) prefixedNames(text string, ids []uint32) string {
	if len(ids) == 0 {
		return ""
	}
	return text + v.names(ids)
}

// formatDuration formats d, rounded to seconds. A negative duration is shown as 0.
func formatDuration(d time.Duration) string {
	s := int64(max(d, 0).Round(time.Second) / time.Second)
	if s < 120 {
		return fmt.Sprintf("%d s", s)
	}
	return fmt.Sprintf("%d min %d s", s/60, s%60)
}
