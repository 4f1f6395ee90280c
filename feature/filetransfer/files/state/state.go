// Package state stores the metadata of uploaded files (XEP-0363) in replicated state: each file's owner, and the nodes
// that hold it or its object name in a bucket.
//
// Callers: the files feature proposes and reads. Invariants: a file belongs to a user or to a deleted user's alias, and
// a purge deletes it; adding a file never exceeds the per-user or total quota; the usage counters match the rows.
package state

import (
	"crypto/sha256"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state/filespb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of one file's row.
const (
	maxID   = 64   // bytes
	maxName = 1024 // bytes
	maxType = 256  // bytes
	maxKey  = 1024 // bytes of an object's name, by the protocol of buckets

	// MaxFiles is how many files one entry may remove or place.
	MaxFiles = 256
)

// The settings that bound what is kept. They count for the next file.
var (
	Quota = config.Int("files.quota", 4096, 0, 1<<40, config.Cluster,
		"Maximum size of the stored files that one user has uploaded in the last 365 days, in MiB. 0: no limit.").Size(config.MiB)
	Space = config.Int("files.space", 0, 0, 1<<40, config.Cluster,
		"Storage limit for the uploaded files of all users, in MiB, not counting replicas. 0: limited by disk space only.").Size(config.MiB)
)

type ownedKey struct{ Owner, ID string }

// The tables. DecodeGone decodes the changes of Files.
var (
	Files  = fsm.NewTable[string, *filespb.Row]("files.files", fsm.Naming(fsm.WithPurge, fsm.Exported)) // by ID
	owned  = fsm.NewTable[ownedKey, fsm.None]("files.owned", fsm.ByKey(1, fsm.WithPurge, fsm.Internal))
	usages = fsm.NewTable[string, *filespb.Usage]("files.usages", fsm.ByKey(1, fsm.WithPurge, fsm.Internal)) // by owner, or "" for all
)

// Module returns the module of files.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/filetransfer/files/state",
		Tables: []fsm.AnyTable{Files, owned, usages, trail, ended},
		Handlers: map[log.Kind]fsm.Handler{log.FilePut: fsm.Handle(put), log.FileRemove: fsm.Handle(remove), log.FileHold: fsm.Handle(hold),
			log.FileTrail: fsm.Handle(note), log.FileTrailTrim: fsm.Handle(forgetTrail), log.FileVerdict: fsm.Handle(judge), log.FileCopied: fsm.Handle(copied)},
		Upgraded:       keepDownloadsEnded,
		UserPurging:    purgeUser,
		UserDeleted:    keepForRecipients,
		UserRenamed:    renameUser,
		UserDeparted:   fsm.KeepRows, // links in messages keep working until the files expire
		ContactRenamed: fsm.ForContacts(renameUser),
		RightsShelved:  renameUser,
		ContactDeleted: fsm.AsForUsers(forget),
	}
}

// File is one that is kept.
type File struct {
	ID      string
	Owner   string // bare address
	Name    string
	Type    string // media type
	Size    int64  // bytes
	Digest  []byte // SHA-256
	Copy    string // what the nodes' disks call it
	Holders []uint32
	Object  string    // what the bucket calls it; "": it is on the disks of Holders
	Time    time.Time // when it was added
	Verdict Verdict
	Reason  string // of a refusal
	Orphan  bool   // it has expired or was deleted: it is not served, and stays only while a record or a legal hold requires it

	// Retracted ends the download and nothing else. The file stays in its owner's quota until it expires, so that
	// the quota bounds what is retained and does not show whether a legal hold applies.
	Retracted bool

	FollowsMessages bool // it was uploaded at log.LastingFiles or later
}

// Verdict is what the check of files says of one.
type Verdict = filespb.Verdict

// The verdicts. Only what is Good is handed out.
const (
	Good    = filespb.Verdict_GOOD // or nobody was asked
	Awaited = filespb.Verdict_AWAITED
	Refused = filespb.Verdict_REFUSED
)

