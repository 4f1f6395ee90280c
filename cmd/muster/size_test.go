package main

import (
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
)

// TestCostsAreMeasured: what muster size reckons with stands in the page of measurements.
func TestCostsAreMeasured(t *testing.T) {
	text, err := os.ReadFile("../../docs/bench.md")
	if err != nil {
		t.Fatal(err)
	}
	for row, cost := range map[string]string{"presence that reached a contact": "8.2", "**Disk**: messages take": "1.9"} {
		found := false
		for line := range strings.SplitSeq(string(text), "\n") {
			found = found || strings.Contains(line, row) && strings.Contains(line, cost)
		}
		if !found {
			t.Errorf("docs/bench.md has another figure than %s for %q: change both", cost, row)
		}
	}
}

func TestSize(t *testing.T) {
	for _, tc := range []struct {
		users, nodes, groups, class int
		warning                     string
	}{
		{100, 3, 1, 5_000, ""},
		{4_500, 3, 1, 5_000, "users of a group: 4,500 are 90 %"},
		{12_000, 3, 1, 15_000, ""},
		{50_001, 6, 3, 25_000, ""},
		{70_000, 6, 3, 25_000, "users: 70,000 are 93 %"},
		{100_000, 8, 4, 25_000, "deploy several"},
	} {
		s := (&sizeCmd{Users: tc.users, ClientsPerUser: 1.5, Contacts: 75, MessagesPer: 25}).size()
		if s.Nodes != tc.nodes || s.Groups != tc.groups || s.Class != tc.class || !strings.Contains(strings.Join(s.Warnings, "\n"), tc.warning) || tc.warning == "" && len(s.Warnings) > 0 {
			t.Errorf("%d users: %+v", tc.users, s)
		}
		if s.Cores < 2 || s.MemoryBytes < 1<<30 || s.DiskBytes <= 0 {
			t.Errorf("%d users: %+v", tc.users, s)
		}
	}
}

func TestSizeNamesTheInvalidFlag(t *testing.T) {
	for flag, c := range map[string]sizeCmd{
		"--users":             {Users: 20_000_000, ClientsPerUser: 1},
		"--clients-per-user":  {Users: 1, ClientsPerUser: math.NaN()},
		"--contacts":          {Users: 1, ClientsPerUser: 1, Contacts: -1},
		"--messages-per-hour": {Users: 1, ClientsPerUser: 1, MessagesPer: math.NaN()},
	} {
		if err := c.check(); err == nil || !strings.Contains(err.Error(), flag+" must be") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestSizeCoversTheMeasuredFailover(t *testing.T) {
	text, err := os.ReadFile("../../docs/chaos.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		webChat              bool
		costs                clientCosts
		failoverCores, cores int
		failoverMiB          int64
	}{{false, minimalClients, 2, 3, 519}, {true, webChatClients, 4, 5, 874}} {
		for _, figure := range []string{fmt.Sprint(scaleMessageCPU, " ms"), fmt.Sprint(tc.costs.failoverCPU, " s"), thousands(tc.costs.steadyMiB) + " MiB", thousands(tc.costs.peakMiB) + " MiB"} {
			if !strings.Contains(string(text), " "+figure) {
				t.Errorf("docs/chaos.md does not state %s: change both", figure)
			}
		}
		s := (&sizeCmd{Users: 25_000, ClientsPerUser: 1.5, Contacts: 33, MessagesPer: 25, WebChat: tc.webChat}).size() // the measured clients per node
		if s.FailoverCores != tc.failoverCores || s.Cores != tc.cores || s.FailoverMemoryBytes != tc.failoverMiB<<20 || s.MemoryBytes < int64(tc.costs.peakMiB)<<20 {
			t.Errorf("%+v", s)
		}
	}
}

func TestSizeStorage(t *testing.T) {
	for name, tc := range map[string]struct {
		flags storageFlags
		want  storageSize // at one byte a day
	}{
		"unlimited":        {storageFlags{Years: 2}, storageSize{730, 0, baseDisk + 1460, 0, 0}},
		"retention":        {storageFlags{Years: 2, RetentionDays: 90}, storageSize{90, 0, baseDisk + 180, 0, 0}},
		"unlimited record": {storageFlags{Years: 2, RetentionDays: 90, Compliance: true}, storageSize{90, 730, baseDisk + 1640, 0, 0}},
		"backups":          {storageFlags{RetentionDays: 100, ComplianceDays: 900, BackupKeep: 2, BackupFullDays: 7}, storageSize{100, 900, baseDisk + 2000, 3028, 2196}},
	} {
		if got := tc.flags.storage(daysPerYear); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestSizeWitnessAndLimits(t *testing.T) {
	c := sizeCmd{Users: 8000, ClientsPerUser: 1.5, MessagesPer: 25, Witness: true, Storage: storageFlags{Years: 5, BackupFullDays: 1}}
	if s := c.size(); s.Nodes != 2 || s.Witness.VolumeBytes != s.VolumeBytes || s.Witness.MemoryBytes >= s.MemoryBytes || s.Witness.Cores >= s.Cores {
		t.Errorf("%+v, witness %+v", s, s.Witness)
	}
	c.Storage.RetentionDays = -1
	if err := c.Run(nil); err == nil || !strings.Contains(err.Error(), "--retention-days must be") {
		t.Errorf("negative retention: %v", err)
	}
}
