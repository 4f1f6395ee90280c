package main

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"

	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/migrate"
)

// migrate imports another server's export and prints the report.
func (c *userImportCmd) migrate(a *app, source *migrate.Source) error {
	if c.Names || c.Problems != "" {
		return &outcome{usageStatus, "--names and --problems apply only to CSV and Excel files"}
	}
	domain := c.Domain
	im := &migrate.Import{Source: source, Call: a.operate, DryRun: c.DryRun, Recreate: c.Recreate, Domain: func() (_ string, err error) {
		if domain == "" {
			if domain, err = a.onlyDomain(); fault.Is(err, fault.BadRequest) {
				err = &outcome{usageStatus, "an Openfire export names no domain, and the cluster has several: add --domain"}
			}
		}
		return domain, err
	}}
	begun := time.Now()
	err := runWithProgress(a, newLine(a, c.Quiet), im.Run, func() string {
		report, percent := im.Progress()
		return fmt.Sprintf("%d%% read: %d accounts, %d items", percent, report.Of(migrate.Accounts).Read, report.Total().Read)
	})
	report, _ := im.Progress()
	accounts := report.Of(migrate.Accounts)
	what := fmt.Sprintf("%s (%s)", plural.Count(accounts.Read, "account", "accounts"), source.Format)
	if err := finishMigration(a, report, what, begun, c.DryRun, err); err != nil {
		return err
	}
	if accounts.Skipped > 0 {
		return &outcome{partStatus, fmt.Sprintf("%d of %d accounts were skipped", accounts.Skipped, accounts.Read)}
	}
	return nil
}

// finishMigration prints the report and summary of an import, and returns the error that ended it.
func finishMigration(a *app, report migrate.Report, what string, begun time.Time, dryRun bool, err error) error {
	if err != nil && len(report) == 0 {
		return err
	}
	printMigration(a, report, dryRun)
	if err != nil {
		fmt.Fprintln(a.out, "The import stopped early. Repeat it to continue.")
		return err
	}
	sum, verb := report.Total(), "imported"
	if dryRun {
		verb = "to be imported"
	}
	fmt.Fprintf(a.out, "%s: %s %s, %d already present, %d skipped in %s\n", what,
		plural.Count(sum.Imported, "item", "items"), verb, sum.Present, sum.Skipped, time.Since(begun).Round(100*time.Millisecond))
	if dryRun {
		fmt.Fprintln(a.out, "nothing was written: this was a dry run")
	}
	return nil
}

func runWithProgress(a *app, line *line, run func(context.Context) error, progress func() string) error {
	defer line.end()
	ended := make(chan error, 1)
	go func() { ended <- run(a.ctx) }()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-tick.C:
			line.show(progress())
		}
	}
}

func printMigration(a *app, report migrate.Report, dryRun bool) {
	imported := "IMPORTED"
	if dryRun {
		imported = "TO IMPORT"
	}
	t := newTable(a.out, "DATA", "READ", imported, "PRESENT", "SKIPPED")
	for _, k := range report {
		t.row(k.Kind.Title(), fmt.Sprint(k.Read), fmt.Sprint(k.Imported), fmt.Sprint(k.Present), fmt.Sprint(k.Skipped))
	}
	_ = t.flush() // the summary follows on the same writer
	printReasons(a, report)
}

func printReasons(a *app, report migrate.Report) {
	printable := func(text string) string {
		return strings.Map(func(r rune) rune {
			if unicode.IsControl(r) {
				return ' '
			}
			return r
		}, text)
	}
	for _, k := range report {
		for _, r := range k.Reasons {
			fmt.Fprintf(a.out, "%s, %d skipped: %s\n  for example %s\n", k.Kind.Title(), r.Count, printable(r.Text), printable(strings.Join(r.Examples, ", ")))
		}
	}
	for _, k := range report {
		for _, r := range k.Warnings {
			fmt.Fprintf(a.out, "%s, warning for %d: %s\n  for example %s\n", k.Kind.Title(), r.Count, printable(r.Text), printable(strings.Join(r.Examples, ", ")))
		}
	}
}
