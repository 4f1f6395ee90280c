package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/node"
	"muster/edges/http/adminapi"
	"muster/feature/operations/backups"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/format/typo"
	"muster/internal/operation"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
	"muster/replication/pki"
)

type backupCmd struct {
	Create backupCreateCmd `cmd:"" default:"withargs" help:"Write a backup of the running cluster to a file. This is the default subcommand."`
	Verify backupVerifyCmd `cmd:"" help:"Verify a backup with its archived log and uploaded files, without a running node."`
	Export backupExportCmd `cmd:"" help:"Copy a stored full backup into a single file that restores on its own, without a running node."`
	List   backupListCmd   `cmd:"" help:"List stored backups with their restorable time ranges and verification results."`
	Check  backupCheckCmd  `cmd:"" help:"Verify a stored backup and show its contents."`

	kong.Plugins // commands of declared operations
}

// passphraseFlag says where a backup's passphrase comes from, besides MUSTER_PASSPHRASE and the terminal.
type passphraseFlag struct {
	PassphraseFile string `type:"path" placeholder:"FILE" help:"File whose first line is the passphrase (default: $$MUSTER_PASSPHRASE, else a prompt)."`
}

type backupCreateCmd struct {
	File string `arg:"" help:"Backup file to create, or - for standard output. If it is a directory, the file name is generated."`
	passphraseFlag
	Keep       int  `placeholder:"N" help:"After a backup to a directory, delete all but this cluster's latest N backup files. Backups that nodes have stored there are not affected."`
	Files      bool `default:"true" negatable:"" help:"Include uploaded files (default), or omit them."`
	NoMessages bool `help:"Omit message archives and offline messages."`
	Quiet      bool `short:"q" help:"Do not show progress."`
}

// Run takes a backup of the running cluster.
func (c *backupCreateCmd) Run(a *app) error {
	status, err := c.inFolder(a)
	if err != nil {
		return err
	}
	if err := c.check(a); err != nil {
		return err
	}
	passphrase, _, err := a.passphrase(c.PassphraseFile, true)
	if err != nil {
		return err
	}
	body, total, err := a.node.Download(a.ctx, adminapi.OpBackupCreate.Operation, adminapi.CreateBackup{Body: adminapi.BackupRequest{Passphrase: passphrase, NoMessages: c.NoMessages, Files: &c.Files}})
	if err != nil {
		return err
	}
	defer body.Close()
	in := &meter{in: body, out: a.errs, quiet: c.Quiet, total: total}
	if c.File == pipe {
		err = c.send(a, in)
	} else if err = c.save(in); err == nil {
		fmt.Fprintf(a.out, "%s: %s\n", c.File, humanBytes(in.n))
	}
	if err == nil && c.Files {
		err = checkComplete(a)
	}
	switch {
	case err != nil || status.ClusterID == "":
		return err
	case !status.Restored:
		return c.tidy(a, status)
	case c.Keep > 0:
		fmt.Fprintln(a.errs, "no old backups were deleted: this restored cluster awaits muster backup confirm-restore")
	}
	return nil
}

// tidy records the cluster's lineage in the directory, and applies --keep.
func (c *backupCreateCmd) tidy(a *app, status adminapi.Status) error {
	var kept backups.Kept
	if err := a.operate(a.ctx, "backup.list", &operation.None{}, &kept); err != nil {
		return err
	}
	dir := backupstore.Directory{Path: filepath.Dir(c.File)}
	owner := backupstore.Owner{Name: status.Cluster, ID: status.ClusterID, Sources: kept.RestoredFrom}
	if err := owner.RecordLineage(a.ctx, dir); err != nil || c.Keep == 0 {
		return err
	}
	backupstore.Sweep(a.ctx, dir)
	if err := backupstore.Thin(a.ctx, dir, owner, c.Keep); err != nil {
		return fault.New(fault.Forbidden, "backup", dir.Path, "the backup was written, but old backups remain: "+fault.Explain(err))
	}

	explainRemaining(a.ctx, a.errs, dir, c.Keep)
	return nil
}

