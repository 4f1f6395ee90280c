package backups

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/internal/admin/backupsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/internal/silence"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/router/secret"
)

// Questions to nodes.
const (
	askList  rpc.Node[rpc.None, *backupfile.Folder] = "backups.list"
	askCheck rpc.Node[order, refusal]               = "backups.check"

	askTime = 5 * time.Second
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(slices.Concat(secret.Operations[backupsapi.Done](storedPassphrase, f.passphraseOwner), secret.Operations[backupsapi.Done](destinationCredential, f.destinationOwner)),
		operation.New("backup.list", operation.Administrator, "List stored backups with their restorable time ranges and verification results.", f.list),
		operation.New("backup.check", operation.Administrator, "Verify a stored backup and show its contents.", f.checkKept),
		backupsapi.OpWrite.Handle(f.writeNow),
		operation.Assess(operation.New("backup.expire", operation.Administrator, "Delete expired backups and their archived log from this node's backup repository.", f.expireNow, operation.Changes,
			operation.Destroys("This permanently deletes the expired backups and their archived log.")), expiryLoss),
		operation.New("backup.delete", operation.Administrator, "Delete a backup from this node's backup repository.", f.deleteBackup, operation.Changes,
			operation.Destroys("This permanently deletes the backup.")),
		operation.New("backup.init", operation.Administrator, "Resume backups after their storage was lost or replaced: create a repository at this node's backup location, or adopt the one found there.", f.initRepository, operation.Changes),
		backupsapi.OpConfirmRestore.Handle(f.confirmRestore),
		operation.New("backup.test", operation.Administrator, "Test this node's access to the backup directory or backup.destination.", f.test),
	)
}

// Kept are the backups of all nodes.
type Kept struct {
	operation.Remark
	Backups []backupfile.File `json:"backups"`

	// Notes say why the backups are retained, and what a copy of them must include.
	Notes []string `json:"notes,omitempty"`

	// Repositories lists the IDs of the repositories in use.
	Repositories []string `json:"repositories,omitempty"`

	// RestoredFrom lists the IDs of the clusters whose backups this one has inherited.
	RestoredFrom []string `json:"restored_from,omitempty"`

	// UnreadableFiles is the number of uploaded files that the latest backup by the answering node lacks.
	UnreadableFiles int64 `json:"unreadable_files,omitempty"`
}

func (f *Feature) answerList(rpc.None) *backupfile.Folder {
	if f.host == nil {
		return nil
	}
	out := backupfile.Folder{Node: f.node(), Path: f.folder(), Daily: f.r.Live().String(state.Daily), Repository: f.attachment(f.r.Node()).Repository}
	if f.destination() != "" {
		out.Daily, out.Repository = "", ""
	}
	out.Retention, out.Keep = state.Retention(f.r.State(), f.r.Node())
	out.Failures, out.OffDataDisk = f.failures(), f.offDataDisk()
	var err error
	if out.Backups, err = f.local(); err != nil {
		out.Problem, out.Missing = fault.Explain(err), isMissing(err)
	}
	return &out
}

// Folders asks all nodes for their backups, and adds those at the destination under this node's name. It notes the
// silent nodes in ctx.
func (f *Feature) Folders(ctx context.Context) (all []backupfile.Folder) {
	reports, _ := f.r.Survey(ctx, askTime, askList, rpc.None{})
	for _, one := range reports {
		if one.Value != nil {
			all = append(all, *one.Value)
		}
	}
	slices.SortFunc(all, func(a, b backupfile.Folder) int { return strings.Compare(a.Node, b.Node) })
	if url := f.destination(); url != "" && f.host != nil {
		remote := f.remoteFolder(context.WithoutCancel(ctx), url)
		remote.Backups = finished(remote.Backups, backupfile.Latest(all))
		all = append(all, remote)
	}
	return all
}

func (f *Feature) remoteFolder(ctx context.Context, url string) backupfile.Folder {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	out := backupfile.Folder{Node: f.node(), Path: url, OffDataDisk: true, Repository: f.attachment(f.r.Node()).Repository}
	out.Retention, out.Keep = state.Retention(f.r.State(), f.r.Node())
	var err error
	if out.Backups, err = f.stored(ctx, shownAge); err != nil {
		out.Problem, out.Missing = fault.Explain(err), isMissing(err)
	}
	f.annotate(out.Backups)
	for i := range out.Backups {
		out.Backups[i].Remote = url
	}
	return out
}

func (f *Feature) list(ctx context.Context, _ *operation.None) (*Kept, error) {
	folders := f.Folders(ctx)
	out := &Kept{Backups: backupfile.Latest(folders), RestoredFrom: f.owner().Sources}
	var problems []string
	for _, one := range folders {
		if one.Repository != "" && !slices.Contains(out.Repositories, one.Repository) {
			out.Repositories = append(out.Repositories, one.Repository)
		}
		out.addNotes(notes(one)...)
		if one.Missing && slices.ContainsFunc(out.Backups, func(b backupfile.File) bool { return strayIn(one, b) }) {
			out.addNotes(one.Node + ": " + one.Problem + ".")
		} else if one.Problem != "" {
			problems = append(problems, one.Node+": "+one.Problem)
		}
	}
	out.Text = strings.Join(problems, "; ")
	f.mu.Lock()
	defer f.mu.Unlock()
	out.UnreadableFiles = f.unreadable
	return out, nil
}

