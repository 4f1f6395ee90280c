package cluster

import (
	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/internal/fault"
	"muster/log"
)

// MessageModule returns the state machine module that tracks the cluster version in the message log, and repairs its time.
//
// The control log stores the version too, but the two logs are applied independently. A new version can change how
// message log entries are applied, and all nodes must switch at the same entry. The message log therefore needs its own
// entry for each version change.
func MessageModule() fsm.Module {
	return fsm.Module{Name: "fsm/cluster", Handlers: map[log.Kind]fsm.Handler{log.MessageVersion: fsm.Handle(followVersion), log.MessageTimeRepair: repairTime}}
}

// MessageVersionEntry returns the log entry that raises the message log's cluster version to v. Propose it only after
// the control log has reached version v. Until then, the cluster may have older nodes that do not know this entry type.
func MessageVersionEntry(v log.ClusterVersion) *log.Entry {
	return log.New(log.MessageVersion, &clusterpb.VersionSet{Version: uint32(v)})
}

func followVersion(tx *fsm.Tx, body *clusterpb.VersionSet) error {
	switch v := log.ClusterVersion(body.Version); {
	case v < tx.Version():
		return fault.New(fault.Conflict, "message.version", "", "the version never falls")
	case v > tx.Version():
		tx.SetVersion(v)
	}
	return nil // setting the current version again is a retry, and succeeds without effect
}
