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
	"muster/monitor"
	"muster/monitor/health"
)

// TestSettingNames covers the settings with two names. The texts that spell a name out are checked in internal/tidy.
func TestSettingNames(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		s := &shell{t: t, data: r.config.Data}
		nodetest.Step(t, "both are accepted", func() { r.bothNamesAreAccepted(s) })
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

func (r *accessRig) bothNamesAreAccepted(s *shell) {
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
				_, field, _ := strings.Cut(page, `id="s-`+config.StoredName(name)+`"`)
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
		for _, name := range []string{"ldap.bind_dn", "directory.bind_dn", "cucm.user", "callmanager.user"} {
			through.set(name)
			r.wantSetting(config.StoredName(name), value)
			if got := through.get(name); !strings.Contains(got, value) {
				r.t.Errorf("%s via %s: %.300q", name, via, got)
			}

			through.reset(name)
			r.wantSetting(config.StoredName(name), "")
		}
	}

	for _, name := range []string{"ldap.bind_dn", "directory.bind_dn"} {
		_, page := r.console("audit?search="+name, nil)
		contains(r.t, page, "directory.bind_dn = "+value)
	}
}

func (r *accessRig) namesInErrors(s *shell) {
	s.fails(fault.NotAcceptable, "ldap.authorities", "settings", "set", "directory.authorities", "no certificate")
	s.fails(fault.BadRequest, "settings ldap.timeout: must be", "config", "apply", r.file("cluster.yaml", "settings: {ldap.timeout: 1y}"))
	contains(r.t, r.settingREST("settings.get", object{"name": "ldap.nope"}), "there is no setting ldap.nope")

	plan, _, _ := s.run("config", "diff", "--json", r.file("cluster.yaml", "settings: {cucm.domain: nope.test}"))
	contains(r.t, plan, `"name": "callmanager.domain"`, "cucm.domain: nope.test is not an IM domain")
}

func (r *accessRig) namesInChecks(s *shell) {
	expired, err := certs.NewCA("expired", time.Now().AddDate(-40, 0, 0))
	r.check(err)
	r.set("ldap.authorities", string(expired.PEM()))
	r.set("cucm.domain", "nope.test")

	out, _, _ := s.run("check", "--json")
	var report health.Report
	r.check(json.Unmarshal([]byte(out), &report))

	for _, stored := range []string{"directory.authorities", "callmanager.domain"} {
		i := slices.IndexFunc(report.Results, func(result health.Result) bool { return result.Subject == stored })
		if i < 0 {
			r.t.Errorf("no result has the subject %s: %s", stored, out)
			continue
		}
		contains(r.t, report.Results[i].Title, config.PreferredName(stored))
	}
}

func (r *accessRig) namesInAlarms() {
	ca, err := certs.NewCA("test", time.Now())
	r.check(err)
	_, key, err := ca.Issue(time.Now(), "x.test")
	r.check(err)

	// Only earlier releases stored such values.
	ctx := operation.As(r.t.Context(), operation.Caller{Name: "local:0"})
	for stored, value := range map[string]string{
		"directory.authorities":   string(ca.PEM()) + string(key),
		"callmanager.certificate": string(ca.PEM()[:200]),
	} {
		r.check(r.node.Router().Propose(ctx, config.SetEntry(stored, value, 0)))
		r.await("the alarm for "+stored, func() bool {
			return slices.ContainsFunc(r.node.Alarms().Active(), func(a monitor.Alarm) bool {
				return a.Name == "ca-setting/"+stored && strings.Contains(a.Reason, config.PreferredName(stored))
			})
		})
	}
}
