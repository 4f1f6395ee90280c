package files

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/storage/fileid"
	"muster/router/secret"
)

var _ operation.Declarer = (*Feature)(nil)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	testBucket := operation.New("file.test-bucket", operation.Administrator, "Test the S3 bucket for uploaded files (files.bucket). In the console, the test uses the form's values before they are saved.", f.opTestBucket, operation.Custom)
	testBucket.Changes = true
	return append(secret.Operations[Done](storageSecrets, f.secretOwner),
		testBucket,
		operation.New("file.list", operation.HelpDesk, "List uploaded files, largest first.", f.opList),
		operation.New("file.show", operation.HelpDesk, "Show an uploaded file's owner, checksum and storage location.", f.opShow),
		operation.New("file.status", operation.Reader, "Show the replication state of uploaded files and the progress of each node's checksum verification.", f.opStatus),
		operation.New("file.problems", operation.HelpDesk, "List uploaded files that are unavailable or under-replicated.", f.opProblems),
		operation.New("file.verify", operation.Administrator, "Verify the checksums of one file or of all files, and repair damaged replicas.", f.opVerify, operation.Changes),
		operation.New("file.drains", operation.Reader, "Show the progress of moving uploaded files off nodes that are being removed. Run it on the node where the removal was started.", f.opDrains),
		operation.New("file.log", operation.Auditor, "Show the file transfer log (uploads, recipients and downloads), newest first.", f.opLog, operation.Sensitive),
		operation.New("file.release", operation.Administrator, "Release a file that the content scanner quarantined.", f.opRelease, operation.Commits),
		operation.New("file.test", operation.Administrator, "Test the S3 bucket and the SFTP server for uploaded files from this node, and show each step's result.", f.opTest, operation.Changes),
		operation.New("file.key", operation.Administrator, "Show the SSH public key with which the cluster logs in to the SFTP server.", f.opKey),
		operation.New("file.delete", operation.HelpDesk, "Delete uploaded files from all nodes and from the S3 bucket.", f.opDelete, operation.Changes,
			operation.Destroys("This permanently deletes the uploaded files, and their links stop working.")),
	)
}

// maxListed is how many files one answer has.
const maxListed = 1000

// Whose says whose files are listed.
type Whose struct {
	User   string `json:"user" label:"User" arg:"" optional:"" account:"any" also:"former" help:"JID of the owner. Omit it to list the files of all users."`
	Search string `json:"search" label:"Search text" help:"List only files whose name, owner or ID contains these words."`
}

// Listed are the files that were asked for.
type Listed struct {
	operation.Sentence
	Files []Row `json:"files"`
	operation.Overflow
}

// Row is a file in a list.
type Row struct {
	ID    string    `json:"id"`
	Owner string    `json:"owner"`
	Name  string    `json:"name"`
	MB    string    `json:"mb"`
	Added time.Time `json:"added"`
}

// parseOwner returns the owner that an administrator names. A JID without an account stands for its deleted holder.
func (f *Feature) parseOwner(text string) (jid.JID, error) {
	given, err := jid.Parse(text)
	if err != nil {
		return given, err
	}
	if count, _ := state.Usage(f.r.State(), given); count > 0 { // a user who was moved to a peer cluster has no alias here
		return given, nil
	}
	return jid.Parse(user.OwnerName(f.r.State(), given.Bare().String()))
}

func (f *Feature) opList(_ context.Context, in *Whose) (*Listed, error) {
	var owner jid.JID
	if in.User != "" {
		var err error
		if owner, err = f.parseOwner(in.User); err != nil {
			return nil, err
		}
	}
	var all []state.File
	var number, bytes int64
	consider := func(file state.File) bool {
		if !operation.Matches(in.Search, file.Name, file.Owner, fileid.Public(file.ID)) {
			return true
		}

		number, bytes = number+1, bytes+file.Size
		all = append(all, file)
		if len(all) >= 2*maxListed {
			all = largest(all)
		}
		return true
	}

	if in.User == "" {
		state.Each(f.r.State(), "", consider)
	} else {
		for _, file := range state.Of(f.r.State(), owner) {
			consider(file)
		}
	}
	if in.Search == "" {
		number, bytes = state.Usage(f.r.State(), owner)
	}

	out := &Listed{Text: plural.Count(number, "file", "files") + " with " + megabytes(bytes) + " MB", Files: []Row{}}
	for _, file := range largest(all) {
		out.Files = append(out.Files, Row{fileid.Public(file.ID), file.Owner, file.Name, megabytes(file.Size), file.Time.UTC().Truncate(time.Second)})
	}
	if int64(len(out.Files)) < number {
		out.More = true
		out.Text += fmt.Sprintf("; the %d largest are shown", len(out.Files))
	}
	return out, nil
}

