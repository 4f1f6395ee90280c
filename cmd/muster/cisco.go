package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/internal/format/plural"
	"muster/internal/format/timetext"
	"muster/internal/jid"
	"muster/internal/migrate/cisco"
)

type ciscoCmd struct {
	Import ciscoImportCmd `cmd:"" help:"Import persistent rooms, message archives and non-presence contacts from Cisco IM and Presence. Repeat it to resume, or to add what is new."`
	kong.Plugins
}

type ciscoImportCmd struct {
	Sources      []string `arg:"" help:"External databases (postgresql://USER@HOST/DATABASE), CSV exports of their tables, non-presence contact exports, or directories of such files."`
	Conference   []string `placeholder:"[OLD=]NEW" help:"Move the rooms of the conference domain OLD to the MUC domain NEW. Without OLD: those of all other domains. Default: rooms keep their JIDs."`
	PasswordFile string   `placeholder:"FILE" help:"File with the PostgreSQL password (default: PGPASSWORD or ~/.pgpass)."`
	Since        string   `placeholder:"TIME" help:"Read only the messages from this date or time on, in --time-zone unless it has an offset."`
	TimeZone     string   `default:"UTC" placeholder:"ZONE" help:"Time zone of Cisco's message times (column sent_date) that have no offset, such as Europe/Berlin."`
	Encoding     string   `placeholder:"NAME" help:"Encoding of files without a byte order mark, such as windows-1252 (default: utf-8)."`
	UpdateRooms  bool     `help:"Replace the configuration, subject and affiliations of rooms that were imported before. Discards the changes made to them in Muster."`
	DryRun       bool     `short:"n" help:"Show the report without importing."`
	Quiet        bool     `short:"q" help:"Do not show progress."`
}

// Run imports the sources and prints the report.
func (c *ciscoImportCmd) Run(a *app) error {
	im, err := c.newImport(a)
	if err != nil {
		return err
	}
	fmt.Fprintln(a.out, strings.Join(im.Sources.Found, "\n"))
	begun := time.Now()
	err = runWithProgress(a, newLine(a, c.Quiet), im.Run, func() string {
		report, _ := im.Progress()
		return fmt.Sprintf("%d items read, %.0f per second", report.Total().Read, float64(report.Total().Read)/time.Since(begun).Seconds())
	})
	report, missing := im.Progress()
	if err := finishMigration(a, report, "Cisco IM and Presence", begun, c.DryRun, err); err != nil || missing == 0 {
		return err
	}
	return &outcome{partStatus, plural.Count(missing, "item", "items") + " could not be imported: see the reasons above"}
}

func (c *ciscoImportCmd) newImport(a *app) (im *cisco.Import, err error) {
	im = &cisco.Import{Call: a.operate, Conferences: map[string]string{}, UpdateRooms: c.UpdateRooms, DryRun: c.DryRun}
	if im.Zone, err = time.LoadLocation(c.TimeZone); err != nil {
		return nil, &outcome{usageStatus, "--time-zone must be an IANA time zone, such as Europe/Berlin"}
	}
	if c.Since != "" {
		var ok bool
		if im.Since, ok = timetext.Parse(c.Since, im.Zone, false); !ok {
			return nil, &outcome{usageStatus, "--since must be a date or a time, such as 2026-03-01 or 2026-03-01T18:00:00Z"}
		}
	}
	for _, mapping := range c.Conference {
		domains := []string{""}
		for _, text := range strings.SplitN(mapping, "=", 2) {
			j, err := jid.New("", strings.TrimSpace(text), "")
			if err != nil {
				return nil, &outcome{usageStatus, "--conference must be a domain, or two domains as OLD=NEW: " + mapping}
			}
			domains = append(domains, j.Domain)
		}
		im.Conferences[domains[len(domains)-2]] = domains[len(domains)-1]
	}
	im.Sources, err = c.open(a)
	return im, err
}

func (c *ciscoImportCmd) open(a *app) (sources *cisco.Sources, err error) {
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
	return sources, nil
}
