package cluster

import (
	"crypto/sha256"
	"encoding/hex"

	"muster/fsm"
	"muster/log"
)

// recoveryVariable holds the ID of the latest recovery. It is never sealed.
const recoveryVariable = "cluster.recovery"

const historyIDSize = 8 // characters

// HistoryID identifies the history in which the control log's indexes are unique. It changes with each restore and
// each recovery, which lose entries and use their indexes again. Make it part of any version that outlives a connection.
func HistoryID(r fsm.Reader) string {
	info, _ := Get(r)
	id := info.ID
	if recovery := RecoveryID(r); recovery != "" {
		sum := sha256.Sum256([]byte(id + recovery))
		id = hex.EncodeToString(sum[:])
	}
	return id[:min(len(id), historyIDSize)]
}

// RecoveryID returns the ID of the latest recovery that the control log went through; "" if there was none.
func RecoveryID(r fsm.Reader) string {
	if id, earlier := Secret(r, recoveryVariable); earlier {
		return string(id)
	}
	return variableTable.Value(r, recoveryVariable)
}

// RecoveryEntry returns the first entry after a recovery, which changes the HistoryID. The ID must be random.
// A recovery cannot know the cluster version at the end of the log, so it uses a kind that every version has.
func RecoveryEntry(id string) *log.Entry { return SecretEntry(recoveryVariable, []byte(id)) }

// moveRecoveryID takes the ID out of SecretTable, where earlier cluster versions store it.
func moveRecoveryID(tx *fsm.Tx, _, to log.ClusterVersion) {
	if id, earlier := Secret(tx, recoveryVariable); earlier && to >= log.Variables {
		putVariable(tx, recoveryVariable, string(id))
	}
}
