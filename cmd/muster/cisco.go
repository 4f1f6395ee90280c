package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/bulkimport"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/migrate/cisco"
	"muster/internal/storage/fileserver"
)

type ciscoCmd struct {
	Import  ciscoImportCmd  `cmd:"" help:"Import contacts, persistent rooms, message archives and transferred files from Cisco IM and Presence. Repeat it to resume, or to add what is new."`
	Compare ciscoCompareCmd `cmd:"" help:"Compare the users, contacts, rooms, messages and files of Cisco IM and Presence with this cluster. Changes nothing."`
	kong.Plugins
}

// ciscoFlags are common to the import and the comparison.
type ciscoFlags struct {
	Sources            []string `arg:"" help:"External databases (postgresql://USER@HOST/DATABASE), CSV exports of their tables, contact list and non-presence contact exports, or directories of such files."`
	Conference         []string `placeholder:"[OLD=]NEW" help:"Move the rooms of the conference domain OLD to the MUC domain NEW. Without OLD: those of all other domains. Default: rooms keep their JIDs."`
	History            string   `placeholder:"archives|record" help:"Where the one-to-one messages of the table jm go, which requires a choice. archives: to the message archives of whoever has the JIDs now. record: only to the compliance record."`
	PasswordFile       string   `placeholder:"FILE" help:"File with the PostgreSQL password (default: PGPASSWORD or ~/.pgpass)."`
	Files              []string `placeholder:"[SERVER=]LOCATION" sep:"none" help:"Read transferred files from this copy of the file server's directory, or from sftp://USER@HOST/DIRECTORY. Requires the table aft_log. For several servers, repeat it with SERVER, a value of aft_log.file_server."`
	SFTPHostKey        []string `name:"sftp-host-key" sep:"none" placeholder:"KEY" help:"Host key of the SFTP server, as ssh-keyscan prints it. Repeat it for several servers."`
	SFTPIdentity       string   `name:"sftp-identity" placeholder:"FILE" help:"Unencrypted SSH private key for the SFTP login."`
	SFTPPasswordFile   string   `name:"sftp-password-file" placeholder:"FILE" help:"File with the SFTP password."`
	Since              string   `placeholder:"TIME" help:"Read only the messages from this date or time on, in --time-zone unless it has an offset."`
	TimeZone           string   `default:"UTC" placeholder:"ZONE" help:"Time zone of Cisco's message times (column sent_date) that have no offset, such as Europe/Berlin."`
	Encoding           string   `placeholder:"NAME" help:"Encoding of files without a byte order mark, such as windows-1252 (default: utf-8)."`
	Report             string   `placeholder:"FILE" help:"Write every skipped item, warning and difference to this CSV file."`
	FormerUsers        string   `placeholder:"FILE" help:"Accept that these users have no account, so that their skipped data does not cause exit status 21. The file has one JID per line, or is an earlier --report file."`
	AcceptMissingFiles bool     `help:"Accept that transferred files are no longer on the file server or in aft_log, so that they do not cause exit status 21."`
	Quiet              bool     `short:"q" help:"Do not show progress."`
}

type ciscoImportCmd struct {
	ciscoFlags

	UpdateRooms bool `help:"Replace the configuration, subject and affiliations of rooms that were imported before. Discards the changes made to them in Muster."`
	DryRun      bool `short:"n" help:"Show the report without importing."`
}

// Run imports the sources and prints the report.
func (c *ciscoImportCmd) Run(a *app) error {
	begun := time.Now()
	status, err := c.run(a, func(im *cisco.Import) { im.UpdateRooms, im.DryRun = c.UpdateRooms, c.DryRun })
	if err := finishMigration(a, status.Report, "Cisco IM and Presence", begun, c.DryRun, err); err != nil {
		return err
	}
	return c.conclude(a, status, plural.Count(status.Problems, "item", "items")+" could not be imported: see the reasons above")
}

type ciscoCompareCmd struct{ ciscoFlags }

