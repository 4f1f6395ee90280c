package monitor

import (
	"fmt"
	"muster/monitor/health"
	"slices"
	"strings"
	"time"
)

// LogFacts is this node's replication progress in one log.
type LogFacts struct {
	Name     string  // name of the Raft log: "control" or "message"
	Applied  uint64  // last log index applied on this node
	Wanted   uint64  // log index that this node must reach, as last reported by the leader; 0 before the first contact with a leader
	CaughtUp bool    // whether the initial catch-up is done: this node has applied all that was committed when it first reached a leader
	Behind   bool    // whether the node is catching up now, after startup or after it was declared down
	Rate     float64 // recent apply rate, in entries per second
	Halted   string  // why the state machine has stopped applying entries; normally empty
	Problem  string  // known reason for a lack of progress, such as "no leader"; may be empty
}

// SyncFacts is the progress of the CUCM sync agent.
type SyncFacts struct {
	Configured bool // whether CUCM synchronization is configured
	Done       bool // whether the first CUCM synchronization is complete
	Problem    string
}

// NodeFacts is the release and replication status of one node.
type NodeFacts struct {
	Name     string
	Release  string // software release that the node runs; empty if unknown
	CaughtUp bool
	Why      string // why the node has not caught up, such as "not reached"; may be empty
}

// ClusterFacts is the part of the replicated state that affects this node's services.
type ClusterFacts struct {
	Self             string            // this node's name
	Publisher        bool              // this node holds the publisher role
	Witness          bool              // this node is a witness
	Removed          bool              // this node was removed from the cluster
	PublisherTimeout time.Duration     // how long the publisher waits before it starts services anyway (monitor.publisher_timeout)
	Version          uint32            // the lower of the two logs' cluster versions
	Outdated         []string          // the members whose earlier release keeps the cluster below the serving version
	Nodes            []NodeFacts       // every node, this one included
	Stopped          map[string]string // services that an administrator stopped on this node: service name → that administrator
	OverrideUntil    time.Time         // when an administrator's override of the startup checks (gates) expires
	OverrideBy       string
	Withdrawn        string // why this node is out of service while other nodes are ready; "" if it is not
	WithdrawnSince   time.Time
}

// ServiceFacts is the Runner's state for one service.
type ServiceFacts struct {
	Name    string
	Needs   []Gate
	State   State     // internal state; a service waiting to start is STOPPED here, although it is displayed as STARTING
	Since   time.Time // when State began
	Failure string    // why the service last failed to start or exited; empty after a successful start
	RetryAt time.Time // earliest restart after a failure
	Ended   string    // reason that the service gave for exiting unexpectedly; empty while it is running
}

// Facts is a snapshot of the node's state, from which Plan decides which services to start or stop.
type Facts struct {
	Now      time.Time
	Booted   time.Time // when the Runner started; startup timeouts are measured from this time
	Oldest   uint32    // lowest cluster version at which this release serves
	Newest   uint32
	Logs     []LogFacts // replication progress of each Raft log, the control log first; never empty
	Sync     SyncFacts
	Cluster  ClusterFacts
	Services []ServiceFacts // state of each service, in start order
	Active   []string       // names of the active alarms that earlier calls of Plan raised
}

// ActionKind is the type of an Action.
type ActionKind string

// The kinds of action that Plan can return.
const (
	ActStart ActionKind = "start" // start the service
	ActStop  ActionKind = "stop"  // stop the service; Action.Reason says why
	ActFail  ActionKind = "fail"  // stop a service that exited unexpectedly, and restart it after a delay
	ActHold  ActionKind = "hold"  // neither start nor stop the service; only update its displayed state and reason
	ActRaise ActionKind = "raise" // raise or update the alarm in Action.Alarm
	ActClear ActionKind = "clear" // clear the alarm named Alarm.Name
)

// Action is one decision of Plan, for the Runner to execute.
type Action struct {
	Kind    ActionKind
	Service string
	State   State
	Reason  string
	Alarm   health.Alarm
}

// DelayAlarm is how long services may wait for a start precondition (gate) before an alarm is raised.
const DelayAlarm = 10 * time.Second

// verdict is the result of evaluating one start precondition (gate) of a service.
type verdict struct {
	open   bool
	hard   bool   // whether the unmet precondition also stops a service that is already running
	reason string // why the start precondition is not met
	forced string // why the service may start although the precondition is not met
}

