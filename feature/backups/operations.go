package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/internal/backupfile"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Questions to nodes.
const (
	askList  = "backups.list"
	askCheck = "backups.check"
	askTime  = 5 * time.Second
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("backup.list", operation.Administrator, "List the backups that the nodes keep, with what a check said of them.", f.list),
		operation.New("backup.check", operation.Administrator, "Have a node check a backup that it keeps: whether it can be restored, and what is in it.", f.checkKept),
		operation.Change("backup.write", operation.Administrator, "Have this node write a backup into its folder now.", f.writeNow),
		operation.Change("backup.passphrase", operation.Administrator, "Set the passphrase of the backups that nodes write into their folders.", f.setPassphrase),
		operation.Change("backup.confirm-restore", operation.Administrator, "Confirm that this restored cluster replaces the original, which lets it delete and overwrite data in S3, SFTP and CUCM.", f.confirmRestore),
		operation.Change("backup.forget", operation.Administrator, "Forget that passphrase.", f.forgetPassphrase),
	}
}

// Nothing goes into an operation.
type Nothing struct{}

// Kept are the backups of all nodes.
type Kept struct {
	Text    string            `json:"text,omitempty"`
	Backups []backupfile.File `json:"backups"`
}

func (f *Feature) answerList([]byte) []byte {
	if f.host == nil {
		return nil
	}
	out := backupfile.Folder{Node: f.node(), Path: f.folder(), Daily: f.r.Live().String(setDaily), Keep: int(f.r.Live().Int(setKeep))}
	var err error
	if out.Backups, err = f.local(); err != nil {
		out.Problem = fault.Public(err)
	}
	answer, _ := json.Marshal(out) // texts and numbers always can be
	return answer
}

// Folders asks all nodes for their backups. Those of an older release say nothing.
func (f *Feature) Folders(ctx context.Context) (all []backupfile.Folder) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, answer := range f.r.AskNodes(ctx, askList, nil) { // order: sorted below
		var one backupfile.Folder
		if len(answer) > 0 && json.Unmarshal(answer, &one) == nil {
			all = append(all, one)
		}
	}
	slices.SortFunc(all, func(a, b backupfile.Folder) int { return strings.Compare(a.Node, b.Node) })
	return all
}

func (f *Feature) list(ctx context.Context, _ *Nothing) (*Kept, error) {
	folders := f.Folders(ctx)
	out := &Kept{Backups: backupfile.Latest(folders)}
	var problems []string
	for _, one := range folders {
		if one.Problem != "" {
			problems = append(problems, one.Node+": "+one.Problem)
		}
	}
	out.Text = strings.Join(problems, "; ")
	return out, nil
}

// Chosen names a backup.
type Chosen struct {
	Name       string `json:"name" arg:"" help:"Name of the backup, as muster backup list shows it."`
	Node       string `json:"node" help:"Node that keeps it. Only needed if several have one of that name."`
	Passphrase string `json:"passphrase" secret:"" help:"Its passphrase. Without one, that of daily backups."`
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
	Code fault.Code `json:"code"`
	Text string     `json:"text"`
}

func (f *Feature) answerCheck(body []byte) []byte {
	var o order
	err := json.Unmarshal(body, &o)
	if err == nil {
		err = f.checkHere(operation.As(context.Background(), operation.Caller{Name: o.By, Surface: o.Surface, Role: o.Role}), o.Name, o.Passphrase)
	}
	if err == nil {
		return []byte("{}")
	}
	answer, _ := json.Marshal(refusal{fault.CodeOf(err), fault.Public(err)})
	return answer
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
	file, err := backupfile.Open(f.folder(), name)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return fault.Wrap(err, fault.Internal, "backup.check", name)
	}
	_, err = f.begin(ctx, backupfile.File{Name: name, Bytes: info.Size(), Written: info.ModTime()}, file, passphrase)
	return err
}

// orDaily returns a passphrase, or that of daily backups for none.
func (f *Feature) orDaily(passphrase string) (string, error) {
	if passphrase != "" {
		return passphrase, nil
	}
	passphrase, err := f.host.Open(secretName)
	if err == nil && passphrase == "" {
		err = fault.New(fault.NotAcceptable, "backup.check", "", "the passphrase is missing, and none is set for daily backups")
	}
	return passphrase, err
}

var errNoFolder = fault.New(fault.Unavailable, "backup.check", "", "this node keeps no backups")

