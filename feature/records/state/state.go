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
	"time"

	"muster/feature/records/state/compliancepb"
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
	Records = fsm.NewTable[uint64, *compliancepb.Record]("compliance.records", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // by number
	index   = fsm.NewTable[indexKey, fsm.None]("compliance.index", fsm.Naming(fsm.WithRecord, fsm.Internal)).Since(Since)
	once    = fsm.NewTable[[]byte, uint64]("compliance.once", fsm.Naming(fsm.WithRecord, fsm.Internal)).Since(Since) // Record.once → number
	Cursors = fsm.NewTable[string, []byte]("compliance.cursor", fsm.Impersonal).Since(Since)                         // see cursorRows and journalRows
)

// Tables of the control log. They outlive the users that they name.
var (
	HoldTable   = fsm.NewTable[string, *compliancepb.Hold]("compliance.holds", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // by name
	RuleTable   = fsm.NewTable[ruleKey, *compliancepb.Rule]("compliance.rules", fsm.Impersonal).Since(Since)
	members     = fsm.NewTable[memberKey, memberRow]("compliance.members", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since)
	formerNames = fsm.NewTable[[]byte, string]("compliance.renames", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(Since)                 // see renames and renameLinks
	exports     = fsm.NewTable[uint64, *compliancepb.Export]("compliance.exports", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(Since) // by ID

	LimitTable = fsm.NewTable[string, *compliancepb.Limit]("compliance.limits", fsm.Impersonal).Since(GuardSince)                                // by setting or rule; and servedPrefix, releasePrefix
	released   = fsm.NewTable[string, *compliancepb.Hold]("compliance.released", fsm.Naming(fsm.WithRecord, fsm.Confidential)).Since(GuardSince) // by name, with the time of its release
	facts      = fsm.NewTable[string, []byte]("compliance.facts", fsm.Impersonal).Since(GuardSince)                                              // see adoptionRows; recordedKey → 1
)

// Views for scans that must not decode each row or copy the subject of each key.
var (
	storedRecords = Records.As[uint64, []byte]()
	storedIndex   = index.Bytes()
)

type indexKey struct {
	Subject        string // bare JID, fileSubject or ""
	Micros, Number uint64 // the Position
}

type (
	ruleKey   struct{ Scope, Name string }
	memberKey struct{ Group, JID string }
)

const moduleName = "feature/records/state"

// MessageModule returns the module of the message log.
func MessageModule() fsm.Module {
	return fsm.Module{
		Name:   moduleName,
		Tables: []fsm.AnyTable{Records, index, once, Cursors, adoptions},
		Handlers: map[log.Kind]fsm.Handler{log.ComplianceRecord: fsm.Handle(record), log.ComplianceCursor: fsm.Handle(moveCursor),
			log.ComplianceExpire: fsm.Handle(expire), log.ComplianceDrop: fsm.Handle(drop), log.ComplianceJournal: fsm.Handle(changeJournal), log.RecordAdopt: fsm.Handle(adoptRecord)},
	}
}

// Module returns the module of the control log.
func Module() fsm.Module {
	return fsm.Module{
		Name:   moduleName,
		Tables: []fsm.AnyTable{HoldTable, RuleTable, members, formerNames, exports, GapTable, LimitTable, released, facts, groupHolds},
		Handlers: map[log.Kind]fsm.Handler{log.ComplianceHold: fsm.Handle(changeHold), log.ComplianceRule: fsm.Handle(setRule),
			log.ComplianceMembers: fsm.Handle(setMembers), log.ComplianceExport: fsm.Handle(changeExport), log.ComplianceGap: fsm.Handle(putGap),
			log.ComplianceLimits: fsm.Handle(storeLimits), log.ComplianceFact: fsm.Handle(storeFact), log.HoldAdopt: fsm.Handle(adoptHold)},
		UserRenamed:      renameUser,
		UserRetained:     fsm.LeaveRows, // holds follow the messages
		UserRestored:     fsm.LeaveRows,
		MessagesSetAside: renameUser,
		Redate:           redate,
		Upgraded:         secureAgain,
		ContactRenamed:   fsm.ForContacts(renameUser),
	}
}

func timeOf(nanoseconds int64) time.Time {
	if nanoseconds == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds).UTC()
}
