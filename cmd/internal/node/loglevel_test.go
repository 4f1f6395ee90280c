package node

import (
	"log/slog"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/process/logging"
)

// TestLogLevelChangesLive: the setting of this node wins over the cluster's, and its end brings the bootstrap file's level back.
func TestLogLevelChangesLive(t *testing.T) { nodetest.Run(t, testLogLevelChangesLive) }

func testLogLevelChangesLive(t *testing.T) {
	c, _ := nodetest.NewCluster(t)
	c.LogLevel = slog.LevelError
	levels := new(logging.Levels)
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Levels: levels})
	for _, step := range []struct {
		value string
		node  uint32
		want  slog.Level
	}{{"warn", 0, slog.LevelWarn}, {"replication=debug", n.identity.NodeID, slog.LevelDebug}, {"", n.identity.NodeID, slog.LevelError}} {
		if _, err := n.propose(t.Context(), config.SetEntry(logLevel.Name(), step.value, step.node)); err != nil {
			t.Fatal(err)
		}
		if got := levels.Level(); got != step.want {
			t.Errorf("%q on %d: the lowest level is %v, want %v", step.value, step.node, got, step.want)
		}
	}
}
