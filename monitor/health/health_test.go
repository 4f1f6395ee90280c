package health

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/operation"
)

var testRule = Condition{Name: "test", Severity: Warning, Passed: "%s works", Title: "%s fails"}

func TestRun(t *testing.T) {
	passes := func(context.Context) ([]Result, error) { return []Result{testRule.Result(true, "a")}, nil }
	for _, tc := range []struct {
		name  string
		check func(release chan struct{}) Check
		want  Status
	}{
		{"passes", func(chan struct{}) Check { return Check{Run: passes} }, OK},
		{"requires another role", func(chan struct{}) Check { return Check{Role: operation.HelpDesk} }, Skipped},
		{"returns an error", func(chan struct{}) Check {
			return Check{Run: func(context.Context) ([]Result, error) { return nil, errors.New("no") }}
		}, Unknown},
		{"passes what it saw before the timeout", func(chan struct{}) Check {
			return Check{Run: func(ctx context.Context) ([]Result, error) { <-ctx.Done(); return passes(ctx) }}
		}, Unknown},
		{"ignores the timeout", func(release chan struct{}) Check {
			return Check{Run: func(ctx context.Context) ([]Result, error) { <-release; return passes(ctx) }}
		}, Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				release := make(chan struct{})
				defer close(release)
				results := Run(operation.As(t.Context(), operation.Caller{Role: operation.Reader}), slog.Default(), []Check{tc.check(release)})
				if r := NewReport("a", results, nil); r.Results[0].Status != tc.want || r.Status.Bad() != tc.want.Bad() {
					t.Errorf("got %+v, want %s", r, tc.want)
				}
			})
		})
	}
}

func TestReportAccountsForAlarms(t *testing.T) {
	own := Alarm{Name: "test-disk", Severity: Critical, On: []string{"a"}}
	other := Alarm{Name: "test-disk@b", Severity: Critical, On: []string{"b"}}
	stale := other
	stale.LastHeard = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name   string
		result Result
		alarms []Alarm
		want   []string // titles of the critical results
	}{
		{"on two nodes", testRule.Result(true, "x"), []Alarm{own, other}, []string{"The disk is full (alarm test-disk on a, b)"}},
		{"on another node", testRule.Result(true, "x"), []Alarm{other}, []string{"The disk is full (alarm test-disk on b)"}},
		{"on a silent node", testRule.Result(false, "x").Explaining("test-disk"), []Alarm{stale}, []string{"The disk is full (alarm test-disk, last reported by b at 2027-01-01T00:00:00Z)"}},
		{"a passed check explains nothing", testRule.Result(true, "x").Explaining("test-disk"), []Alarm{own}, []string{"The disk is full (alarm test-disk on a)"}},
		{"a failed check takes its severity", testRule.Result(false, "x").Explaining("test-disk"), []Alarm{own}, []string{"x fails"}},
		{"found by a check too", testDisk.Result(false), []Alarm{own}, []string{"The disk is full"}},
		{"explained for another node", testRule.Result(false, "x").Explaining("test-disk@b"), []Alarm{own}, []string{"The disk is full (alarm test-disk on a)"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := NewReport("a", []Result{tc.result}, tc.alarms)
			var got []string
			for _, one := range r.Results {
				if one.Status == Critical && len(one.Alarms) == 1 {
					got = append(got, one.Title)
				}
			}
			if r.Status != Critical || !slices.Equal(got, tc.want) {
				t.Errorf("got %+v", r)
			}
		})
	}
}

func TestPrivateDomainsAreNoTestDomains(t *testing.T) {
	for domain, want := range map[string]bool{"corp.test": true, "example.com": true, "localhost": true, "corp.local": false, "corp.internal": false, "corp": false, "myexample.com": false} {
		if IsTestDomain(domain) != want {
			t.Errorf("%s: want %v", domain, want)
		}
	}
}

func TestConnectionWarningIsShown(t *testing.T) {
	test := func(context.Context, *struct{}) (*operation.TestReport, error) {
		return &operation.TestReport{Warning: "no call yet"}, nil
	}

	results, err := Test(Condition{Name: "pbx", Title: "PBX"}, operation.Reader, "", test, struct{}{}).Run(t.Context())
	if err != nil || len(results) != 2 || !results[1].Notice || results[1].Title != "no call yet" {
		t.Errorf("got %+v, %v", results, err)
	}
}
