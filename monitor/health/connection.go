package health

import (
	"context"
	"slices"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textConnected    = phrase.New("check.connection.passed", "%s: the connection test passed")
	textNotConnected = phrase.New("check.connection.failed", "%s: the connection test failed")
	textReconnect    = phrase.New("check.connection.remedy", "Correct the integration's settings or the remote system, and test the connection.")
)

// Test wraps the connection test of an outside system as a check of a condition, whose Title names the system and whose
// Name is that of its console page. The subject names the object under test, such as one of several servers, and may be empty.
func Test[In any](c Condition, role operation.Role, subject string, test func(context.Context, *In) (*operation.TestReport, error), in In) Check {
	c = c.Of(subject)
	return Check{Name: c.ID(), Role: role, Run: func(ctx context.Context) ([]Result, error) {
		report, err := test(ctx, &in)
		if err != nil {
			report = &operation.TestReport{Failed: true, Text: fault.Explain(err)}
		}

		failure := c.Result(false).Because(report.Failures())
		r := Result{Name: c.Name, Subject: subject, Group: Integrations, Status: OK, Title: textConnected.Text(failure.Title)}
		if report.Failed {
			r = failure
			r.Group, r.Title, r.Fix, r.Page = Integrations, textNotConnected.Text(failure.Title), textReconnect.Text(), "integrations/"+c.Name
		}
		if report.Warning == "" {
			return []Result{r}, nil
		}

		unverified := Result{Name: c.Name + "-unverified", Subject: subject, Group: r.Group, Status: OK, Title: report.Warning}
		return []Result{r, unverified.AsNotice()}, nil
	}}
}

// Configured reports whether any of the named settings has a value other than "" or "false" on the given node. It takes
// setting names, so that a feature can check a protocol adapter's settings without importing the adapter's package.
func Configured(state fsm.Reader, node uint32, settings ...string) bool {
	return slices.ContainsFunc(settings, func(name string) bool {
		value, _, _ := config.Effective(state, name, node)
		return value != "" && value != "false"
	})
}
