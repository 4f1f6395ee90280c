package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/monitor/health"
)

// TestSettingNames covers the settings that the log stores under another name.
func TestSettingNames(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		s := &shell{t: t, data: r.config.Data}
		nodetest.Step(t, "interfaces", func() { r.namesInInterfaces(s) })
		nodetest.Step(t, "stored names", func() { r.storedNames(s) })
		nodetest.Step(t, "errors", func() { r.namesInErrors(s) })
		nodetest.Step(t, "health checks", func() { r.namesInChecks(s) })
		nodetest.Step(t, "alarms", r.namesInAlarms)
	})
}

// settingREST runs a settings operation through the REST API and returns the response.
func (r *accessRig) settingREST(name string, in object) string {
	o, err := r.x.Lookup(name)
	r.check(err)

	_, answer := r.viaREST(r.actors[0], o, accessCase{in: in})
	return answer
}

func (r *accessRig) namesInInterfaces(s *shell) {
	const value = "a-value"
	interfaces := map[string]struct {
		set, reset func(name string)
		get        func(name string) string
	}{
		"CLI": {
			set:   func(name string) { s.must("settings", "set", name, value) },
			reset: func(name string) { s.must("settings", "reset", name) },
			get:   func(name string) string { return s.must("settings", "get", name) },
		},
		"REST": {
			set:   func(name string) { r.settingREST("settings.set", object{"name": name, "body": object{"value": value}}) },
			reset: func(name string) { r.settingREST("settings.reset", object{"name": name}) },
			get:   func(name string) string { return r.settingREST("settings.get", object{"name": name}) },
		},
		"console": {
			set:   func(name string) { r.console("settings/revert", url.Values{"name": {name}, "value": {value}}) },
			reset: func(name string) { r.console("settings/revert", url.Values{"name": {name}, "reset": {"1"}}) },
			get: func(name string) string {
				_, page := r.console("settings?search="+name, nil)
				_, field, _ := strings.Cut(page, `id="s-`+name+`"`)
				field, _, _ = strings.Cut(field, ">")
				return field
			},
		},
		"configuration file": {
			set: func(name string) {
				s.must("config", "apply", r.file("cluster.yaml", fmt.Sprintf("settings: {%s: %s}", name, value)))
			},
			reset: func(name string) { s.must("config", "apply", r.file("cluster.yaml", "settings: {"+name+`: ""}`)) },
			get:   func(string) string { return s.must("config", "export") },
		},
	}

	for via, through := range interfaces {
		for _, name := range []string{"ldap.bind_dn", "cucm.user"} {
			through.set(name)
			r.wantSetting(name, value)
			if got := through.get(name); !strings.Contains(got, value) {
				r.t.Errorf("%s via %s: %.300q", name, via, got)
			}

			through.reset(name)
			r.wantSetting(name, "")
		}
	}

	_, page := r.console("audit?search=ldap.bind_dn", nil)
	contains(r.t, page, "ldap.bind_dn = "+value)
}

func (r *accessRig) storedNames(s *shell) {
	s.must("config", "apply", r.file("1.9.yaml", "settings: {directory.base: o=x, callmanager.user: axl}"))
	export := s.must("config", "export")
	contains(r.t, export, "ldap.base: o=x", "cucm.user: axl")
	s.fails(fault.BadRequest, "ldap.base", "config", "apply", r.file("both.yaml", "settings: {directory.base: o=y, ldap.base: o=z}"))

	_, page := r.console("settings", nil)
	for _, shown := range []string{export, page, s.must("settings", "--json"), s.must("audit", "list", "--json")} {
		if strings.Contains(shown, "callmanager.user") {
			r.t.Errorf("the stored name is shown: %.300s", shown)
		}
	}

	// These come last, because the audit log has a refused name as it was typed.
	for name, hint := range map[string]string{
		"directory.base":   "did you mean ldap.base?",
		"callmanager.user": "did you mean cucm.user?",
		"ldap.bsae":        "did you mean ldap.base?",
		"nothing.like_it":  "`muster settings` lists them",
	} {
		s.fails(fault.NotFound, "no such setting; "+hint, "settings", "set", name, "o=x")
		s.fails(fault.NotFound, "no such setting; "+hint, "settings", "reset", name)
	}
}

func (r *accessRig) namesInErrors(s *shell) {
	s.fails(fault.NotAcceptable, "ldap.authorities", "settings", "set", "ldap.authorities", "no certificate")
	s.fails(fault.BadRequest, "settings ldap.timeout: must be", "config", "apply", r.file("cluster.yaml", "settings: {ldap.timeout: 1y}"))
	contains(r.t, r.settingREST("settings.get", object{"name": "ldap.nope"}), "there is no setting ldap.nope")

	plan, _, _ := s.run("config", "diff", "--json", r.file("cluster.yaml", "settings: {cucm.domain: nope.test}"))
	contains(r.t, plan, `"name": "cucm.domain"`, "cucm.domain: nope.test is not an IM domain")
}

func (r *accessRig) namesInChecks(s *shell) {
	expired, err := certs.NewCA("expired", time.Now().AddDate(-40, 0, 0))
	r.check(err)
	r.set("ldap.authorities", string(expired.PEM()))
	r.set("cucm.domain", "nope.test")

	out, _, _ := s.run("check", "--json")
	var report health.Report
	r.check(json.Unmarshal([]byte(out), &report))

	for _, name := range []string{"ldap.authorities", "cucm.domain"} {
		i := slices.IndexFunc(report.Results, func(result health.Result) bool { return result.Subject == name })
		if i < 0 {
			r.t.Errorf("no result has the subject %s: %s", name, out)
			continue
		}
		contains(r.t, report.Results[i].Title, name)
	}
}

func (r *accessRig) namesInAlarms() {
	ca, err := certs.NewCA("test", time.Now())
	r.check(err)
	_, key, err := ca.Issue(time.Now(), "x.test")
	r.check(err)

	// Only earlier releases stored such values.
	ctx := operation.As(r.t.Context(), operation.Caller{Name: "local:0"})
	for name, value := range map[string]string{
		"ldap.authorities": string(ca.PEM()) + string(key),
		"cucm.certificate": string(ca.PEM()[:200]),
	} {
		r.check(r.node.Router().Propose(ctx, config.SetEntry(name, value, 0)))
		r.await("the alarm for "+name, func() bool {
			return slices.ContainsFunc(r.node.Alarms().Active(), func(a health.Alarm) bool {
				return a.Name == "ca-setting/"+name && strings.Contains(a.Reason, name)
			})
		})
	}
}
