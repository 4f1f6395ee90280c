package node_test

import (
	"context"
	nethttp "net/http"
	"net/url"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/node/operate/operatetest"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/edges/http/console"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

// TestAtomicSave: a colleague's change of one field, even just before the commit, rejects the whole form.
func TestAtomicSave(t *testing.T) {
	for _, conflict := range []bool{false, true} {
		w := operatetest.New(t)
		x := w.Executor()
		var outcomes []error
		x.Record = func(_ context.Context, _, _ string, outcome error) error {
			outcomes = append(outcomes, outcome)
			return nil
		}
		admin := operation.As(t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
		err := x.Atomically(admin, func(ctx context.Context) error {
			operate.Stage(ctx, []*log.Entry{cluster.SecretEntry("ldap.bind", []byte("sealed"))})
			for _, name := range []string{"ldap.base", "ldap.bind_dn"} {
				unset := http.WithCondition(ctx, config.SettingTable.Absent(config.SettingKey(name, 0)))
				if _, err := adminapi.OpSettingsSet.Do(unset, x, adminapi.SetSetting{Name: name, Body: adminapi.SettingChange{Value: "dc=mine"}}); err != nil {
					return err
				}
			}
			if conflict {
				w.Rig.Must(config.SetEntry("ldap.bind_dn", "dc=theirs", 0))
			}
			return nil
		})
		base, _, _ := config.Effective(w.Rig.M, "ldap.base", 0)
		_, secret := cluster.Secret(w.Rig.M, "ldap.bind")
		if fault.Is(err, fault.Stale) != conflict || (base == "") != conflict || secret == conflict {
			t.Errorf("conflict %v: error %v, base %q, secret stored %v", conflict, err, base, secret)
		}
		if len(outcomes) != 2 || (outcomes[0] != nil) != conflict {
			t.Errorf("conflict %v: audited as %v", conflict, outcomes)
		}
	}
}

func TestFormsRejectInvalidValues(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	for _, tt := range []struct {
		path string
		form url.Values
		want string
	}{
		{"integrations/cucm", url.Values{"cucm.interval": {"45"}}, "from 5s to 24h; write a number with the unit"},
	} {
		r := d.ask(console.Root+tt.path, session, tt.form)
		if r.StatusCode != nethttp.StatusUnprocessableEntity || !strings.Contains(text(t, r), tt.want) {
			t.Errorf("%v: status %d, and no %q", tt.form, r.StatusCode, tt.want)
		}
	}
}

func TestSettingsKeepTheSearch(t *testing.T) {
	d := newDesk(t)
	r := d.ask(console.Root+"settings", d.logIn("administrator"), url.Values{"archive.max_age": {"90D"}, "search": {"retention"}, "confirm": {"1"}})
	if to := r.Header.Get("Location"); to != console.Root+"settings?search=retention" {
		t.Errorf("status %d, to %s", r.StatusCode, to)
	}
}

func TestSessionsShowTheirOwnClient(t *testing.T) {
	d := newDesk(t)
	d.world.Logins = adminapi.Logins{
		Open:   []adminapi.Open{{Resource: "desk", Node: "node1", Address: "192.0.2.1"}, {Resource: "web", Client: "Web chat", Node: "node1"}},
		Logins: []adminapi.Visit{{Client: "Web chat", Node: "node1", Address: "192.0.2.1"}},
	}
	page := text(t, d.ask(console.Root+"users/alice@"+operatetest.Domain, d.logIn("administrator"), nil))
	if !strings.Contains(page, `Web chat<small class="mono">web<`) || strings.Contains(page, `<small class="mono">desk<`) {
		t.Error("the client's name is not on its own session only")
	}
}

func TestFormsWarnOfUnknownDomains(t *testing.T) {
	d := newDesk(t)
	session := d.logIn("administrator")
	if r := d.ask(console.Root+"settings", session, url.Values{"cucm.domain": {"nope.test"}, "confirm": {"1"}}); r.StatusCode != nethttp.StatusSeeOther {
		t.Fatalf("status %d", r.StatusCode)
	}
	for _, path := range []string{"integrations/cucm", "settings?search=cucm.domain"} {
		if !strings.Contains(text(t, d.ask(console.Root+path, session, nil)), "nope.test is not an IM domain") {
			t.Errorf("%s has no warning", path)
		}
	}
}
