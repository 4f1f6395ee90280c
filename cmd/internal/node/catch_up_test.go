package node

import (
	"strings"
	"testing"

	"muster/replication"
)

func TestCatchUpAlarms(t *testing.T) {
	for _, tc := range []struct {
		status       replication.Status
		name, reason string
	}{
		{replication.Status{OverBudget: []string{"node2", "node3"}}, "replication-log-budget/message", "node2, node3"},
		{replication.Status{CopyError: "no space"}, "replication-transfer/message", "no space"},
	} {
		if got := catchUpAlarms(replication.MessageLog, tc.status); len(got) != 1 || got[0].Name != tc.name || !strings.Contains(got[0].Reason, tc.reason) {
			t.Errorf("want %s, got %+v", tc.name, got)
		}
	}
	if got := catchUpAlarms(replication.MessageLog, replication.Status{}); len(got) > 0 {
		t.Errorf("%+v remain", got)
	}
}
