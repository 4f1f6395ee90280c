package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/monitor/health"
)

// checkStatuses are the exit statuses of muster check, as Nagios plugins have them.
var checkStatuses = map[health.Status]int{health.OK: 0, health.Warning: 1, health.Critical: 2, health.Unknown: 3}

// checkTimeout ends the wait for a hung node before the monitoring system ends the command.
const checkTimeout = 25 * time.Second

type checkCmd struct {
	Login     string `placeholder:"JID" xor:"kind" help:"Also log in as this user at every node and send a test message. The password is prompted for, or read from the first line of standard input."`
	Hardening bool   `xor:"kind" help:"Test the hardening of every node instead: disk encryption, ports, TLS, accounts and audit."`
	All       bool   `help:"Also list the checks that passed or were skipped, and the whole installation checklist."`
	JSON      bool   `help:"Print JSON."`
}

// Run checks the cluster.
func (c *checkCmd) Run(a *app) error {
	report, err := c.request(a)
	if err != nil {
		return err
	}
	if !c.JSON {
		c.print(a, report)
	} else if err := printJSON(a.out, report); err != nil {
		return err
	}
	if report.Status == health.OK {
		return nil
	}
	return &outcome{cmp.Or(checkStatuses[report.Status], checkStatuses[health.Unknown]), "the cluster's status is " + string(report.Status)}
}

func (c *checkCmd) request(a *app) (report health.Report, err error) {
	if c.Hardening {
		return requestCheck(a, checkTimeout, http.MethodGet, "/check/hardening", nil)
	}
	if c.Login == "" {
		return requestCheck(a, checkTimeout, http.MethodGet, "/check", nil)
	}
	password, err := a.readSecret("password")
	if err != nil {
		return report, err
	}
	return requestCheck(a, 2*checkTimeout, http.MethodPost, "/check/login/"+url.PathEscape(c.Login), adminapi.LoginPassword{Password: password})
}

func requestCheck(a *app, timeout time.Duration, method, path string, body any) (report health.Report, err error) {
	ctx, cancel := context.WithTimeout(a.ctx, timeout)
	defer cancel()
	if err = a.node.Call(ctx, method, path, body, &report); err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fault.New(fault.Timeout, "system.check", "", "the node did not answer within "+timeout.String()+"; it may be suspended or overloaded")
	}
	return report, err
}

// print starts with one summary line, which monitoring systems show.
func (c *checkCmd) print(a *app, r health.Report) {
	summary := fmt.Sprintf("%d critical, %d unknown, %d warning, %d skipped, %d passed",
		r.Count(health.Critical), r.Count(health.Unknown), r.Count(health.Warning), r.Count(health.Skipped), r.Count(health.OK))
	if n := r.Count(health.Attested); n > 0 {
		summary += fmt.Sprintf(", %d attested but not verified", n)
	}
	if slices.ContainsFunc(r.Checklist, health.Item.Open) {
		summary += "; the installation checklist has open items"
	}
	if r.Status.Bad() {
		summary = r.Results[0].Title + " (" + summary + ")"
	}
	fmt.Fprintf(a.out, "%s: %s\n", strings.ToUpper(string(r.Status)), oneLine(summary))
	for _, one := range r.Results {
		if !one.Status.Bad() && !one.Notice && !c.All {
			continue
		}
		fmt.Fprintf(a.out, "[%s] %s\n", one.Status, oneLine(one.Title))
		if one.Name == health.AlarmResult {
			one.Alarms = nil // the title names it
		}
		for _, detail := range [][2]string{{"Nodes", strings.Join(one.UnnamedNodes(), ", ")}, {"Problem", one.Problem}, {"Cause", one.Cause}, {"Fix", one.Fix}, {"Run", remedyCommand(one.Action, r.Node)}, {"Alarms", strings.Join(one.Alarms, ", ")}} {
			if detail[1] != "" {
				fmt.Fprintf(a.out, "  %s: %s\n", detail[0], oneLine(detail[1]))
			}
		}
	}
	printChecklist(a.out, r.Checklist, c.All)
}

// isCheck reports whether the command line, valid or not, selects muster check.
func isCheck(cmd *kong.Context) bool { return cmd != nil && cmd.Command() == "check" }

// unknown turns a failure of muster check itself into the status UNKNOWN: the usual exit statuses would read as findings.
func (c *checkCmd) unknown(a *app, err error) error {
	if _, finding := errors.AsType[*outcome](err); finding || err == nil {
		return err
	}
	if !c.JSON {
		fmt.Fprintln(a.out, "UNKNOWN:", oneLine(describe(err)))
	}
	return &outcome{checkStatuses[health.Unknown], describe(err)}
}
