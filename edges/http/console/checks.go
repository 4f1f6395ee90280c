package console

import (
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/admin/federationapi"
	"muster/internal/operation"
	"muster/monitor/health"
)

// checksPage is the Troubleshooter or the hardening check.
type checksPage struct {
	Bad                    []finding
	Groups                 []checkGroup
	Hardening              bool
	Skipped, Attested      []string
	Passed, Warned, Failed int
	Records                []federationapi.Record // for the DNS zone
}

// finding is a result that needs attention.
type finding struct {
	health.Result
	Level     level
	URL, Link string
	Alarm     string // its name, if the finding is an alarm
}

// checkGroup lists the titles of a group's passed checks.
type checkGroup struct {
	Name   string
	Passed []string
}

func showChecks(q *request) error {
	report, err := execute(q, adminapi.OpSystemCheck, operation.None{})
	if err != nil {
		return err
	}
	return q.showHealth(report)
}

func showHardening(q *request) error {
	report, err := execute(q, adminapi.OpSystemCheckHardening, operation.None{})
	if err != nil {
		return err
	}
	page := q.resultsOf(report)
	page.Hardening = true
	return q.page("checks", page)
}

func checkLogin(q *request) error {
	in := adminapi.CheckLogin{User: strings.TrimSpace(q.PostFormValue("user")), Body: adminapi.LoginPassword{Password: q.PostFormValue("password")}}
	report, err := execute(q, adminapi.OpSystemCheckLogin, in)
	if err != nil {
		return q.again(showChecks, err)
	}
	return q.showHealth(report)
}

func (q *request) showHealth(r health.Report) error {
	page := q.resultsOf(r)
	dns, _ := query(q, federationapi.OpDNS) // the checks are useful without them
	page.Records = dns.Records
	return q.page("checks", page)
}

func (q *request) resultsOf(r health.Report) checksPage {
	page := checksPage{Passed: r.Count(health.OK), Warned: r.Count(health.Warning), Failed: r.Count(health.Critical) + r.Count(health.Unknown)}
	for _, one := range r.Results {
		switch one.Status {
		case health.Skipped:
			page.Skipped = append(page.Skipped, one.Title)
		case health.Attested:
			page.Attested = append(page.Attested, one.Title)
		case health.OK:
			i := slices.IndexFunc(page.Groups, func(g checkGroup) bool { return g.Name == one.Group })
			if i < 0 {
				i, page.Groups = len(page.Groups), append(page.Groups, checkGroup{Name: one.Group})
			}
			page.Groups[i].Passed = append(page.Groups[i].Passed, one.Title)
		default:
			page.Bad = append(page.Bad, q.findingOf(one))
		}
	}
	return page
}

// findingOf links a result to its page, if the reader may open that.
func (q *request) findingOf(r health.Result) finding {
	f := finding{Result: r, Level: serious}
	if r.Status == health.Warning {
		f.Level = warning
	}
	if r.Name == health.AlarmResult {
		f.Alarm = r.Subject
		f.Alarms = nil // the title names it
	}
	path, _, _ := strings.Cut(r.Page, "?")
	if e := entryOf(path); r.Page != "" && q.mayRun(e.operation) {
		f.URL, f.Link = Root+r.Page, q.texts.say(e.label)
	}
	return f
}
