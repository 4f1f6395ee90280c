package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"muster/edges/http/bulkimport"
	"muster/internal/fault"
)

const (
	showProblems   = 20 // rejected rows that are printed; the rest are counted
	inFlight       = 4  // batches under way at once: enough to hide the round trip
	progressPeriod = 200 * time.Millisecond
)

// tableFlags are what every command takes that imports a table.
type tableFlags struct {
	Domain    string `help:"Domain for user names that have none (default: the cluster's only domain)."`
	Encoding  string `placeholder:"NAME" help:"Encoding of a CSV file without a byte order mark, such as windows-1252 (default: utf-8)."`
	NoHeading bool   `help:"Treat the first line as data even if it looks like a header."`
	DryRun    bool   `short:"n" help:"Show the column mapping, the first rows and the expected result without importing."`
	Problems  string `placeholder:"FILE" help:"Write the rejected rows unchanged to this new file, for correction and re-import. Protect it if the input contains passwords."`
	Quiet     bool   `short:"q" help:"Do not show progress."`
}

// importer presents the import of a CSV or Excel file.
type importer struct {
	*app
	tableFlags
	file string
	what string // "users"
	done string // "created"
	same string // "existed already"

	parsed *bulkimport.Import
}

// run imports the file, or shows what an import would do.
func (im *importer) run(kind *bulkimport.Kind, o bulkimport.Options) error {
	if im.Problems != "" {
		if _, err := os.Lstat(im.Problems); err == nil {
			return fault.New(fault.Conflict, "import", im.Problems, im.Problems+" already exists: choose a new file for the rejected rows")
		}
	}
	if err := im.read(kind, o); err != nil {
		return err
	}
	pass, begun := im.parsed.Run, time.Now()
	if im.DryRun {
		im.preview()
		pass, im.done = im.parsed.Check, "to be "+im.done
	} else if !im.Quiet {
		fmt.Fprintln(im.errs, im.understood())
	}
	if err := im.withProgress(pass); err != nil {
		return err
	}
	return im.finish(time.Since(begun))
}

func (im *importer) read(kind *bulkimport.Kind, o bulkimport.Options) (err error) {
	in, name := im.in, "the input"
	if im.file != "-" {
		f, err := os.Open(im.file)
		if err != nil {
			return &fault.Error{Code: fault.NotFound, Op: "import", Subject: im.file, Text: "cannot read " + im.file, Err: err}
		}
		defer f.Close()
		in, name = f, im.file
	}
	var noDomain error
	if o.Domain = im.Domain; o.Domain == "" {
		if o.Domain, noDomain = im.onlyDomain(); noDomain != nil && !fault.Is(noDomain, fault.BadRequest) {
			return noDomain
		}
	}
	o.Target.Runner, o.Workers = im.node, max(o.Workers, inFlight)
	o.Encoding, o.NoHeading, o.KeepRows = im.Encoding, im.NoHeading, im.Problems != ""
	if im.parsed, err = kind.Read(in, name, o); errors.Is(err, bulkimport.ErrNoDomain) {
		return &outcome{usageStatus, fault.Public(noDomain) + ", or add --domain"}
	} else if err != nil {
		return err
	}
	if s := im.parsed.Status(); s.Pending == 0 && s.Rejected > 0 {
		return fault.New(fault.BadRequest, "import", name, name+" has no row that can be imported; nothing was imported\n"+listRejected(s))
	}
	return nil
}

// withProgress rewrites a progress line while pass runs.
func (im *importer) withProgress(pass func(context.Context) error) (err error) {
	if im.Quiet {
		return pass(im.ctx)
	}
	begun, result := time.Now(), make(chan error)
	go func() { result <- pass(im.ctx) }()
	for running := true; running; {
		select {
		case err = <-result:
			running = false
		case <-time.After(progressPeriod):
		}
		s := im.parsed.Status()
		fmt.Fprintf(im.errs, "\r%d of %d %s, %.0f a second ", s.Done(), s.Total(), im.what, float64(s.Done())/max(time.Since(begun).Seconds(), 0.001))
	}
	fmt.Fprintln(im.errs)
	return err
}

// understood says in a line how the table was read.
func (im *importer) understood() string {
	var is, unused []string
	for _, u := range im.parsed.Table.Uses {
		switch {
		case u.Column == "":
			unused = append(unused, fmt.Sprintf("%q", u.Heading))
		case u.Heading == "":
			is = append(is, u.Column)
		default:
			is = append(is, fmt.Sprintf("%s (%q)", u.Column, u.Heading))
		}
	}
	s := im.parsed.Table.Format + "; no header; columns: " + strings.Join(is, ", ")
	if im.parsed.Table.Heading > 0 {
		s = fmt.Sprintf("%s; header on line %d; columns: %s", im.parsed.Table.Format, im.parsed.Table.Heading, strings.Join(is, ", "))
	}
	if len(unused) > 0 {
		s += "; not used: " + strings.Join(unused, ", ")
	}
	return s
}

// preview shows how the table was read and its first rows, without secrets.
func (im *importer) preview() {
	fmt.Fprintln(im.out, im.understood())
	fmt.Fprintln(im.out)
	head := []string{"LINE"}
	for _, c := range im.parsed.Columns {
		head = append(head, strings.ToUpper(c))
	}
	t := newTable(im.out, head...)
	for _, r := range im.parsed.Preview {
		cells := []string{fmt.Sprint(r.Line)}
		for _, cell := range r.Cells {
			cells = append(cells, orDash(cell))
		}
		t.row(cells...)
	}
	_ = t.flush()
	fmt.Fprintln(im.out)
}

// listRejected returns the first rejected rows, one per line.
func listRejected(s bulkimport.Status) string {
	var out []string
	for _, p := range s.Problems[:min(showProblems, len(s.Problems))] {
		out = append(out, fmt.Sprintf("  line %d: %s", p.Line, p))
	}
	if more := s.Rejected - len(out); more > 0 {
		out = append(out, fmt.Sprintf("  … and %d more: --problems FILE writes them all", more))
	}
	return strings.Join(out, "\n")
}

// finish prints the result. Rejected rows make the command fail.
func (im *importer) finish(took time.Duration) error {
	s := im.parsed.Status()
	fmt.Fprintf(im.out, "%d %s, %d %s, %d failed in %s\n", s.Accepted, im.done, s.Existed, im.same, s.Rejected, took.Round(100*time.Millisecond))
	if im.DryRun {
		fmt.Fprintln(im.out, "nothing was written: this was a dry run")
	}
	if s.Rejected == 0 {
		return nil
	}
	fmt.Fprintln(im.out, listRejected(s))
	text := fmt.Sprintf("%d of %d %s were rejected", s.Rejected, s.Total(), im.what)
	if im.Problems != "" {
		if err := im.writeProblems(); err != nil {
			return err
		}
		text += "; they were written to " + im.Problems
	}
	return &outcome{partStatus, text}
}

func (im *importer) writeProblems() error {
	f, err := os.OpenFile(im.Problems, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = errors.Join(im.parsed.WriteProblems(f), f.Close())
	}
	if err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: "import", Subject: im.Problems, Text: "cannot write the rejected rows to " + im.Problems, Err: err}
	}
	return nil
}