// Run prints what the cluster has of the sources.
func (c *ciscoCompareCmd) Run(a *app) error {
	status, err := c.run(a, func(im *cisco.Import) { im.Compare = true })
	if err != nil {
		return err
	}
	t := newTable(a.out, "DATA", "IN SOURCE", "IN CLUSTER", "EXCLUDED", "MISSING")
	for _, row := range status.Comparison {
		t.row(row.Kind.Title(), fmt.Sprint(row.Source), fmt.Sprint(row.Cluster), fmt.Sprint(row.Excluded), fmt.Sprint(row.Missing))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if c.Since != "" {
		fmt.Fprintf(a.out, "Messages and files before %s were not compared.\n", c.Since)
	}
	if printReasons(a, status.Report); status.Unverified {
		fmt.Fprintln(a.out, "The compliance records could not be verified: see the warning above.")
	} else if status.Problems == 0 && status.AcceptedFiles > 0 {
		fmt.Fprintf(a.out, "The cluster lacks %s, which --accept-missing-files excludes. Nothing else is missing.\n", plural.Count(status.AcceptedFiles, "transferred file", "transferred files"))
	} else if status.Problems == 0 {
		fmt.Fprintln(a.out, "Nothing is missing in the cluster.")
	}
	return c.conclude(a, status, plural.Count(status.Problems, "item is", "items are")+" missing or different in the cluster")
}

// conclude prints the next steps, and fails if the run has problems.
func (c *ciscoFlags) conclude(a *app, status cisco.Status, problem string) error {
	if c.Report != "" {
		fmt.Fprintf(a.out, "%s lists every affected item.\n", c.Report)
	} else if status.Problems+len(status.Absent) > 0 || status.Report.HasWarnings() {
		fmt.Fprintln(a.out, "To list every affected item, add --report FILE.")
	}
	if n := len(status.Absent); n > 0 {
		fmt.Fprintf(a.out, "%s no account: see the report file's rows \"accounts\". To accept them as former employees, pass a copy of that file with --former-users.\n",
			plural.Count(n, "user has", "users have"))
	}
	if status.GoneFiles > 0 {
		fmt.Fprintf(a.out, "%s not found. Check --files; if the file server has deleted them, add --accept-missing-files.\n", plural.Count(status.GoneFiles, "file was", "files were"))
	}
	if status.Problems > 0 {
		return &outcome{partStatus, problem}
	}
	return nil
}

func (c *ciscoFlags) run(a *app, setMode func(*cisco.Import)) (status cisco.Status, err error) {
	im, err := cisco.Options{Conference: c.Conference, TimeZone: c.TimeZone, Since: c.Since, History: c.History}.NewImport()
	if err != nil {
		return status, &outcome{usageStatus, fault.Public(err)}
	}
	setMode(im)
	im.Call, im.Rosters = a.operate, bulkimport.Target{Runner: a.node}.WriteRosters
	accepted := cisco.Accepted{MissingFiles: c.AcceptMissingFiles}
	if c.FormerUsers != "" {
		if accepted.FormerUsers, err = cisco.ReadFormerUsers(c.FormerUsers); err != nil {
			return status, err
		}
	}
	im.FormerUsers = accepted.FormerUsers
	if im.Sources, err = c.open(a); err != nil {
		return status, err
	}
	if c.Report != "" {
		var file *os.File
		if file, err = c.createReport(im.Sources); err != nil {
			return status, err
		}
		defer func() { err = cmp.Or(err, file.Close()) }()
		im.ReportFile = file
	}
	fmt.Fprintln(a.out, strings.Join(im.Sources.Found, "\n"))
	begun := time.Now()
	err = runWithProgress(a, newLine(a, c.Quiet), im.Run, func() string {
		now := im.Status(accepted)
		read := now.Report.Total().Read
		return fmt.Sprintf("%s: %d items read, %.0f per second", now.Stage, read, float64(read)/time.Since(begun).Seconds())
	})
	return im.Status(accepted), err
}

func (c *ciscoFlags) createReport(sources *cisco.Sources) (*os.File, error) {
	if existing, err := os.Stat(c.Report); err == nil && slices.ContainsFunc(append(sources.Paths, c.FormerUsers), func(input string) bool {
		info, err := os.Stat(input)
		return err == nil && os.SameFile(info, existing)
	}) {
		return nil, &outcome{usageStatus, "--report would overwrite " + c.Report + ", which this command reads: choose another name"}
	}
	file, err := os.OpenFile(c.Report, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, &outcome{usageStatus, "cannot write --report: " + err.Error()}
	}
	return file, nil
}

func (c *ciscoFlags) open(a *app) (sources *cisco.Sources, err error) {
	var password string
	if c.PasswordFile != "" {
		if password, _, err = readSecretFile(c.PasswordFile); err != nil {
			return nil, err
		}
	}
	sources = &cisco.Sources{Encoding: c.Encoding}
	for _, source := range c.Sources {
		switch {
		case cisco.IsDatabase(source):
			err = sources.AddDatabase(a.ctx, source, password)
		case strings.Contains(source, "://"):
			err = &outcome{usageStatus, "only postgresql:// URLs can be read directly: export the tables of Oracle or SQL Server as CSV files"}
		default:
			err = sources.AddFiles(source)
		}
		if err != nil {
			return nil, err
		}
	}
	return sources, c.openFileServers(a, sources)
}

func (c *ciscoFlags) openFileServers(a *app, sources *cisco.Sources) (err error) {
	login := fileserver.Place{HostKeys: strings.Join(c.SFTPHostKey, "\n"), HostKeySetting: "--sftp-host-key"}
	if c.SFTPPasswordFile != "" {
		if login.Password, _, err = readSecretFile(c.SFTPPasswordFile); err != nil {
			return err
		}
	}
	if c.SFTPIdentity != "" {
		if login.Identity, err = os.ReadFile(c.SFTPIdentity); err != nil {
			return &outcome{usageStatus, "cannot read --sftp-identity: " + err.Error()}
		}
	}
	for _, location := range c.Files {
		if err := sources.AddFileServer(a.ctx, location, login); err != nil {
			return err
		}
	}
	return nil
}
