package console

import (
	"context"
	"slices"
	"strings"

	"muster/internal/outside"
)

// systemStatus is the operation that reports on every system registered with package outside.
const systemStatus = "integration.status"

// owns reports whether a system of package outside belongs to the integration: "cucm" owns "cucm-emea".
func (in integration) owns(system string) bool {
	return in.system != "" && strings.HasPrefix(system+"-", in.system+"-")
}

// systemFindings has a finding for each outside system, from the results of its real exchanges.
func (q *request) systemFindings(ctx context.Context) (all []finding) {
	var status struct {
		Servers []struct {
			System, Server, Node, Problem string
			State                         outside.State
		}
	}
	if !q.mayRun(systemStatus) || q.c.o.Executor.Call(ctx, systemStatus, map[string]string{}, &status) != nil {
		return nil
	}
	for i, row := range status.Servers {
		if i == 0 || status.Servers[i-1].System != row.System {
			page := "outbound"
			if j := slices.IndexFunc(integrations, func(in integration) bool { return in.owns(row.System) }); j >= 0 {
				page = integrations[j].name
			}
			all = append(all, finding{Group: "integrations", Level: well, Title: q.texts.say("check.systemworks", row.System),
				URL: Root + "integrations/" + page, Link: q.texts.say("integration." + page)})
		}
		f := &all[len(all)-1]
		if f.Level != well || row.State == outside.Healthy || row.State == outside.Idle {
			continue
		}
		f.Level, f.Title, f.Fix = warning, q.texts.say("check.systemfails", row.System), q.texts.say("check.integrationfix")
		f.Problem, f.Cause = q.texts.say("check.systemproblem", row.Server, row.Node), q.texts.explain(row.Problem)
		if row.State == outside.Suspended {
			f.Level, f.Title = serious, q.texts.say("check.systemrejected", row.System)
			f.Problem, f.Fix = q.texts.say("check.systemsuspended"), q.texts.say("check.systemresume")
		}
	}
	return all
}
