package integrations

import (
	"context"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/monitor/health"
)

var ruleServers = health.Declare(health.Condition{Name: "outside-system", Group: health.Integrations, Severity: health.Warning, Page: "integrations/outbound",
	Passed: "%s: no server is failing", Title: "%s: the server %s is failing on %s",
	Effect: "Requests are retried, and other servers are used meanwhile.", Remedy: "Correct the integration's settings or the remote system, and test the connection."})

// Checks implements health.Checker. Each outside system has one result, from its real exchanges on all nodes.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "outside-systems", Role: operation.HelpDesk, Run: func(ctx context.Context) (all []health.Result, _ error) {
		status, err := f.status(ctx, &Query{})
		if err != nil {
			return nil, err
		}
		for i, row := range status.Servers {
			r := ruleServers.Result(!row.failing(), row.System, row.Server, row.Node).Because(row.Problem)
			if row.State == outside.Suspended {
				r = alarmRejected.Of(row.System).Result(false).Because(row.Problem)
			}
			if i == 0 || status.Servers[i-1].System != row.System {
				all = append(all, r)
			} else if last := &all[len(all)-1]; !last.Status.Bad() {
				*last = r
			}
		}
		return all, nil
	}}}
}