// Plan decides which services to start or stop and which alarms to raise or clear. It is a pure function: equal facts
// give equal actions, in a stable order.
func Plan(f Facts) []Action {
	p := planner{facts: f, wanted: map[string]bool{}, stateOf: map[string]State{}}
	for _, s := range f.Services {
		p.stateOf[s.Name] = s.State
	}
	for _, s := range f.Services {
		p.service(s)
	}
	p.alarms()
	for _, name := range f.Active {
		if !p.wanted[name] {
			p.out = append(p.out, Action{Kind: ActClear, Alarm: health.Alarm{Name: name}})
		}
	}
	return p.out
}

type planner struct {
	facts   Facts
	out     []Action
	wanted  map[string]bool // names of the alarms that this plan raises
	stateOf map[string]State
	waiting []string // names of the services blocked by a start precondition other than a service dependency
	why     string   // why the first waiting service cannot start

	forcedStart bool // whether this plan starts a service despite an unmet precondition
}

func (p *planner) service(s ServiceFacts) {
	run, v := p.mayRun(s)
	if s.Failure != "" {
		p.raise(AlarmFailed.Of(s.Name).AlarmSince(s.Since, s.Failure))
	}
	switch s.State {
	case Stopped:
		p.stopped(s, run, v)
	case Starting:
		if !run && v.hard {
			p.add(ActStop, s, Stopping, v.reason)
		}
	case Started:
		switch {
		case !run && v.hard:
			p.add(ActStop, s, Stopping, v.reason)
		case s.Ended != "":
			p.add(ActFail, s, Stopping, "it stopped unexpectedly: "+s.Ended)
		}
	}
}

func (p *planner) stopped(s ServiceFacts, run bool, v verdict) {
	switch {
	case run && p.facts.Now.Before(s.RetryAt):
		p.add(ActHold, s, Starting, fmt.Sprintf("failed: %s; next attempt in %s", s.Failure, s.RetryAt.Sub(p.facts.Now).Round(time.Second)))
	case run:
		p.forcedStart = p.forcedStart || v.forced != ""
		p.add(ActStart, s, Starting, v.forced)
	case v.reason == ReasonCommanded:
		if !p.facts.Cluster.Removed {
			p.raise(AlarmStopped.Of(s.Name).AlarmSince(s.Since, textServiceStopped.Text(s.Name, p.facts.Cluster.Stopped[s.Name], s.Name, p.facts.Cluster.Self)))
		}
		p.add(ActHold, s, Stopped, ReasonCommanded)
	case v.reason == ReasonWitness:
		p.add(ActHold, s, Stopped, ReasonWitness)
	default:
		p.add(ActHold, s, Starting, v.reason)
	}
}

func (p *planner) add(k ActionKind, s ServiceFacts, state State, reason string) {
	p.out = append(p.out, Action{Kind: k, Service: s.Name, State: state, Reason: reason})
}

func (p *planner) raise(a health.Alarm) {
	p.wanted[a.Name] = true
	p.out = append(p.out, Action{Kind: ActRaise, Alarm: a})
}

// mayRun reports whether the service should run. The returned verdict gives the reason.
func (p *planner) mayRun(s ServiceFacts) (bool, verdict) {
	if _, ok := p.facts.Cluster.Stopped[s.Name]; ok {
		return false, verdict{hard: true, reason: ReasonCommanded}
	}
	if p.facts.Cluster.Witness && slices.Contains(s.Needs, GateServing) {
		return false, verdict{hard: true, reason: ReasonWitness}
	}
	forced := ""
	for _, g := range s.Needs {
		v := p.gate(g)
		if !v.open {
			if _, isService := g.service(); !isService && s.State == Stopped { // list a stopped service as waiting to start, unless it is waiting for another service
				p.waiting = append(p.waiting, s.Name)
				if p.why == "" {
					p.why = v.reason
				}
			}
			return false, v
		}
		if v.forced != "" {
			forced = v.forced
		}
	}
	return true, verdict{open: true, forced: forced}
}

