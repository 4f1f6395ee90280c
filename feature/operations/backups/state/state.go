// Package state stores the ID of each node's backup repository and its last restorable moment, and declares the
// settings that define the restore window. Everything else about backups is in the repository's catalog.
//
// Callers: the backups feature proposes and reads; the PostgreSQL archive reads RestoreWindow. Invariants: a failure
// never erases the ID of a location; rows outlive their node, so its removal or a restore hides no missing repository.
package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/feature/operations/backups/state/backupspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version from which repositories have IDs.
const Since log.ClusterVersion = 7

const maxRow = 16 << 10 // bytes: a setting's value and some short fields

var (
	attachments = fsm.NewTable[uint32, *backupspb.Attachment]("backups.attachments", fsm.Impersonal).Since(Since) // by node
	progress    = fsm.NewTable[string, *backupspb.Progress]("backups.progress", fsm.Impersonal).Since(Since)      // by repository ID
)

var (
	errAttachment = fault.Declare("backup.malformed-attachment", fault.BadRequest, "the backup destination was not recorded, because its node or location is missing or too long; check backup.destination")
	errProgress   = fault.Declare("backup.progress-too-long", fault.BadRequest, "internal error: the progress record of backup log archiving is too long and was not saved")
)

// Module returns the module of backup repositories.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/operations/backups/state",
		Tables:   []fsm.AnyTable{attachments, progress},
		Handlers: map[log.Kind]fsm.Handler{log.BackupAttach: fsm.Handle(attach), log.BackupProgress: fsm.Handle(advance)},
	}
}

// Attachment says which repository a node expects at its backup location.
type Attachment struct {
	Node       uint32
	Location   string // directory or URL
	Repository string // ID; "": none yet
	Failing    bool   // the node cannot open the repository
}

// Progress is the last restorable moment of a repository.
type Progress struct {
	Repository string
	Node       uint32    // that reported it
	Restorable time.Time // zero: none
	Timeline   string    // of the archived log; "": log archiving is off
}

// AttachEntry replaces a node's attachment. Without a repository ID, an unchanged location retains the one that it has.
func AttachEntry(a Attachment) *log.Entry {
	return log.New(log.BackupAttach, &backupspb.Attachment{Node: a.Node, Location: fsm.Text(a.Location), Repository: a.Repository, Failing: a.Failing})
}

// ProgressEntry replaces a repository's progress. Damage can move it backward.
func ProgressEntry(p Progress) *log.Entry {
	return log.New(log.BackupProgress, &backupspb.Progress{Repository: p.Repository, Node: p.Node, Restorable: max(p.Restorable.Unix(), 0), Timeline: p.Timeline})
}

// Attachments returns the attachments of current and former nodes, by node ID.
func Attachments(r fsm.Reader) (all []Attachment) {
	for row := range attachments.Values(r) {
		all = append(all, Attachment{row.Node, row.Location, row.Repository, row.Failing})
	}
	return all
}

// AttachmentOf returns a node's attachment. Its location is empty if there is none.
func AttachmentOf(r fsm.Reader, node uint32) Attachment {
	row := attachments.Value(r, node)
	return Attachment{node, row.Location, row.Repository, row.Failing}
}

// ProgressOf returns a repository's progress.
func ProgressOf(r fsm.Reader, repository string) Progress {
	row := progress.Value(r, repository)
	p := Progress{Repository: repository, Node: row.Node, Timeline: row.Timeline}
	if row.Restorable > 0 {
		p.Restorable = time.Unix(row.Restorable, 0).UTC()
	}
	return p
}

// Attached reports whether a current or former node is attached to a repository.
func Attached(r fsm.Reader, repository string) bool {
	return repository != "" && slices.ContainsFunc(Attachments(r), func(a Attachment) bool { return a.Repository == repository })
}

func attach(tx *fsm.Tx, body *backupspb.Attachment) error {
	if body.Node == 0 || body.Location == "" || proto.Size(body) > maxRow {
		return errAttachment.New("")
	}
	before := AttachmentOf(tx, body.Node)
	if body.Repository == "" && body.Location == before.Location {
		body.Repository = before.Repository
	}
	attachments.Put(tx, body.Node, &backupspb.Attachment{Node: body.Node, Location: body.Location, Repository: body.Repository, Failing: body.Failing})
	if before.Repository != "" && !Attached(tx, before.Repository) {
		progress.Delete(tx, before.Repository)
	}
	return nil
}

func advance(tx *fsm.Tx, body *backupspb.Progress) error {
	if proto.Size(body) > maxRow {
		return errProgress.New("")
	}
	if Attached(tx, body.Repository) {
		progress.Put(tx, body.Repository, &backupspb.Progress{Node: body.Node, Restorable: body.Restorable, Timeline: body.Timeline})
	}
	return nil
}
