package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/cmd/internal/node"
	"muster/edges/http/adminapi"
	"muster/internal/backupfile"
	"muster/internal/fault"
	"muster/internal/plural"
	"muster/replication/backup"
	"muster/replication/pki"
)

type backupCmd struct {
	Create backupCreateCmd `cmd:"" default:"withargs" help:"Write a backup of the running cluster (the word create may be left out)."`
	Verify backupVerifyCmd `cmd:"" help:"Check a backup: every byte, and every table's digest."`
	List   backupListCmd   `cmd:"" help:"List the backups that the nodes keep, with what a check said of them."`
	Check  backupCheckCmd  `cmd:"" help:"Have a node check a backup that it keeps: whether it can be restored, and what is in it."`

	kong.Plugins // commands of declared operations
}

// passphraseFlag says where a backup's passphrase comes from, besides MUSTER_PASSPHRASE and the terminal.
type passphraseFlag struct {
	PassphraseFile string `type:"path" placeholder:"FILE" help:"File whose first line is the passphrase (default: $$MUSTER_PASSPHRASE, else it is asked for)."`
}

type backupCreateCmd struct {
	File string `arg:"" help:"File to write, which must not exist; a folder, in which the file is named by cluster and time; - for the output, such as a pipe."`
	passphraseFlag
	Keep       int  `placeholder:"N" help:"In a folder: when the new backup is complete, delete all but the latest N of this cluster."`
	NoMessages bool `help:"Leave archives and waiting messages out: users, rosters and settings are small, archives may not be."`
	Quiet      bool `short:"q" help:"No progress line."`
}

// Run takes a backup of the running cluster.
func (c *backupCreateCmd) Run(a *app) error {
	cluster, err := c.inFolder(a)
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
	body, total, err := a.node.Stream(a.ctx, http.MethodPost, "/backup", adminapi.BackupRequest{Passphrase: passphrase, NoMessages: c.NoMessages})
	if err != nil {
		return err
	}
	defer body.Close()
	in := &meter{in: body, out: a.errs, quiet: c.Quiet, total: total}
	if c.File == pipe {
		return c.send(a, in)
	}
	if err = c.save(in); err == nil {
		fmt.Fprintf(a.out, "%s: %s\n", c.File, humanBytes(in.n))
	}
	if err != nil || c.Keep == 0 {
		return err
	}
	return backupfile.Thin(filepath.Dir(c.File), cluster, c.Keep)
}

// inFolder names the file if a folder was given, and returns which cluster's backups are thinned out there.
func (c *backupCreateCmd) inFolder(a *app) (cluster string, err error) {
	if c.Keep < 0 {
		return "", fault.New(fault.BadRequest, "backup", c.File, "--keep needs a number above 0")
	}
	info, err := os.Stat(c.File)
	if err != nil || !info.IsDir() {
		if c.Keep > 0 {
			return "", fault.New(fault.BadRequest, "backup", c.File, "--keep goes with a folder that is there, and "+c.File+" is none")
		}
		return "", nil
	}
	var s adminapi.Status
	if err := a.node.Call(a.ctx, http.MethodGet, "/status", nil, &s); err != nil {
		return "", err
	}
	c.File = filepath.Join(c.File, backupfile.Name(s.Cluster, time.Now()))
	return s.Cluster, nil
}

// check refuses what would be in the way, before anybody has typed a passphrase.
func (c *backupCreateCmd) check(a *app) error {
	if c.File == pipe {
		if f, ok := a.out.(*os.File); ok && isTerminal(f) {
			return fault.New(fault.BadRequest, "backup", "", "a backup is not for a terminal: send the output to a pipe or a file, or name a file in place of -")
		}
		return nil
	}
	if word := mistyped(c.File, "verify", "create", "restore"); word != "" {
		return fault.New(fault.BadRequest, "backup", c.File, fmt.Sprintf("there is no command %s, did you mean %q? A file of that name is ./%s", c.File, word, c.File))
	}
	if _, err := os.Lstat(c.File); err == nil {
		return fault.New(fault.Conflict, "backup", c.File, c.File+" exists already; choose another name")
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
	return brokenOff(err, filepath.Dir(c.File), "it was thrown away")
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
	File string `arg:"" help:"The backup; - for the input, such as a pipe."`
	passphraseFlag
	JSON  bool `help:"Print JSON."`
	Quiet bool `short:"q" help:"No progress line."`
}

// Run verifies the backup.
func (c *backupVerifyCmd) Run(a *app) error {
	in, err := a.backupInput(c.File)
	if err != nil {
		return err
	}
	passphrase, older, err := a.passphrase(c.PassphraseFile, false)
	if err != nil {
		return err
	}
	in.Older = pki.Secret(older)
	m, err := backup.Verify(a.ctx, in, pki.Secret(passphrase), node.BackupMachines(), a.progress(c.Quiet))
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, m)
	}
	fmt.Fprintf(a.out, "%s is whole: %s", in.Path, describeBackup(m))
	return nil
}

const aloneText = "the node heard no leader when it was taken: what the others had confirmed may be missing"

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
	if text += "  " + strings.Join(counts, ", ") + "\n"; r.Alone {
		text += "  " + aloneText + "\n"
	}
	return text
}

// howMany writes a number with what it counts, whose first word is the one that changes: "1 user for whom messages wait".
func howMany(n uint64, many string) string {
	first, rest, _ := strings.Cut(many, " ")
	return plural.Count(n, strings.TrimSpace(strings.TrimSuffix(first, "s")+" "+rest), many)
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

type restoreCmd struct {
	File string `arg:"" help:"The backup; - for the input, such as a pipe."`
	Name string `help:"Name of the new cluster (default: as before)."`
	passphraseFlag
	Quiet bool `short:"q" help:"No progress line."`
}

// Run founds a new cluster of this node on the backup.
func (c *restoreCmd) Run(a *app) error {
	conf, err := a.bootstrapFile()
	if err != nil {
		return err
	}
	in, err := a.backupInput(c.File)
	if err != nil {
		return err
	}
	passphrase, older, err := a.passphrase(c.PassphraseFile, false)
	if err != nil {
		return err
	}
	in.Older = pki.Secret(older)
	r, id, err := backup.Restore(a.ctx, backup.RestoreOptions{Input: in, Passphrase: pki.Secret(passphrase), Dir: conf.Data,
		Node: member(conf), Name: c.Name, Actor: "local:" + strconv.Itoa(os.Getuid()), Machines: node.BackupMachines(), Progress: a.progress(c.Quiet)})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "restored: %snew cluster %s with this node; all users are at home on %s\nnext: start musterd --config %s, then invite the other nodes with muster node token\n",
		describeBackup(r), id.ClusterID, conf.Name, a.config)
	return nil
}