func (p *planner) gate(g Gate) verdict {
	if name, ok := g.service(); ok {
		if p.stateOf[name] == Started {
			return verdict{open: true}
		}
		return verdict{hard: true, reason: textGateService.Text(name)}
	}
	switch g {
	case GateVersion:
		return p.versionGate()
	case GateLog:
		return p.logGate()
	case GateSync:
		return p.syncGate()
	case GateServing:
		if why := p.facts.Cluster.Withdrawn; why != "" && !p.overridden() {
			return verdict{hard: true, reason: why}
		}
		return verdict{open: true} // a witness node never gets here: mayRun has already refused to run the service
	}
	return verdict{reason: "waits for a gate that this release does not know: " + string(g)}
}

// versionGate cannot be overridden: services have no code for other cluster versions.
func (p *planner) versionGate() verdict {
	f := p.facts
	switch {
	case f.Cluster.Version > f.Newest:
		return verdict{hard: true, reason: textVersionUnsupported.Text(f.Cluster.Version, f.Oldest, f.Newest)}
	case f.Cluster.Version >= f.Oldest:
		return verdict{open: true}
	case len(f.Cluster.Outdated) > 0:
		return verdict{hard: true, reason: OutdatedText(f.Cluster.Outdated)}
	}

	if l := p.behind(); !l.CaughtUp { // the version is not known yet
		return verdict{hard: true, reason: catchingUp(l)}
	}
	return verdict{hard: true, reason: textGateRaising.Text(f.Cluster.Version, f.Oldest)}
}

// OutdatedText says why a node does not serve beside members that run a release before the previous one.
func OutdatedText(members []string) string {
	return textVersionOutdated.Text(strings.Join(members, ", "))
}

// versionAlarm is delayed for outdated members, because the nodes of a stopped cluster start one after another.
func (p *planner) versionAlarm() {
	f, v := p.facts, p.versionGate()
	blocked := len(f.Cluster.Outdated) > 0 && f.Now.Sub(f.Booted) >= DelayAlarm
	if !v.open && (blocked || f.Cluster.Version > f.Newest) {
		p.raise(AlarmVersion.AlarmSince(f.Now, v.reason))
	}
}

func (p *planner) logGate() verdict {
	if l, ok := p.halted(); ok {
		return verdict{hard: true, reason: "the " + l.Name + " log cannot be applied: " + l.Halted}
	}
	l := p.behind()
	if l.CaughtUp {
		return verdict{open: true}
	}
	return p.forcible(catchingUp(l))
}

func catchingUp(l LogFacts) string {
	progress := textGateIndex.Text(l.Applied, l.Wanted)
	if l.Wanted == 0 {
		progress = textGateNoLeader.Text()
	}
	reason := textGateLog.Text(l.Name, progress)
	if l.Problem != "" {
		reason += " (" + l.Problem + ")"
	}
	return reason
}

// halted returns the first Raft log whose state machine has stopped at an entry that this release cannot apply. It
// returns false if there is no such log.
func (p *planner) halted() (LogFacts, bool) {
	for _, l := range p.facts.Logs {
		if l.Halted != "" {
			return l, true
		}
	}
	return LogFacts{}, false
}

// behind selects the Raft log whose replication progress is shown to administrators. The first choice is a log in which
// this node has not caught up since startup. The second is a log in which it has fallen behind again. The default is
// the control log.
func (p *planner) behind() LogFacts {
	for _, l := range p.facts.Logs {
		if !l.CaughtUp {
			return l
		}
	}
	return p.facts.Logs[max(slices.IndexFunc(p.facts.Logs, func(l LogFacts) bool { return l.Behind }), 0)]
}

func (p *planner) syncGate() verdict {
	s := p.facts.Sync
	if !p.facts.Cluster.Publisher || !s.Configured || s.Done {
		return verdict{open: true} // only the publisher waits for the first CUCM synchronization
	}
	reason := textGateSync.Text()
	if s.Problem != "" {
		reason += " (" + s.Problem + ")"
	}
	return p.forcible(reason)
}

// forcible decides whether a service may start although a precondition is not met. The reason argument describes that
// precondition. The service may start in two cases:
//   - An administrator has overridden the startup checks.
//   - This node is the publisher, and monitor.publisher_timeout has expired.
func (p *planner) forcible(reason string) verdict {
	switch {
	case p.overridden():
		return verdict{open: true, forced: "gates overridden by " + p.facts.Cluster.OverrideBy}
	case p.facts.Cluster.Publisher && p.timedOut():
		return verdict{open: true, forced: textPublisherTimeout.Text(reason)}
	}
	return verdict{reason: reason}
}