// PutEntry adds a file. Its Time is the entry's. One that is not Good waits for a verdict.
func PutEntry(f File) *log.Entry {
	return log.New(log.FilePut, &filespb.Put{Id: f.ID, Owner: f.Owner, Name: fsm.Text(f.Name), Type: fsm.Text(f.Type), Size: f.Size, Digest: f.Digest, Copy: f.Copy, Holders: f.Holders, Checked: f.Verdict != Good, Object: f.Object})
}

// RemoveEntry removes files, at most MaxFiles. Those that are not there are passed over.
func RemoveEntry(ids ...string) *log.Entry {
	return log.New(log.FileRemove, &filespb.Remove{Ids: ids})
}

// WithdrawEntry makes orphans of files, at most MaxFiles. It requires cluster version 6.
func WithdrawEntry(ids ...string) *log.Entry {
	return log.New(log.FileRemove, &filespb.Remove{Withdrawn: ids})
}

// RetractEntry sets File.Retracted. It requires log.RetractedFiles.
func RetractEntry(id string) *log.Entry {
	return log.New(log.FileRemove, &filespb.Remove{Retracted: []string{id}})
}

// HoldEntry says which nodes shall have files, at most MaxFiles. Those that are gone are passed over.
func HoldEntry(changed ...File) *log.Entry {
	body := &filespb.Hold{}
	for _, f := range changed {
		body.Files = append(body.Files, &filespb.Hold_File{Id: f.ID, Holders: f.Holders})
	}
	return log.New(log.FileHold, body)
}

// Get returns a file; false if there is none.
func Get(r fsm.Reader, id string) (File, bool) {
	row, ok := Files.Get(r, id)
	if !ok {
		return File{}, false
	}
	return fileOf(id, row), true
}

func fileOf(id string, row *filespb.Row) File {
	return File{ID: id, Owner: row.Owner, Name: row.Name, Type: row.Type, Size: row.Size, Digest: row.Digest, Copy: row.Copy, Holders: row.Holders, Object: row.Object, Time: time.Unix(0, row.Time),
		Verdict: row.Verdict, Reason: row.Reason, Orphan: row.Orphan, Retracted: row.Retracted, FollowsMessages: row.FollowsMessages}
}

// Each calls fn for all files in order of id, from one on, until it returns false.
func Each(r fsm.Reader, from string, fn func(File) bool) {
	for id, row := range Files.Range(r).From(from).All() {
		if !fn(fileOf(id, row)) {
			return
		}
	}
}

// Of returns a user's files in order of id.
func Of(r fsm.Reader, owner jid.JID) (all []File) {
	for _, id := range idsOf(r, owner.Bare().String()) {
		if f, ok := Get(r, id); ok {
			all = append(all, f)
		}
	}
	return all
}

func idsOf(r fsm.Reader, owner string) (ids []string) {
	for key := range owned.Keys(r, owner) {
		ids = append(ids, key.ID)
	}
	return ids
}

// Usage returns how many files a user has, and their bytes; for the zero address those of all.
func Usage(r fsm.Reader, owner jid.JID) (count, bytes int64) {
	u := usages.Value(r, owner.Bare().String())
	return u.Files, u.Bytes
}

// DecodeGone returns the file that a change of Files has removed.
func DecodeGone(c fsm.Change) (File, bool) {
	if c.Table != Files || c.After != nil {
		return File{}, false
	}
	row, _ := Files.Before(c)
	return fileOf(Files.KeyOf(c), row), true
}