// explainRemaining says why a directory has more backups than --keep. That is only advice, so it cannot fail.
func explainRemaining(ctx context.Context, w io.Writer, dir backupstore.Directory, keep int) {
	if left, err := backupstore.Backups(ctx, dir); err == nil && len(left) > keep {
		fmt.Fprintf(w, "%d backups remain in %s: --keep deletes only this cluster's files from muster backup DIRECTORY. "+
			"muster backup list says why stored backups are retained, and muster backup delete deletes one\n", len(left), dir.Path)
	}
}

// checkComplete fails if the backup that the node has just written lacks uploaded files.
func checkComplete(a *app) error {
	var kept backups.Kept
	if err := a.operate(a.ctx, "backup.list", &operation.None{}, &kept); err != nil || kept.UnreadableFiles == 0 {
		return err
	}
	return fault.New(fault.Unavailable, "backup", "", "the backup can be restored, but lacks "+plural.Count(kept.UnreadableFiles, "uploaded file", "uploaded files")+
		" that no node could supply; muster file problems lists them. Start the nodes that are down, or remove lost files with muster file delete, and back up again")
}

// inFolder names the file if a directory was given, and then returns the cluster's status.
func (c *backupCreateCmd) inFolder(a *app) (s adminapi.Status, err error) {
	if c.Keep < 0 {
		return s, fault.New(fault.BadRequest, "backup", c.File, "--keep needs a number above 0")
	}
	if backupstore.IsURL(c.File) {
		return s, fault.New(fault.BadRequest, "backup", "", "to back up to S3 or SFTP, set backup.destination to the URL and run muster backup write")
	}
	info, err := os.Stat(c.File)
	if err != nil || !info.IsDir() {
		if c.Keep > 0 {
			return s, fault.New(fault.BadRequest, "backup", c.File, "--keep requires an existing directory; "+c.File+" is not a directory")
		}
		return s, nil
	}
	if s, err = call(a, adminapi.OpClusterStatus, operation.None{}); err != nil {
		return s, err
	}
	c.File = filepath.Join(c.File, backupfile.TaggedName(s.Cluster, s.ClusterID, time.Now()))
	return s, nil
}

// check refuses what would be in the way, before anybody has typed a passphrase.
func (c *backupCreateCmd) check(a *app) error {
	if word := typo.Nearest(c.File, "verify", "create", "restore"); word != "" {
		return fault.New(fault.BadRequest, "backup", c.File, fmt.Sprintf("there is no command %s, did you mean %q? To write a backup file with that name, use ./%s", c.File, word, c.File))
	}
	return checkBackupOutput(a, c.File)
}

// checkBackupOutput refuses a terminal and an existing file.
func checkBackupOutput(a *app, file string) error {
	if file == pipe {
		if f, ok := a.out.(*os.File); ok && isTerminal(f) {
			return fault.New(fault.BadRequest, "backup", "", "refusing to write a backup to a terminal; redirect the output or name a file")
		}
		return nil
	}
	if _, err := os.Lstat(file); err == nil {
		return fault.New(fault.Conflict, "backup", file, file+" exists already; choose another name")
	}
	return nil
}

// save writes the stream beside its place and moves it there when it is complete and on disk.
func (c *backupCreateCmd) save(in io.Reader) error {
	err := backupfile.Write(c.File, func(w io.Writer) error {
		_, err := io.Copy(w, in)
		return err
	})
	var known *fault.Error
	if err == nil || errors.As(err, &known) {
		return err
	}
	return brokenOff(err, filepath.Dir(c.File), "the partial file was deleted")
}

// meter shows how much has been read.
type meter struct {
	in    io.Reader
	out   io.Writer
	quiet bool
	total int64 // that are to come; not positive: unknown
	n     int64
	shown time.Time
}

// Read implements io.Reader.
func (m *meter) Read(p []byte) (int, error) {
	n, err := m.in.Read(p)
	m.n += int64(n)
	if done := err != nil; !m.quiet && (done || time.Since(m.shown) > 200*time.Millisecond) {
		m.shown = time.Now()
		fmt.Fprintf(m.out, "\r%s ", humanBytes(m.n))
		if m.total > 0 {
			fmt.Fprintf(m.out, "of %s ", humanBytes(m.total))
		}
		if done {
			fmt.Fprintln(m.out)
		}
	}
	return n, err
}

