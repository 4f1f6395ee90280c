package node

import (
	"log/slog"

	"muster/fsm/config"
	"muster/internal/process/logging"
)

// logLevel is read whenever a setting changes.
var logLevel = config.String("log.level", "", func(s string) error {
	_, err := logging.Parse(s, slog.LevelInfo)
	return err
}, config.Node, "Log level (debug, info, warn or error), optionally followed by component=level overrides: warn,replication=debug. Empty: use log.level from musterd.yaml.").Items(",").Since(2)

// setLogLevels puts the setting in force.
func (n *Node) setLogLevels() {
	text := n.live.String(logLevel)
	if n.o.Levels == nil || n.levels == text {
		return
	}
	rules, err := logging.Parse(text, n.o.Config.LogLevel)
	if err != nil {
		return // the setting was checked by these rules
	}
	n.levels = text
	n.o.Levels.Set(rules)
	n.logger.Warn("log_level_changed", "level", text) // seen at nearly every level, so that a silent log has its reason
}