func put(tx *fsm.Tx, body *filespb.Put) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "file.put", body.Id, text) }
	switch {
	case body.Id == "" || len(body.Id) > maxID || body.Copy == "" || len(body.Copy) > 2*maxID || body.Size < 0 || len(body.Digest) != sha256.Size, len(body.Holders) == 0 && body.Object == "", len(body.Object) > maxKey:
		return refuse(fault.BadRequest, "the file is not described as it must be")
	case len(body.Name) > maxName, len(body.Type) > maxType:
		return refuse(fault.TooLarge, "the file's name or type is too long")
	case !user.Exists(tx, body.Owner):
		return refuse(fault.NotFound, "there is no such user")
	}
	if Files.Has(tx, body.Id) {
		return refuse(fault.Conflict, "this address has a file already; ask for another one")
	}
	if err := room(tx, body.Owner, body.Size, tx.Time(), tx.Version() >= log.LastingFiles); err != nil {
		return err
	}
	verdict := Good
	if body.Checked {
		verdict = Awaited
	}
	Files.Put(tx, body.Id, &filespb.Row{Verdict: verdict, Owner: body.Owner, Name: body.Name, Type: body.Type, Size: body.Size, Digest: body.Digest, Copy: body.Copy,
		Holders: body.Holders, Object: body.Object, Time: tx.Time().UnixNano(), FollowsMessages: tx.Version() >= log.LastingFiles})
	owned.Add(tx, ownedKey{body.Owner, body.Id})
	if CopyTo.Get(tx, 0) != "" {
		owned.Add(tx, ownedKey{nobody, body.Id})
	}
	count(tx, body.Owner, 1, body.Size)
	return nil
}

// count notes that files came or went.
func count(tx *fsm.Tx, owner string, number, bytes int64) {
	countFor(tx, number, bytes, owner, "")
}

func countFor(tx *fsm.Tx, number, bytes int64, keys ...string) {
	for _, key := range keys {
		u := usages.Value(tx, key)
		u.Files, u.Bytes = u.Files+number, u.Bytes+bytes
		usages.PutOrDelete(tx, key, u, u.Files != 0)
	}
}

func drop(tx *fsm.Tx, id string) {
	if f, ok := Get(tx, id); ok {
		deferDeletion(tx, f)
		Files.Delete(tx, id)
		owned.Delete(tx, ownedKey{f.Owner, id})
		owned.Delete(tx, ownedKey{nobody, id})
		countFor(tx, -1, -f.Size, "")
		if !f.Orphan {
			countFor(tx, -1, -f.Size, f.Owner)
		}
	}
}

func remove(tx *fsm.Tx, body *filespb.Remove) error {
	if len(body.Ids) > MaxFiles {
		return fault.New(fault.TooLarge, "file.remove", "", "too many files at once")
	}
	if tx.Version() >= compliance.GuardSince {
		for _, id := range body.Withdrawn[:min(len(body.Withdrawn), MaxFiles)] {
			withdraw(tx, id)
		}
	}
	if tx.Version() >= log.RetractedFiles {
		for _, id := range body.Retracted[:min(len(body.Retracted), MaxFiles)] {
			retract(tx, id)
		}
	}
	held := compliance.Held(tx)
	for _, id := range body.Ids {
		f, _ := Get(tx, id)
		covered := held.Listed[f.Owner]
		if user.IsReserved(tx, f.Owner) { // below cluster version 7, an alias is an ordinary JID
			covered = held.Covers(f.Owner)
		}
		if !covered {
			drop(tx, id)
		}
	}
	return nil
}

func hold(tx *fsm.Tx, body *filespb.Hold) error {
	if len(body.Files) > MaxFiles {
		return fault.New(fault.TooLarge, "file.hold", "", "too many files at once")
	}
	for _, f := range body.Files {
		row, ok := Files.Get(tx, f.Id)
		if !ok || len(f.Holders) == 0 || slices.Equal(row.Holders, f.Holders) {
			continue
		}
		row.Holders = f.Holders
		Files.Put(tx, f.Id, row)
	}
	return nil
}

func withdraw(tx *fsm.Tx, id string) {
	row, ok := Files.Get(tx, id)
	if !ok || row.Orphan {
		return
	}
	row.Orphan = true
	Files.Put(tx, id, row)
	owned.Delete(tx, ownedKey{row.Owner, id})
	countFor(tx, -1, -row.Size, row.Owner)
}

func retract(tx *fsm.Tx, id string) {
	if row, ok := Files.Get(tx, id); ok {
		row.Retracted = true
		Files.Put(tx, id, row)
	}
}