// Chosen names a backup.
type Chosen struct {
	Name       string `json:"name" label:"Name" arg:"" help:"Backup name, as shown by muster backup list."`
	Node       string `json:"node" label:"Node" help:"Node that stores the backup. Required only if the name is ambiguous."`
	Passphrase string `json:"passphrase" label:"Passphrase" secret:"" help:"Backup passphrase (default: the stored one)."`
}

// order is what one node asks of another.
type order struct {
	Name       string         `json:"name"`
	Passphrase string         `json:"passphrase"`
	By         string         `json:"by"`
	Surface    string         `json:"surface"`
	Role       operation.Role `json:"role"`
}

// refusal says why a check did not begin.
type refusal struct {
	Code fault.Code `json:"code,omitzero"`
	Text string     `json:"text,omitzero"` // "": it did begin
}

func (f *Feature) answerCheck(o order) refusal {
	ctx := operation.As(context.Background(), operation.Caller{Name: o.By, Surface: o.Surface, Role: o.Role})
	if err := f.checkHere(ctx, o.Name, o.Passphrase); err != nil {
		return refusal{fault.CodeOf(err), fault.Explain(err)}
	}
	return refusal{}
}

// checkHere begins to check a backup of this node's folder.
func (f *Feature) checkHere(ctx context.Context, name, passphrase string) error {
	if f.host == nil {
		return errNoFolder
	}
	passphrase, err := f.orDaily(passphrase)
	if err != nil {
		return err
	}

	// Listed first, so that a file that replaces it meanwhile does not get the verdict on the one that was opened.
	stored, _, _ := backupstore.Inventory(ctx, f.directory()) // opening reports any failure
	if remote, _ := f.stored(ctx, shownAge); f.destination() != "" {
		stored = append(stored, remote...)
	}
	file, err := f.open(ctx, name)
	if err != nil {
		return err
	}

	listed := backupfile.File{Name: name, Bytes: file.size}
	if i := slices.IndexFunc(stored, func(b backupfile.File) bool { return b.Name == name }); i >= 0 {
		listed = stored[i]
	}
	_, err = f.begin(ctx, listed, file, file.store, passphrase)
	return err
}

// orDaily returns a passphrase, or that of daily backups for none.
func (f *Feature) orDaily(passphrase string) (string, error) {
	if passphrase != "" {
		return passphrase, nil
	}
	passphrase, err := f.vault.Open(secretName)
	if err == nil && passphrase == "" {
		err = fault.New(fault.NotAcceptable, "backup.check", "", "no passphrase was given and none is stored; give the backup's passphrase, or store it with muster secret set backup-passphrase")
	}
	return passphrase, err
}

var errNoFolder = fault.New(fault.Unavailable, "backup.check", "", "backups are not available on this node")

// Check has a node begin to check a backup that it keeps. Folders tells how far that is.
func (f *Feature) Check(ctx context.Context, node, name, passphrase string) error {
	n, ok := cluster.NodeByName(f.r.State(), node)
	if !ok {
		return fault.New(fault.NotFound, "backup.check", node, "there is no node "+node)
	}
	by := operation.CallerOf(ctx)
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	no, err := f.r.CallNode(ctx, n.ID, askCheck, order{name, passphrase, by.Name, by.Surface, by.Role})
	if err != nil {
		return err
	}
	if no.Text != "" {
		return fault.New(no.Code, "backup.check", name, no.Text)
	}
	return nil
}