type backupVerifyCmd struct {
	backupSource
	JSON  bool `help:"Print JSON."`
	Quiet bool `short:"q" help:"Do not show progress."`
}

// Run verifies the backup.
func (c *backupVerifyCmd) Run(a *app) error {
	return c.read(a, func(in backup.Input, passphrase pki.Secret) error {
		in.Replay = max(in.Replay, backup.ReplayIfPresent)
		m, err := backup.Verify(a.ctx, in, passphrase, node.BackupMachines(), a.progress(c.Quiet))
		if err != nil {
			return err
		}
		if c.JSON {
			return printJSON(a.out, m)
		}
		verdict := "is intact"
		if u := m.UploadReport; m.Uploads != nil && !u.Unchecked && u.Present < u.Listed {
			verdict = "can be restored, but lacks uploaded files"
		}
		fmt.Fprintf(a.out, "%s %s: %s", in.Path, verdict, describeBackup(m))
		if m.Needs != "" {
			fmt.Fprintf(a.out, "  this file does not restore alone: it needs the directory %s next to it; muster backup export creates a single file\n", m.Needs)
		}
		return nil
	})
}

// describeUploads says which uploaded files a backup has.
func describeUploads(r *backup.Report) (text string) {
	switch u := r.UploadReport; {
	case u.Unchecked:
		text = fmt.Sprintf("  uploaded files: %d in the directory %s, not verified\n", u.Listed, r.Uploads.Pool)
	case r.Uploads != nil && u.Present < u.Listed:
		text = fmt.Sprintf("  uploaded files: only %d of %d\n", u.Present, u.Listed)
	case r.Uploads != nil:
		text = fmt.Sprintf("  uploaded files: %d of %d, %s\n", u.Present, u.Listed, humanBytes(r.Uploads.Bytes))
	case u.Listed > 0:
		text = fmt.Sprintf("  uploaded files: %d not included\n", u.Listed)
	}
	if n := r.UploadReport.External; n > 0 {
		text += fmt.Sprintf("  uploaded files in S3: %d; they stay in files.bucket and are not included\n", n)
	}
	return text
}

const aloneText = "the node had no Raft leader during this backup; recently committed changes may be missing"

// describeBackup says in one line per log what is in a backup.
func describeBackup(r *backup.Report) string {
	text := fmt.Sprintf("cluster %s (%s) of %s, written by release %s\n  control log at index %d, %d tables, %s\n",
		r.ClusterName, r.ClusterID, clock(r.Created), r.Software, r.Index, len(r.Tables), humanBytes(r.Size()))
	if m := r.Messages; m != nil {
		text += fmt.Sprintf("  message log at index %d, %d tables, %s\n", m.Index, len(m.Tables), humanBytes(m.Size()))
	} else {
		text += "  no messages\n"
	}
	var counts []string
	for _, c := range r.Counts {
		counts = append(counts, howMany(c.Count, c.Name))
	}
	if text += "  " + strings.Join(counts, ", ") + "\n" + describeUploads(r) + describeLog(r); r.Alone {
		text += "  " + aloneText + "\n"
	}
	return text
}

// countLabels are the singular and plural labels of counts whose names, which JSON output has, do not fit a sentence.
var countLabels = map[string][2]string{
	"messages from other servers' archives": {"imported archive message", "imported archive messages"},
	"users for whom messages wait":          {"user with offline messages", "users with offline messages"},
	"omitted files":                         {"uploaded file not included", "uploaded files not included"},
	"sessions on record":                    {"resumable session", "resumable sessions"},
}

// howMany writes a number with what it counts.
func howMany(n uint64, many string) string {
	if label, ok := countLabels[many]; ok {
		return plural.Count(n, label[0], label[1])
	}
	return plural.Count(n, strings.TrimSuffix(many, "s"), many)
}

// progress shows how many bytes of how many are done.
func (a *app) progress(quiet bool) backup.Progress {
	if quiet {
		return nil
	}
	var shown time.Time
	return func(done, total int64) {
		if done < total && time.Since(shown) < 200*time.Millisecond {
			return
		}
		shown = time.Now()
		fmt.Fprintf(a.errs, "\r%s of %s ", humanBytes(done), humanBytes(total))
		if done >= total {
			fmt.Fprintln(a.errs)
		}
	}
}
