package operate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/node/checks"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/monitor"
	"muster/monitor/health"
)

// snapshotTimeout limits the wait for the nodes' states.
const snapshotTimeout = 4 * time.Second

var ruleWitness = health.Declare(health.Condition{Name: "witness", Group: health.Integrations, Severity: health.Skipped,
	Title: "This node is a witness, which only votes, so it does not check features and integrations; run muster check on another node"})

var ruleNoAlarm = health.Declare(health.Condition{Name: health.AlarmResult, Group: health.AlarmGroup, Passed: "No alarm is active"})

// Checklist is the feature that owns the installation checklist.
type Checklist interface {
	Checklist(ctx context.Context) []health.Item
	Certificates(ctx context.Context) health.Item
}

// Check runs the health checks of the whole cluster.
func (o *Operator) Check(ctx context.Context) (health.Report, error) {
	return o.checkCluster(ctx, jid.JID{}, "")
}

// checkLogin is Check with a login as the user at every node.
func (o *Operator) checkLogin(ctx context.Context, in *adminapi.CheckLogin) (health.Report, error) {
	user, password := in.User, in.Body.Password
	who, err := jid.Parse(user)
	switch {
	case err != nil || who.Local == "":
		return health.Report{}, fault.New(fault.BadRequest, "system.check-login", user, jid.ExplainUser(user))
	case password == "":
		return health.Report{}, fault.New(fault.BadRequest, "system.check-login", user, "the password is empty")
	}
	return o.checkCluster(ctx, who.Bare(), password)
}

// checkCluster uses only requests that every supported release answers.
func (o *Operator) checkCluster(ctx context.Context, user jid.JID, password string) (health.Report, error) {
	s, err := o.snapshot(ctx)
	if err != nil {
		return health.Report{}, err
	}
	results, list := checks.Redundancy(s), []health.Check{checks.Users(o.p.State, o.p.Directory)}
	facts := HAFacts(o.p.State, o.p.Liveness())
	results = slices.Concat(results, checks.Failovers(facts, s.HA.Nodes), checks.Rating(facts, s.HA.Nodes), checks.Authorities(o.p.State, time.Now()), checks.DomainSettings(o.p.State))
	if o.p.CheckNetwork {
		list = append(list, checks.Network(s.Nodes, s.Status.Domains)...)
		if !user.IsZero() {
			list = append(list, checks.Login(s, user, password))
		}
	}
	var items []health.Item
	var listing sync.WaitGroup
	if slices.ContainsFunc(s.Nodes, func(n adminapi.Node) bool { return n.ID == o.p.Self && n.Witness }) {
		results = append(results, ruleWitness.Result(false))
	} else {
		for _, c := range o.p.Checkers() {
			list = append(list, c.Checks()...)
		}
		if o.p.Checklist != nil {
			listing.Go(func() { items = o.p.Checklist.Checklist(ctx) })
		}
	}
	results = append(results, health.Run(ctx, o.p.Logger, list)...)

	o.p.HearAlarms() // last, to include those raised meanwhile
	silent := o.p.Alarms.Silent()
	alarms := slices.DeleteFunc(o.p.Alarms.Active(), func(a health.Alarm) bool {
		// This alarm lags behind the state, which checks.Failovers has judged.
		failing := func(r health.Result) bool { return r.Status.Bad() && a.Affects(r.Subject) }
		return a.Is(monitor.AlarmFailedOver) && !slices.ContainsFunc(results, failing)
	})
	if len(alarms)+len(silent) == 0 {
		results = append(results, ruleNoAlarm.Result(true))
	}
	report := health.NewReport(o.p.Name, append(checks.Nodes(s, silent), results...), alarms)
	listing.Wait()
	report.Checklist = items
	return report, nil
}

func (o *Operator) snapshot(ctx context.Context) (*adminapi.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	var (
		s    adminapi.Snapshot
		errs [3]error
		all  sync.WaitGroup
	)
	all.Go(func() { s.Status, errs[0] = o.Status(ctx) })
	all.Go(func() { s.HA, errs[1] = o.HA(ctx) })
	all.Go(func() { s.Nodes, errs[2] = o.Nodes(ctx) })
	s.Figures = o.p.Figures(ctx)
	all.Wait()
	return &s, errors.Join(errs[:]...)
}