// Kept opens a backup in this node's directory or at the destination, and returns its size; negative if it is unknown.
func (f *Feature) Kept(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if f.host == nil {
		return nil, 0, errNoFolder
	}
	file, err := f.open(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	return f.download(ctx, name, file)
}

// CheckHanded checks a backup that somebody hands over and that is not kept. It
// returns when it needs no more of r; Folders tells what comes of it. done is
// closed then.
func (f *Feature) CheckHanded(ctx context.Context, name string, r io.Reader, passphrase string) (done <-chan struct{}, err error) {
	if f.host == nil {
		return nil, errNoFolder
	}
	if passphrase, err = f.orDaily(passphrase); err != nil {
		return nil, err
	}
	in, out := io.Pipe()
	done, err = f.begin(ctx, backupfile.File{Name: name, Written: time.Now(), Handed: true}, in, nil, passphrase)
	if err != nil {
		return nil, err
	}
	_, err = io.Copy(out, r)
	out.CloseWithError(err) // nil: the end
	if err == io.ErrClosedPipe {
		err = nil // what came was enough to know
	}
	return done, err
}

const (
	waitTime = 20 * time.Second // of an operation for a check: answers must come within half a minute
	waitStep = 200 * time.Millisecond
)

func (f *Feature) checkKept(ctx context.Context, in *Chosen) (*backupfile.File, error) {
	ctx, silent := silence.Watch(ctx)
	find := func() (found *backupfile.File, several bool) {
		folders := slices.DeleteFunc(f.Folders(ctx), func(one backupfile.Folder) bool { return in.Node != "" && in.Node != one.Node })
		for _, one := range backupfile.Latest(folders) {
			if one.Name == in.Name && !one.Handed && !one.Partial {
				several = found != nil
				found = &one
			}
		}
		return found, several
	}
	file, several := find()
	switch {
	case file == nil && len(silent.Names()) > 0:
		return nil, fault.New(fault.Unavailable, "backup.check", in.Name, "none of the nodes that answer has the backup "+in.Name+"; try again when all nodes are running")
	case file == nil:
		return nil, fault.New(fault.NotFound, "backup.check", in.Name, "there is no stored backup "+in.Name+"; see muster backup list")
	case several:
		return nil, fault.New(fault.BadRequest, "backup.check", in.Name, "several nodes store a backup "+in.Name+"; select one with --node")
	}
	in.Node = file.Node
	if err := f.Check(ctx, file.Node, file.Name, in.Passphrase); err != nil {
		return nil, err
	}
	for end := time.Now().Add(waitTime); time.Now().Before(end) && ctx.Err() == nil; {
		if file, _ = find(); file == nil || file.Check != nil && file.Check.Result != backupfile.Running {
			break
		}
		select {
		case <-time.After(waitStep):
		case <-ctx.Done():
		}
	}
	if file == nil {
		return nil, fault.New(fault.NotFound, "backup.check", in.Name, "the backup was deleted during verification; choose another one from muster backup list")
	}
	return file, nil
}

// WriteNow begins to write a backup into this node's folder. Folders tells how far that is, and an alarm if it fails.
func (f *Feature) WriteNow(passphrase string) error {
	switch {
	case f.host == nil:
		return errNoFolder
	case f.destination() != "" && f.guarded():
		return backupstore.ErrProtected
	case passphrase != "" && len(passphrase) < backupfile.MinPassphrase:
		return errShort
	case passphrase == "" && !f.hasPassphrase():
		return errNoPassphrase
	}
	reserved := make(chan error, 1)
	started := f.background(func(ctx context.Context) {
		record, err := f.reserve(backupfile.Manual)
		if reserved <- err; err == nil {
			_ = f.write(ctx, record, passphrase) // it raises an alarm
		}
	})
	if !started {
		return errNoFolder
	}
	return <-reserved
}

var (
	errShort        = fault.New(fault.NotAcceptable, "backup.passphrase", "", fmt.Sprintf("the passphrase needs at least %d characters", backupfile.MinPassphrase))
	errNoPassphrase = fault.New(fault.NotAcceptable, "backup.write", "", textBackupNoPassphrase.Text())
)

func (f *Feature) hasPassphrase() bool {
	text, err := f.vault.Open(secretName)
	return err == nil && text != ""
}

func (f *Feature) writeNow(ctx context.Context, in *backupsapi.Written) (*backupsapi.Done, error) {
	if err := f.WriteNow(in.Passphrase); err != nil {
		return nil, err
	}

	text := "Writing a backup to " + f.location() + ". muster backup list shows when it is complete."
	if _, keep := state.Retention(f.r.State(), f.r.Node()); keep == 0 {
		text += " It is " + manualRule + "."
	}
	if f.destination() == "" { // a destination may be slow, and is checked in the background
		if _, err := f.identify(ctx, f.directory()); isMissing(err) {
			text += " Warning: " + fault.Explain(err) + "."
		}
	}
	return &backupsapi.Done{Text: text}, nil
}

// HasPassphrase reports whether daily backups have one.
func (f *Feature) HasPassphrase() bool { return f.host != nil && f.hasPassphrase() }

var storedPassphrase = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "backup_passphrase", Name: secretName, About: "passphrase that encrypts stored backups"}},
	Field:   "passphrase", FieldLabel: "Passphrase", FieldHelp: "New passphrase. Store it outside the cluster too: a restore requires it.",
	Set: secret.Action{Operation: "backup.passphrase", Help: "Set the passphrase that encrypts scheduled and stored backups, and start the schedule unless backup.daily is set.",
		Done: "The passphrase is stored. Backups now run daily at " + state.UsualTime + ", unless backup.daily says otherwise."},
	Delete: secret.Action{Operation: "backup.forget", Help: "Delete the stored backup passphrase.",
		Done: "The passphrase is deleted."},
})

func (f *Feature) passphraseOwner(string) secret.Owner {
	return secret.Owner{Router: f.r, With: f.startSchedule, After: f.wakeSchedule.Send, Check: func(passphrase string) error {
		if f.host == nil {
			return errNoFolder
		}
		if len(passphrase) < backupfile.MinPassphrase {
			return errShort
		}
		return nil
	}}
}