func (p *planner) overridden() bool { return p.facts.Now.Before(p.facts.Cluster.OverrideUntil) }

func (p *planner) timedOut() bool {
	return p.facts.Now.Sub(p.facts.Booted) >= p.facts.Cluster.PublisherTimeout
}

// alarms raises the alarms about unmet or overridden start preconditions and about an incomplete installation.
func (p *planner) alarms() {
	f, slow := p.facts, p.behind()
	if l, ok := p.halted(); ok {
		p.raise(AlarmHalted.AlarmSince(f.Now, textLogHalted.Text(l.Name, l.Halted)))
	}
	p.versionAlarm()
	since := f.Booted
	if f.Cluster.Withdrawn != "" {
		since = f.Cluster.WithdrawnSince
	}
	if len(p.waiting) > 0 && f.Now.Sub(since) >= DelayAlarm {
		a := AlarmWaiting.AlarmSince(since, strings.Join(p.waiting, ", ")+": "+p.why)
		a.IndexNow, a.IndexWanted, a.Estimate = slow.Applied, slow.Wanted, estimate(slow)
		p.raise(a)
	}
	if p.overridden() {
		p.raise(AlarmOverride.AlarmSince(f.Now, textGatesOverridden.Text(f.Cluster.OverrideBy, f.Cluster.OverrideUntil.UTC().Format(time.RFC3339))))
	}
	p.timeoutAlarm()
	if reason := incomplete(f.Cluster.Nodes); reason != "" && f.Now.Sub(f.Booted) >= DelayAlarm {
		a := AlarmIncomplete.AlarmSince(f.Now, reason)
		a.Nodes = lagging(f.Cluster.Nodes)
		p.raise(a)
	}
}

// timeoutAlarm raises AlarmTimeout while the publisher node runs services whose start preconditions are not met. The
// publisher starts them anyway once monitor.publisher_timeout has expired.
func (p *planner) timeoutAlarm() {
	if !p.facts.Cluster.Publisher || p.overridden() || !p.timedOut() {
		return
	}
	gates := []verdict{p.logGate()}
	if p.forcedStart || slices.Contains(p.facts.Active, AlarmTimeout.ID()) { // check the CUCM sync only after a forced start; a sync configured after a normal start must not raise the alarm
		gates = append(gates, p.syncGate())
	}
	for _, v := range gates {
		if v.forced != "" {
			a := AlarmTimeout.AlarmSince(p.facts.Now, v.forced)
			a.IndexNow, a.IndexWanted = p.behind().Applied, p.behind().Wanted
			p.raise(a)
			return
		}
	}
}

// estimate is the time left until the log has caught up at the present rate; 0 if unknown.
func estimate(l LogFacts) time.Duration {
	if l.Wanted <= l.Applied || l.Rate <= 0 {
		return 0
	}
	return time.Duration(float64(l.Wanted-l.Applied) / l.Rate * float64(time.Second)).Round(time.Second)
}

// incomplete returns the reason why an installation or upgrade is not finished, or "" if it is finished. Either the
// nodes run different releases, or a node has not caught up in replication.
func incomplete(nodes []NodeFacts) string {
	release := ""
	var behind []string
	for _, n := range nodes {
		if !n.CaughtUp {
			name := n.Name
			if n.Why != "" {
				name += " (" + n.Why + ")"
			}
			behind = append(behind, name)
		}
		switch {
		case n.Release == "" || n.Release == release:
		case release == "":
			release = n.Release
		default:
			return textInstallationIncompleteReleases.Text(release, n.Release)
		}
	}
	if len(behind) > 0 {
		return textInstallationIncompleteBehind.Text(strings.Join(behind, ", "))
	}
	return ""
}

// lagging returns the names of the nodes that have not caught up.
func lagging(nodes []NodeFacts) (names []string) {
	for _, n := range nodes {
		if !n.CaughtUp {
			names = append(names, n.Name)
		}
	}
	return names
}

// Complete reports whether all nodes run the same release and have caught up. If not, it also returns the reason.
func Complete(nodes []NodeFacts) (bool, string) {
	reason := incomplete(nodes)
	return reason == "", reason
}
