package main

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/testutil/slow"
	"muster/monitor/checklistapi"
	"muster/monitor/health"
)

func (r *accessRig) shell() *shell {
	return &shell{t: r.t, data: r.config.Data, input: testSecret + "\n"}
}

func (r *accessRig) checklist() (list checklistapi.List) {
	out, err := r.try("checklist.list", nil)
	r.check(err)
	r.check(json.Unmarshal(out, &list))
	return list
}

func (r *accessRig) awaitItem(name string, state health.ItemState, problem string) {
	r.t.Helper()
	r.await(name+" to be "+string(state)+" "+problem, func() bool {
		return slices.ContainsFunc(r.checklist().Items, func(i health.Item) bool {
			return i.Name == name && i.State == state && strings.Contains(i.Problem, problem)
		})
	})
}

func TestChecklistDismissal(t *testing.T) { nodetest.Run(t, testChecklistDismissal) }

func testChecklistDismissal(t *testing.T) {
	r := newAccessRig(t)
	s := r.shell()
	mentioned := func(want bool) {
		t.Helper()
		_, overview := r.verdictOf(r.browse(r.actors[0], "GET "))
		check, _, _ := s.run("check")
		asJSON, _, status := s.run("check", "--json")
		for _, text := range []string{overview, check, asJSON} {
			if strings.Contains(text, "No backups are scheduled") != want || want && strings.Contains(text, "No action required") {
				t.Errorf("missing backups must be mentioned: %v\n%s", want, text)
			}
		}
		var report health.Report
		if r.check(json.Unmarshal([]byte(asJSON), &report)); status != checkStatuses[report.Results[0].Status] {
			t.Errorf("exit status %d is not that of the worst result, %+v", status, report.Results[0])
		}
	}
	mentioned(true)
	r.awaitItem("voters", health.ItemOpen, "has 1.")
	r.awaitItem("compliance", health.ItemOpen, "")
	r.set("compliance.enabled", "true")
	r.awaitItem("compliance", health.ItemDone, "")
	var concurrent sync.WaitGroup
	for _, item := range r.checklist().Items {
		if got, _ := r.verdictOf(r.browse(r.actors[0], "GET "+item.Page)); got != succeeded {
			t.Errorf("the page of %s: %s", item.Name, got)
		}
	}
	for _, item := range r.checklist().Items {
		concurrent.Go(func() { s.run("checklist", "dismiss", item.Name) })
	}
	concurrent.Wait()
	contains(t, s.must("checklist"), "The installation is finished.", "backups (dismissed)")
	mentioned(false)
	s.must("checklist", "restore", "backups")
	mentioned(true)
}

// otherDisk returns a directory on another file system than t.TempDir.
func otherDisk(t *testing.T) string {
	parent, err := os.MkdirTemp("/dev/shm", "muster-test-")
	if err != nil || strings.HasPrefix(t.TempDir(), "/dev/shm") {
		t.Skip("there is no second file system: ", err)
	}
	t.Cleanup(func() { os.RemoveAll(parent) })
	return filepath.Join(parent, "backups")
}

func TestCheckNeedsBackupOffDataDisk(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		folder := otherDisk(t)
		r := newAccessRig(t)
		s := r.shell()
		fails := func() bool {
			out, _, status := s.run("check")
			return status != 0 && strings.Contains(out, "No recent backup is stored outside the data disk")
		}
		if !fails() {
			t.Error("the check passes without a backup")
		}

		s.must("checklist", "dismiss", "backups")
		if fails() {
			t.Error("the check fails after the dismissal")
		}
		s.must("checklist", "restore", "backups")

		s.must("secret", "set", "backup-passphrase") // starts the schedule
		r.awaitItem("backups", health.ItemOpen, "same file system")
		if !fails() {
			t.Error("the check accepts a backup on the data disk")
		}

		r.set("backup.folder", folder)
		r.await("the check to pass", func() bool { return !fails() })
	})
}

func TestChecklistNeedsVerifiedBackup(t *testing.T) {
	slow.Test(t)
	for _, verification := range []string{"manual", "scheduled"} {
		t.Run(verification, func(t *testing.T) {
			nodetest.Run(t, func(t *testing.T) {
				folder := otherDisk(t)
				r := newAccessRig(t)
				r.set("backup.verify_interval", "0s")
				r.set("backup.folder", folder)
				r.set("backup.daily", "02:30")
				r.awaitItem("backups", health.ItemOpen, "no passphrase")
				r.shell().must("secret", "set", "backup-passphrase")
				r.awaitItem("backups", health.ItemOpen, "No stored backup has been verified")
				if verification == "manual" {
					r.must("backup.check", object{"name": r.must("backup.list", nil)["backups"].([]any)[0].(map[string]any)["name"]})
				} else {
					r.set("backup.verify_interval", "7d")
				}
				r.awaitItem("backups", health.ItemDone, "")
				r.check(os.Rename(folder, folder+".unmounted"))
				r.awaitItem("backups", health.ItemOpen, "lacks backup repository")
			})
		})
	}
}

func TestChecklistNeedsTestedAlarmDestination(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		var refuses atomic.Bool
		webhook := nodetest.HTTPServer(r.t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if refuses.Load() {
				w.WriteHeader(http.StatusNotFound)
			}
		}))
		defer webhook.Close()
		r.awaitItem("alarms", health.ItemOpen, "not sent anywhere")
		for _, path := range []string{"/first", "/second"} {
			r.set("notify.webhook", webhook.URL+path)
			r.awaitItem("alarms", health.ItemOpen, "muster test alarm")
			r.shell().must("test", "alarm")
			r.awaitItem("alarms", health.ItemDone, "")
		}
		r.set("notify.syslog", "tcp://"+strings.TrimPrefix(webhook.URL, "http://"))
		r.awaitItem("alarms", health.ItemOpen, "syslog")
		r.set("notify.syslog", "")
		r.awaitItem("alarms", health.ItemDone, "")
		refuses.Store(true)
		r.shell().run("test", "alarm")
		r.awaitItem("alarms", health.ItemOpen, "")
	})
}