func largest(all []state.File) []state.File {
	slices.SortFunc(all, func(a, b state.File) int { return int(max(min(b.Size-a.Size, 1), -1)) })
	return all[:min(len(all), maxListed)]
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f", float64(n)/(1<<20)) }

func noSuchFile(op, text string) error {
	return fault.New(fault.NotFound, op, text, "file not found; list the files with muster file list")
}

// Which names a file.
type Which struct {
	File string `json:"file" label:"File ID or URL" arg:"" help:"File ID or download URL."`
}

// Shown is all there is to know about a file.
type Shown struct {
	ID      string    `json:"id"`
	Owner   string    `json:"owner"`
	Name    string    `json:"name"`
	Type    string    `json:"type"`
	MB      string    `json:"mb"`
	Digest  string    `json:"sha256"`
	Added   time.Time `json:"added"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
	Held    string    `json:"held,omitempty"`
	Nodes   []string  `json:"nodes,omitempty"`
	Object  string    `json:"object,omitempty"`
}

func (f *Feature) opShow(_ context.Context, in *Which) (*Shown, error) {
	file, ok := f.lookup(in.File)
	if !ok {
		return nil, noSuchFile("file.show", in.File)
	}
	out := &Shown{ID: fileid.Public(file.ID), Owner: file.Owner, Name: file.Name, Type: file.Type, MB: megabytes(file.Size), Digest: fmt.Sprintf("%x", file.Digest),
		Added: file.Time.UTC().Truncate(time.Second)}
	if end, expires := f.deletionGuard().FileExpires(itemOf(file)); expires {
		out.Expires = end.UTC().Truncate(time.Second)
	}
	switch file.Verdict {
	case state.Awaited:
		out.Held = "until it is checked"
	case state.Refused:
		out.Held = "back: " + fileid.Redact(file.Reason)
	}
	if !f.served(file) {
		out.Held = "only for compliance exports"
	}
	out.Object = strings.ReplaceAll(file.Object, file.ID, out.ID+"*")
	for _, id := range file.Holders {
		out.Nodes = append(out.Nodes, f.nodeName(id))
	}
	return out, nil
}

// Doomed says what is to be deleted.
type Doomed struct {
	Files []string `json:"files" label:"File IDs or URLs" arg:"" optional:"" audited:"" help:"File IDs or download URLs."`
	User  string   `json:"user" label:"User" account:"any" also:"former" help:"Delete all files of this user."`
}

// Deleted says what was deleted.
type Deleted struct {
	operation.Sentence
}

func (f *Feature) opDelete(ctx context.Context, in *Doomed) (*Deleted, error) {
	ids := map[string]bool{}
	for _, text := range in.Files {
		file, ok := f.lookup(text)
		if !ok {
			return nil, fault.New(fault.NotFound, "file.delete", text, "file "+text+" not found; list the files with muster file list")
		}
		ids[file.ID] = true
	}
	if in.User != "" {
		owner, err := f.parseOwner(in.User)
		if err != nil {
			return nil, err
		}
		for _, file := range state.Of(f.r.State(), owner) {
			ids[file.ID] = true
		}
	} else if len(ids) == 0 {
		return nil, fault.New(fault.BadRequest, "file.delete", "", "specify file IDs or URLs, or an owner with --user")
	}
	doomed := f.newDeletion()
	for id := range ids {
		file, ok := state.Get(f.r.State(), id)
		if !ok {
			continue
		}
		if reason := doomed.add(file, compliance.Removal); reason != compliance.Deletable {
			return nil, mustStay(id, reason, "")
		}
	}
	if id, reason := doomed.decide(ctx, f.newClaims()); reason != compliance.Deletable {
		return nil, mustStay(id, reason, " on this or a peer cluster")
	}
	if in.User != "" {
		operation.NameTargets(ctx, slices.Sorted(maps.Keys(ids)))
	}
	if err := doomed.commit(ctx); err != nil {
		return nil, err
	}
	text := plural.Count(len(doomed.remove), "file deleted.", "files deleted.")
	if doomed.retained > 0 {
		text += " " + plural.Count(doomed.retained, "file", "files") + " withdrawn from download and retained for compliance exports until the linking records expire."
	}
	if doomed.unconfirmed > 0 {
		text += " " + plural.Count(doomed.unconfirmed, "file", "files") + " withdrawn from download and retained until every peer cluster has answered; see muster status peer."
	}
	return &Deleted{operation.Sentence{Text: text}}, nil
}

func mustStay(id string, reason compliance.Reason, where string) error {
	id = fileid.Public(id)
	return fault.New(fault.Conflict, "file.delete", id, "nothing was deleted, because file "+id+" must stay: "+string(reason)+where+"; "+remedies[reason])
}

// remedies say what lets a protected file be deleted.
var remedies = map[compliance.Reason]string{
	compliance.OnHold:       "a compliance officer must release the hold first",
	compliance.HoldSecuring: "retry when muster compliance holds shows it as secured",
	compliance.Adopting:     "see muster status postgresql",
	compliance.Attached:     "its download link can be revoked",
}
