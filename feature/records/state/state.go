// Package state is the compliance record: an immutable copy of every message, room join and file transfer in the
// message log, and the legal holds, retention rules and export requests in the control log.
//
// Callers: feature/messaging/message, feature/messaging/rooms and feature/filetransfer/files write records; feature/compliance searches and expires
// them; an exporter copies them to an external store.
//
// # Records
//
// A Record has a Number, which is its place in the message log, in the same number space as the message archive. A
// message that is stored anyway is recorded by the same entry (Append), so its Number equals its Archive number.
// Anything else has an entry of its own (RecordEntry). A retry never adds a second record. Records are never changed:
// renaming or deleting a user, moderation and room destruction do not touch them. Only a repair of the replicated
// time moves a Time that is in the future (Redate).
//
// Time never falls as Number rises, except for Preserved records: a legal hold copies history from before recording
// into new records that have the original Time and Archive number. Searches are therefore ordered by Position.
//
// Some archived messages have no record under their own number: history from before recording, messages that the
// server generates, and the archive copies of a private room message, which is recorded once. An external store
// that serves the message archive must follow that too, and treat rows with the same nonzero Archive as one message.
//
// # Deletion
//
// Everything that deletes messages, records or files asks Guard.Keeps first. docs/operator/retention.md lists these paths.
//
// # Export
//
// An exporter announces itself with CursorEntry(target, 0), reads with Each from ExportCursor().Next, and moves the
// cursor after its store has committed. The cursor may pass numbers that have no record. While it has a target, neither
// ExpireEntry nor the message archive's retention removes anything at or above it. DropEntry removes exported records
// from the nodes. The exporter asks a Guard about its own rows, and implements Store so that search, context
// and export continue there.
package state

import (
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/log"
)

// Since is the cluster version that introduces the compliance record.
const Since log.ClusterVersion = 5

// Settings.
var (
	Enabled = config.Bool("compliance.enabled", false, config.Cluster,
		"Record every message, MUC room join and file transfer for compliance, regardless of clients' no-store hints (XEP-0334) and users' archive preferences. Users and rooms under a legal hold are always recorded.")
	Retention = config.Duration("compliance.retention", 0, 0, 100*365*24*time.Hour, config.Cluster,
		"Retention period of compliance records to which no domain or group rule applies, such as 7y. 0: retain forever.")
)

// Tables of the message log.
var (
	Records = fsm.NewTable[[]byte, []byte]("compliance.records", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // number → Record
	index   = fsm.NewTable[[]byte, []byte]("compliance.index", fsm.Naming(fsm.WithRecord, fsm.Internal)).Since(Since)       // bare JID, file ID or "", position → empty
	once    = fsm.NewTable[[]byte, []byte]("compliance.once", fsm.Naming(fsm.WithRecord, fsm.Internal)).Since(Since)        // Record.once → number
	Cursors = fsm.NewTable[[]byte, []byte]("compliance.cursor", fsm.Impersonal).Since(Since)                                // the Cursor and the Journal
)

// Tables of the control log. They outlive the users that they name.
var (
	HoldTable   = fsm.NewTable[[]byte, []byte]("compliance.holds", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since)   // name → Hold
	RuleTable   = fsm.NewTable[[]byte, []byte]("compliance.rules", fsm.Impersonal).Since(Since)                                 // scope, name → Rule
	members     = fsm.NewTable[[]byte, []byte]("compliance.members", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // group ID, bare JID → the times of a Member
	formerNames = fsm.NewTable[[]byte, []byte]("compliance.renames", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(Since)   // new JID, time → old JID; and "", old JID, new JID → empty
	exports     = fsm.NewTable[[]byte, []byte]("compliance.exports", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // ID → Export

	LimitTable = fsm.NewTable[[]byte, []byte]("compliance.limits", fsm.Impersonal).Since(GuardSince)                                 // setting or rule → Limit; and servedPrefix, releasePrefix
	released   = fsm.NewTable[[]byte, []byte]("compliance.released", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(GuardSince) // name → Hold with the time of its release
	facts      = fsm.NewTable[[]byte, []byte]("compliance.facts", fsm.Impersonal).Since(GuardSince)                                  // adoptionKey → Adoption; recordedKey → 1
)

const moduleName = "feature/records/state"

// MessageModule returns the module of the message log.
func MessageModule() fsm.Module {
	return fsm.Module{
		Name:   moduleName,
		Tables: []fsm.AnyTable{Records, index, once, Cursors, adoptions},
		Handlers: map[log.Kind]fsm.Handler{log.ComplianceRecord: fsm.Handle(record), log.ComplianceCursor: fsm.Handle(moveCursor),
			log.ComplianceExpire: fsm.Handle(expire), log.ComplianceDrop: fsm.Handle(drop), log.ComplianceJournal: changeJournal, log.RecordAdopt: fsm.Handle(adoptRecord)},
	}
}

// Module returns the module of the control log.
func Module() fsm.Module {
	return fsm.Module{
		Name:   moduleName,
		Tables: []fsm.AnyTable{HoldTable, RuleTable, members, formerNames, exports, GapTable, LimitTable, released, facts, groupHolds},
		Handlers: map[log.Kind]fsm.Handler{log.ComplianceHold: fsm.Handle(changeHold), log.ComplianceRule: fsm.Handle(setRule),
			log.ComplianceMembers: fsm.Handle(setMembers), log.ComplianceExport: changeExport, log.ComplianceGap: putGap,
			log.ComplianceLimits: fsm.Handle(storeLimits), log.ComplianceFact: fsm.Handle(storeFact), log.HoldAdopt: adoptHold},
		UserRenamed:      renameUser,
		UserRetained:     fsm.LeaveRows, // holds follow the messages
		UserRestored:     fsm.LeaveRows,
		MessagesSetAside: renameUser,
		Redate:           redate,
		Upgraded:         secureAgain,
		ContactRenamed:   fsm.ForContacts(renameUser),
	}
}

func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds).UTC()
}
