package console

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/monitor"
)

const (
	checkTime    = 10 * time.Second // for all integration checks, which run concurrently
	checkedItems = 10               // of a list setting, such as federation partners
)

// integrationFindings checks every configured integration: its alarms, and a connection test if the reader may run it.
func (q *request) integrationFindings(active []monitor.Alarm) []finding {
	ctx, cancel := context.WithTimeout(outside.AsRoutine(q.Context()), checkTime)
	defer cancel()
	var checks []func() finding
	for _, in := range integrations {
		if !q.configured(in) {
			continue
		}
		title := q.texts.say("integration." + in.name)
		base := finding{Group: "integrations", Level: well, URL: Root + in.path(), Link: title, Fix: q.texts.say("check.integrationfix")}
		if len(in.alarms) > 0 && in.status != systemStatus { // systemFindings covers the shared alarms
			checks = append(checks, func() finding { return q.alarmFinding(base, in.alarmsOf(active)) })
		}
		if in.name == "turn" {
			checks = append(checks, func() finding { return q.turnFinding(base) })
		}
		if !q.mayRun(in.check) {
			continue
		}
		items := []string{""}
		if in.checkEach != "" {
			value, _, _ := config.Effective(q.c.o.State, in.checkEach, 0)
			items = slices.DeleteFunc(strings.Fields(value), func(item string) bool { return strings.Contains(item, "*") })
		}
		for _, item := range items[:min(len(items), checkedItems)] {
			checks = append(checks, func() finding { return q.testFinding(ctx, base, in, item) })
		}
		if more := len(items) - checkedItems; more > 0 {
			untested := base
			untested.Title = q.texts.say("check.integrationmore", title, more)
			checks = append(checks, func() finding { return untested })
		}
	}
	all := make([]finding, len(checks))
	var running sync.WaitGroup
	for i, check := range checks {
		running.Go(func() { all[i] = check() })
	}
	systems := q.systemFindings(ctx)
	running.Wait()
	return append(all, systems...)
}

func (q *request) alarmFinding(f finding, alarms []monitor.Alarm) finding {
	if len(alarms) == 0 {
		f.Title = q.texts.say("check.integrationquiet", f.Link)
		return f
	}
	var reasons []string
	f.Level = warning
	for _, a := range alarms {
		reasons = append(reasons, q.texts.explain(a.Reason))
		if a.Severity == monitor.Critical {
			f.Level = serious
		}
	}
	f.Title, f.Problem = q.texts.say("check.integrationalarm", f.Link), capital(strings.Join(reasons, "; "))
	return f
}

// turnFinding checks the configuration only: clients connect to TURN servers, the cluster never does.
func (q *request) turnFinding(f finding) finding {
	servers, _, _ := config.Effective(q.c.o.State, "calls.servers", 0)
	f.Title = q.texts.say("check.turncomplete")
	if strings.Contains(" "+servers, " turn") && !q.hasSecretWithPrefix(secrets["secret.turn"].stored) {
		f.Level, f.Title, f.Problem, f.Fix = warning, q.texts.say("check.turnsecret"), q.texts.say("check.turnproblem"), q.texts.say("check.turnfix")
	}
	return f
}

func (q *request) testFinding(ctx context.Context, f finding, in integration, item string) finding {
	name, input := f.Link, map[string]string{}
	if item != "" {
		name, input[in.testInput] = name+" ("+item+")", item
	}
	var out map[string]json.RawMessage
	err := q.c.o.Executor.Call(ctx, in.check, input, &out)
	if err == nil && string(out["failed"]) != "true" {
		f.Title = q.texts.say("check.integrationworks", name)
		return f
	}
	f.Level, f.Title, f.Problem = serious, q.texts.say("check.integrationfails", name), q.texts.say("integrationeffect."+in.name)
	if f.Cause = failedSteps(out); err != nil {
		f.Cause = fault.Public(err)
	}
	f.Cause = q.texts.explain(f.Cause)
	if item != "" || in.name == "components" || in.name == "push" { // one remote party, not the cluster's users as a whole
		f.Level = warning
	}
	return f
}

// failedSteps summarizes the rows of a test's output whose field ok is false.
func failedSteps(out map[string]json.RawMessage) string {
	var all []string
	for _, value := range out { // order: an output has one list
		var rows []struct {
			OK                                    *bool
			Server, Domain, Step, Result, Problem string
		}
		_ = json.Unmarshal(value, &rows) // other fields are no lists
		for _, r := range rows {
			if r.OK != nil && !*r.OK {
				parts := []string{cmp.Or(r.Server, r.Domain), r.Step, cmp.Or(r.Problem, r.Result)}
				all = append(all, strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ": "))
			}
		}
	}
	return strings.Join(all, "; ")
}
