package node

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/monitor"
	"muster/replication"
)

func TestCatchUpAlarms(t *testing.T) {
	alarms := monitor.NewAlarms(nodetest.Logger())
	for _, tc := range []struct {
		status       replication.Status
		name, reason string
	}{
		{replication.Status{OverBudget: []string{"node2", "node3"}}, "replication-log-budget/message", "node2, node3"},
		{replication.Status{CopyError: "no space"}, "replication-transfer/message", "no space"},
	} {
		catchUpAlarms(alarms, replication.MessageLog, tc.status)
		if got := alarms.Active(); len(got) != 1 || got[0].Name != tc.name || !strings.Contains(got[0].Reason, tc.reason) || !ownAlarm(tc.name) {
			t.Errorf("want %s on every node, got %+v", tc.name, got)
		}
	}
	if catchUpAlarms(alarms, replication.MessageLog, replication.Status{}); len(alarms.Active()) > 0 {
		t.Errorf("%+v remain", alarms.Active())
	}
}
