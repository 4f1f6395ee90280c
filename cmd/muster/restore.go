package main

import (
	"fmt"
	"os"
	"strconv"

	"muster/cmd/internal/node"
	"muster/internal/format/plural"
	"muster/replication/backup"
	"muster/replication/pki"
)

type restoreCmd struct {
	backupSource
	Name              string `help:"Name of the new cluster (default: the name in the backup)."`
	AllowMissingFiles bool   `help:"Restore even if uploaded files of a stored backup are missing or damaged."`
	NoMessages        bool   `help:"Restore without message archives, offline messages and compliance records, for example if their files in the backup are damaged."`
	NewKey            bool   `help:"Replace the cluster key (the master secret from which other keys are derived), for example after a compromise. SIP passwords, component secrets, the SFTP client key and FAST tokens change."`
	UndoRevocations   bool   `help:"Also roll back password changes, disabled and purged accounts, revoked roles and tokens, new members of ethical walls and removals from the groups of MUC rooms to the restored time. By default, later ones stay in force."`
	Quiet             bool   `short:"q" help:"Do not show progress."`
}

// Run creates a new single-node cluster from the backup.
func (c *restoreCmd) Run(a *app) error {
	conf, err := a.bootstrapFile()
	if err != nil {
		return err
	}
	return c.read(a, func(in backup.Input, passphrase pki.Secret) error {
		in.AllowMissing = c.AllowMissingFiles
		r, id, err := backup.Restore(a.ctx, backup.RestoreOptions{Input: in, Passphrase: passphrase, Dir: conf.Data, Node: member(conf), Name: c.Name,
			NoMessages: c.NoMessages, NewKey: c.NewKey, UndoRevocations: c.UndoRevocations, Actor: "local:" + strconv.Itoa(os.Getuid()), Machines: node.BackupMachines(), Progress: a.progress(c.Quiet)})
		if err != nil {
			return err
		}
		fmt.Fprintf(a.out, "restored: %snew cluster %s; %s is the home node of all users\n\nNot restored:\n", describeBackup(r), id.ClusterID, conf.Name)
		for _, line := range c.notRestored(r, conf.Data) {
			fmt.Fprintln(a.out, "  -", line)
		}
		if err := printUndone(a.out, r); err != nil {
			return err
		}
		fmt.Fprintf(a.out, "Next:\n"+
			"  1. Start musterd --config %s, then add the other nodes with muster node token.\n"+
			"  2. If this cluster replaces the original, run muster backup confirm-restore. Until then it deletes and\n"+
			"     overwrites nothing in S3, SFTP, CUCM or PostgreSQL, and writes no scheduled backups. With postgresql.blocking,\n"+
			"     it rejects all messages. Do not confirm a trial restore. If the cluster has peers, confirming\n"+
			"     connects it to them, and they then refuse the original.\n"+
			"  3. In balanced mode, each node that joins gets its share of users. Otherwise, run muster assign rebalance.\n"+
			"  4. Point DNS to the new nodes (muster domain list --dns), and install a certificate with their names.\n", a.config)
		return nil
	})
}

// notRestored lists what the backup could not carry.
func (c *restoreCmd) notRestored(r *backup.Report, data string) (lines []string) {
	if l := r.Log; l != nil && l.Lacks != "" {
		lines = append(lines, fmt.Sprintf("changes after %s, the last complete second: the log was archived until %s, but %s is missing, as in a copy of a repository in use. "+
			"If the original exists, copy it again and repeat the restore", clock(l.Until), clock(l.Archived), l.Lacks))
	}
	if c.NoMessages {
		lines = append(lines, "message archives, room history, offline messages and the compliance records on the nodes: left out by --no-messages")
	} else if r.Messages == nil {
		lines = append(lines, "message archives and offline messages: the backup has none")
	}
	if missing := r.UploadReport.Listed - r.UploadReport.Present; missing > 0 {
		why := "missing or damaged in the backup"
		if r.Uploads == nil {
			why = "the backup was written without them"
		}
		lines = append(lines, fmt.Sprintf("%s: %s. If you have a copy of the nodes' files directories, merge it into %s/files",
			plural.Count(missing, "uploaded file", "uploaded files"), why, data))
	}
	if c.NewKey {
		lines = append(lines, "SIP passwords, component secrets, the SFTP client key and FAST tokens: --new-key changed them")
	}
	lines = append(lines, r.NotRestored...)
	return append(lines, "nodes, redundancy groups and home node assignments; client sessions; musterd.yaml and the certificate files that it names")
}
