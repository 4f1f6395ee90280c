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

var ruleConnection = Declare(Rule{Name: "connection", Group: Integrations,
	Passed: "%s: the connection test passed", Failed: "%s: the connection test failed",
	Fix: "Correct the integration's settings or the remote system, and test the connection."})

// Connection declares a health check that runs the connection test of an external system.
type Connection struct {
	Name     string // name of the check; its admin console page is integrations/NAME
	Title    string // display title; may contain a format verb for the name of the server or other object under test
	Effect   string // consequence of a failure
	Severity Status
	Role     operation.Role // role that the caller needs to run the connection test
}

// DeclareConnection registers a connection's texts for translation. Call it in a package-level variable.
func DeclareConnection(c Connection) Connection {
	phrase.New("check."+c.Name+".title", c.Title)
	phrase.New("check."+c.Name+".problem", c.Effect)
	return c
}

// Test wraps the connection test of an external system as a health check. The check calls the test function, passing it
// the last argument. The subject names the object under test, such as one of several servers, and may be empty.
func Test[In any](c Connection, subject string, test func(context.Context, *In) (*operation.TestReport, error), in In) Check {
	name := c.Name
	if subject != "" {
		name += "/" + subject
	}
	return Check{Name: name, Role: c.Role, Run: func(ctx context.Context) ([]Result, error) {
		report, err := test(ctx, &in)
		if err != nil {
			report = &operation.TestReport{Failed: true, Text: fault.Explain(err)}
		}
		rule := ruleConnection
		rule.Name, rule.Severity, rule.Page, rule.Problem = c.Name, c.Severity, "integrations/"+c.Name, c.Effect
		r := rule.Result(!report.Failed, phrase.Compile(c.Title).Text(subject)).Because(report.Failures())
		r.Subject = subject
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
