package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"muster/feature/operations/backups"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/storage/backupfile"
)

type backupListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists the backups that the nodes keep.
func (c *backupListCmd) Run(a *app) error {
	var kept backups.Kept
	if err := a.operate(a.ctx, "backup.list", &operation.None{}, &kept); err != nil {
		return err
	}
	var incomplete error
	if kept.Text != "" {
		incomplete = fault.New(fault.Unavailable, "backup.list", "", "the list is incomplete: "+kept.Text+". Diagnose with muster test backup")
	}
	if c.JSON {
		return cmp.Or(printJSON(a.out, kept), incomplete)
	}
	if len(kept.Backups) == 0 && incomplete != nil {
		return incomplete
	}
	if len(kept.Backups) == 0 {
		fmt.Fprintln(a.out, "No stored backups. Write one with muster backup write, or schedule them with muster settings set backup.daily 02:30.")
		return nil
	}
	t := newTable(a.out, "BACKUP", "LOCATION", "SIZE", "WRITTEN", "CHECKED", "RESTORABLE", "KIND")
	for _, b := range kept.Backups {
		t.row(b.Name, b.Location(), humanBytes(b.Bytes), clock(b.Written), checkedSoFar(b), restorableRange(b), cmp.Or(string(b.Kind), "file"))
	}
	err := t.flush()
	for _, note := range kept.Notes {
		fmt.Fprintln(a.errs, note) // scripts read the table
	}
	return cmp.Or(err, incomplete)
}

// checkedSoFar says in a few words what is known of a backup.
func checkedSoFar(b backupfile.File) string {
	c := b.Check
	switch {
	case b.Partial:
		return "being written"
	case c == nil:
		return "-"
	case c.Result == backupfile.Running:
		return fmt.Sprintf("%d %% so far", 100*c.Done/max(c.Total, 1))
	case c.Result == backupfile.Whole:
		return clock(c.Ended) + ": can be restored"
	}
	return clock(c.Ended) + ": " + c.Problem
}

type backupCheckCmd struct {
	Name string `arg:"" help:"Backup name, as shown by muster backup list."`
	Node string `placeholder:"NODE" help:"Node that stores the backup. Required only if the name is ambiguous."`
	passphraseFlag
	JSON  bool `help:"Print JSON."`
	Quiet bool `short:"q" help:"Do not show progress."`
}

// Run has a node check a backup, and waits for the result.
func (c *backupCheckCmd) Run(a *app) error {
	in := backups.Chosen{Name: c.Name, Node: c.Node, Passphrase: os.Getenv("MUSTER_PASSPHRASE")}
	var b backupfile.File
	err := c.read(a, &in)
	if err == nil {
		err = a.operate(a.ctx, "backup.check", &in, &b)
	}
	if fault.Is(err, fault.NotAcceptable) && in.Passphrase == "" { // none is set for daily backups
		if in.Passphrase, err = a.askPassphrase(false); err == nil {
			err = a.operate(a.ctx, "backup.check", &in, &b)
		}
	}
	show := a.progress(c.Quiet)
	for err == nil && b.Check != nil && b.Check.Result == backupfile.Running {
		if show != nil {
			show(b.Check.Done, b.Check.Total)
		}
		select {
		case <-time.After(time.Second):
		case <-a.ctx.Done():
			return a.ctx.Err()
		}
		err = c.look(a, &b)
	}
	switch {
	case err != nil:
		return err
	case c.JSON:
		err = printJSON(a.out, b)
	case b.Check != nil && b.Check.Contents != nil:
		fmt.Fprintf(a.out, "%s can be restored: %s", b.Name, describeContents(b.Check.Contents))
	}
	switch {
	case err != nil || b.Check == nil || b.Check.Problem == "":
		return err
	case b.Check.Result == backupfile.Damaged:
		return fault.New(fault.BadRequest, "backup.check", b.Name, b.Name+" cannot be restored: "+b.Check.Problem)
	}
	return fault.New(fault.Unavailable, "backup.check", b.Name, b.Name+" was not checked: "+b.Check.Problem)
}

// read takes the passphrase from a file, if one is named.
func (c *backupCheckCmd) read(a *app, in *backups.Chosen) (err error) {
	if c.PassphraseFile != "" {
		in.Passphrase, _, err = a.passphrase(c.PassphraseFile, false)
	}
	return err
}

// look finds out how far the check is.
func (c *backupCheckCmd) look(a *app, b *backupfile.File) error {
	var kept backups.Kept
	if err := a.operate(a.ctx, "backup.list", &operation.None{}, &kept); err != nil {
		return err
	}
	for _, one := range kept.Backups {
		if one.Name == b.Name && (one.Node == b.Node || slices.Contains(one.Nodes, b.Node)) && one.Check != nil {
			*b = one
			return nil
		}
	}
	return fault.New(fault.NotFound, "backup.check", b.Name, "node "+b.Node+" has no result for this verification; run it again")
}

// describeContents says what is in a backup.
func describeContents(c *backupfile.Contents) string {
	text := fmt.Sprintf("cluster %s (%s) of %s, written by release %s, format %d\n", c.Cluster, c.ClusterID, clock(c.Created), c.Release, c.Format)
	var counts []string
	for _, one := range c.Counts {
		counts = append(counts, howMany(uint64(one.Count), one.Name))
	}
	if text += "  " + strings.Join(counts, ", ") + "\n"; !c.Messages {
		text += "  no messages\n"
	}
	if !c.Until.IsZero() {
		text += "  archived log: replayed until " + clock(c.Until) + "\n"
	}
	if c.Alone {
		text += "  " + aloneText + "\n"
	}
	return text
}