// Check has a node begin to check a backup that it keeps. Folders tells how far that is.
func (f *Feature) Check(ctx context.Context, node, name, passphrase string) error {
	n, ok := cluster.NodeByName(f.r.State(), node)
	if !ok {
		return fault.New(fault.NotFound, "backup.check", node, "no node is called "+node)
	}
	by := operation.CallerOf(ctx)
	body, err := json.Marshal(order{name, passphrase, by.Name, by.Surface, by.Role})
	if err != nil {
		return fault.Wrap(err, fault.BadRequest, "backup.check", name)
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := f.r.AskNode(ctx, n.ID, askCheck, body)
	if err != nil {
		return err
	}
	var no refusal
	if err := json.Unmarshal(answer, &no); err != nil {
		return fault.Wrap(err, fault.Internal, "backup.check", name)
	}
	if no.Text != "" {
		return fault.New(no.Code, "backup.check", name, no.Text)
	}
	return nil
}

// Kept opens a backup of this node's folder.
func (f *Feature) Kept(name string) (*os.File, error) {
	if f.host == nil {
		return nil, errNoFolder
	}
	return backupfile.Open(f.folder(), name)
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
	done, err = f.begin(ctx, backupfile.File{Name: name, Written: time.Now(), Handed: true}, in, passphrase)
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
	find := func() (found *backupfile.File, several bool) {
		for _, one := range backupfile.Latest(f.Folders(ctx)) {
			if one.Name == in.Name && (in.Node == "" || in.Node == one.Node) && !one.Handed && !one.Partial {
				several = found != nil
				found = &one
			}
		}
		return found, several
	}
	file, several := find()
	switch {
	case file == nil:
		return nil, fault.New(fault.NotFound, "backup.check", in.Name, "no node keeps a backup "+in.Name+": muster backup list shows them")
	case several:
		return nil, fault.New(fault.BadRequest, "backup.check", in.Name, "several nodes keep a backup "+in.Name+": name one of them")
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
		return nil, fault.New(fault.NotFound, "backup.check", in.Name, "the backup is gone")
	}
	return file, nil
}

// Written says which passphrase a backup gets.
type Written struct {
	Passphrase string `json:"passphrase" secret:"" help:"Its passphrase. Without one, that of daily backups."`
}

// Done says what was done.
type Done struct {
	Text string `json:"text"`
}

// WriteNow begins to write a backup into this node's folder. Folders tells how far that is, and an alarm if it fails.
func (f *Feature) WriteNow(passphrase string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.ctx == nil || f.host == nil:
		return errNoFolder
	case f.writes != nil:
		return errWriting
	case passphrase != "" && len(passphrase) < backupfile.MinPassphrase:
		return errShort
	case passphrase == "" && !f.hasPassphrase():
		return errNoPassphrase
	}
	ctx := f.ctx
	f.work.Go(func() { _ = f.write(ctx, passphrase) }) // an alarm tells
	return nil
}

var (
	errShort        = fault.New(fault.NotAcceptable, "backup.passphrase", "", fmt.Sprintf("the passphrase needs at least %d characters", backupfile.MinPassphrase))
	errNoPassphrase = fault.New(fault.NotAcceptable, "backup.write", "", "there is no passphrase for it: muster backup passphrase sets one")
)

func (f *Feature) hasPassphrase() bool {
	text, err := f.host.Open(secretName)
	return err == nil && text != ""
}

func (f *Feature) writeNow(_ context.Context, in *Written) (*Done, error) {
	if err := f.WriteNow(in.Passphrase); err != nil {
		return nil, err
	}
	return &Done{"The backup is being written into " + f.folder() + ". muster backup list shows when it is complete."}, nil
}

// Secret is a new passphrase.
type Secret struct {
	Passphrase string `json:"passphrase" secret:"" required:"" help:"The passphrase. Keep it elsewhere too: without it no backup can be read."`
}

// SetPassphrase seals the passphrase of the backups that nodes write into their folders.
func (f *Feature) SetPassphrase(ctx context.Context, passphrase string) error {
	if f.host == nil {
		return errNoFolder
	}
	if len(passphrase) < backupfile.MinPassphrase {
		return errShort
	}
	sealed, err := f.host.Seal(secretName, passphrase)
	if err != nil {
		return err
	}
	return f.r.Propose(ctx, cluster.SecretEntry(secretName, sealed))
}

// HasPassphrase reports whether daily backups have one.
func (f *Feature) HasPassphrase() bool { return f.host != nil && f.hasPassphrase() }

func (f *Feature) setPassphrase(ctx context.Context, in *Secret) (*Done, error) {
	if err := f.SetPassphrase(ctx, in.Passphrase); err != nil {
		return nil, err
	}
	return &Done{"The passphrase is set. muster settings set backup.daily 02:30 has every node write a backup then."}, nil
}

func (f *Feature) forgetPassphrase(ctx context.Context, _ *Nothing) (*Done, error) {
	return &Done{"The passphrase is forgotten."}, f.r.Propose(ctx, cluster.SecretEntry(secretName, nil))
}
