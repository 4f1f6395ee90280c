package state

import (
	"strings"

	"muster/feature/identity/cucm/state/syncpb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// dndSet lets the next synchronizing node turn off what this one turned on. It is keyed by UUID, because the phones of a
// renamed or deleted user need that too.
var dndSet = fsm.NewTable[sourceKey, fsm.None]("sync.dnd", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(SinceConfig)

// DNDEntry records that do not disturb is being turned on for CUCM users, or has been turned off.
func DNDEntry(source string, uuids []string, on bool) *log.Entry {
	return log.New(log.SyncDND, &syncpb.DND{Source: source, Uuids: uuids, On: on})
}

// DNDSet returns the UUIDs of the users for whom this cluster has turned do not disturb on.
func DNDSet(r fsm.Reader, source string) (uuids []string) {
	for key := range dndSet.Keys(r, source) {
		uuids = append(uuids, key.UUID)
	}
	return uuids
}

func setDND(tx *fsm.Tx, body *syncpb.DND) error {
	switch {
	case len(body.Uuids) > MaxPeople:
		return fault.New(fault.TooLarge, "sync.dnd", body.Source, "too many users in one entry")
	case strings.Contains(body.Source, "\x00"):
		return badSource(body.Source)
	}
	for _, id := range body.Uuids {
		dndSet.PutOrDelete(tx, sourceKey{body.Source, id}, fsm.None{}, body.On)
	}
	return nil
}
