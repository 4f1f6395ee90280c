package softphone

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/model/softphone"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
)

var (
	textOn           = phrase.New("softphone.on", "The softphone is on. Emergency calls are refused.")
	textOnRouted     = phrase.New("softphone.on-routed", "The softphone is on. Emergency calls are sent to the trunk.")
	textOff          = phrase.New("softphone.off", "The softphone is off.")
	textTestPassed   = phrase.New("softphone.test-passed", "The softphone is ready.")
	textTestDegraded = phrase.New("softphone.test-degraded", "The softphone can place calls, but a step has failed.")
	textTestFailed   = phrase.New("softphone.test-failed", "The softphone cannot place calls on this node.")
	textUnverified   = phrase.New("softphone.test-unverified", "Outgoing calls are not verified: no call from this node has succeeded through %s. CUCM responds 404 unless its Cluster Fully Qualified Domain Name lists each host name. Call a colleague's line, and test again.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("softphone.status", operation.Reader, "Show whether the softphone is on, and each node's calls and failures.", f.status),
		operation.New("softphone.test", operation.HelpDesk, "Check the softphone's settings and media ports, and send OPTIONS to each trunk. No call is placed.", f.test),
	}
}

// GatewayStatus is the output of softphone.status. It names no users or numbers, which are for compliance officers.
type GatewayStatus struct {
	operation.Sentence
	Nodes []softphone.NodeStatus `json:"nodes"`
}

const (
	rpcStatus rpc.Node[rpc.None, softphone.NodeStatus] = "softphone.status"

	statusTimeout = 3 * time.Second
)

func (f *Feature) serveStatus(rpc.None) softphone.NodeStatus {
	if f.gateway == nil {
		return softphone.NodeStatus{}
	}
	return f.gateway.Status()
}

func (f *Feature) status(ctx context.Context, _ *struct{}) (*GatewayStatus, error) {
	out := &GatewayStatus{Text: textOff.Text(), Nodes: []softphone.NodeStatus{}}
	if !f.SoftphoneEnabled() {
		return out, nil
	}
	out.Text = textOn.Text()
	if f.r.Live().Bool(setRouteEmergency) {
		out.Text = textOnRouted.Text()
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	responses := f.r.CallNodes(ctx, rpcStatus, rpc.None{})
	for _, n := range cluster.Nodes(f.r.State()) {
		one, responded := responses[n.ID]
		if !responded {
			one.Problem = "the node does not respond"
		}
		one.Node = n.Name
		if !n.Witness {
			out.Nodes = append(out.Nodes, one)
		}
	}
	slices.SortFunc(out.Nodes, func(a, b softphone.NodeStatus) int { return cmp.Compare(a.Node, b.Node) })
	return out, nil
}

func (f *Feature) test(ctx context.Context, _ *struct{}) (*operation.TestReport, error) {
	out := &operation.TestReport{}
	live := f.r.Live().With(draft.Settings(ctx))
	me, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	if !live.Bool(setEnabled) {
		out.Text, out.Failed = textOff.Text(), true
		out.Steps = append(out.Steps, operation.Step{Server: me.Name, Step: "settings", Result: "to turn it on, set softphone.enabled to true"})
		return out, nil
	}
	patterns := operation.Step{Server: me.Name, Step: "allowed numbers", OK: true, Result: strings.TrimSpace(live.String(setAllowed) + " " + live.String(setGroupNumbers))}
	if patterns.Result == "" {
		patterns.OK, patterns.Result = false, "every destination is rejected; set softphone.allowed_numbers"
	}
	if !f.callsEnabled() {
		patterns = operation.Step{Server: me.Name, Step: "settings", Result: "all calls are rejected; set calls.enabled to true"}
	}
	out.Text = textTestPassed.Text()
	out.Steps = append([]operation.Step{patterns}, f.testGroups(live, me.Name)...)
	steps, usable := []operation.Step{{Server: me.Name, Step: "SIP listener", Result: "this node has no SIP service; set sip.listen in musterd.yaml"}}, false
	if f.gateway != nil {
		var unverified []string
		steps, unverified, usable = f.gateway.Test(ctx)
		if usable && len(unverified) > 0 {
			out.Warning = textUnverified.Text(strings.Join(unverified, ", "))
		}
	}
	out.Steps = append(out.Steps, steps...)
	switch {
	case !usable || !patterns.OK:
		out.Text, out.Failed = textTestFailed.Text(), true
	case slices.ContainsFunc(out.Steps, func(s operation.Step) bool { return !s.OK }):
		out.Text, out.Failed = textTestDegraded.Text(), true
	}
	return out, nil
}

// testGroups returns a failed step for each name in the settings that is not exactly one group.
func (f *Feature) testGroups(live *config.Live, node string) (steps []operation.Step) {
	names := config.SplitItems(live.String(setGroups))
	entries, _ := parseGroupNumbers(live.String(setGroupNumbers)) // validated when it was set
	for _, e := range entries {
		names = append(names, e.group)
	}
	for _, name := range names {
		if _, err := groups.One(name, groups.Named(f.r.State(), name)); err != nil {
			steps = append(steps, operation.Step{Server: node, Step: "user groups", Result: fault.Public(err)})
		}
	}
	return steps
}
