// Package cisco imports the external database of Cisco IM and Presence (IM&P), from PostgreSQL or CSV exports, its
// contact exports and its transferred files, through the operations of feature/operations/migration.
//
// Callers: muster cisco import and compare, and the console. Invariants: sources are only read; no file outside a given
// root is read; memory grows with the users, rooms, contacts and files but not with the messages; no state is kept
// between runs, because the cluster recognizes what it has.
package cisco

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/migrate"
	"muster/internal/process/panics"
)

const (
	operation = "cisco.import"
	lanes     = 4 // requests at once
)

// Where one-to-one messages go.
const (
	HistoryArchives = "archives" // to the present holders of the JIDs, and to the compliance record if that is on
	HistoryRecord   = "record"   // only to the compliance record
)

// Import is one run over the sources.
type Import struct {
	Sources     *Sources
	Call        migrate.Caller
	Rosters     RosterWriter
	Conferences map[string]string // MUC domain here by conference domain of IM&P, normalized; the key "" matches all others
	Zone        *time.Location    // of times without an offset
	Since       time.Time         // earlier messages are not read
	FormerUsers map[string]bool   // by bare JID; none of them may have an account
	History     string            // HistoryArchives or HistoryRecord; the table jm requires one
	UpdateRooms bool
	DryRun      bool
	Compare     bool      // a dry run that lists whatever the cluster lacks as a problem
	ReportFile  io.Writer // receives every finding as CSV; nil: none

	rooms     map[string]*room // by JID in IM&P
	users     users
	transfers transferLog
	unlocated map[uint64]*unlocatedFile // by file message; nil if it is located
	results   results
}

// response is a node's report on one request.
type response struct {
	Kinds       migrate.Report
	Findings    []migrate.Finding
	WantedFiles []migrate.WantedFile `json:"wanted_files"`
	Earlier     []int
}

// Run imports the sources. After an error, Status tells what was imported until then.
func (im *Import) Run(ctx context.Context) (err error) {
	im.users = users{map[string]bool{}, map[string]bool{}, map[string]bool{}}
	im.beginReport()
	for _, step := range []struct {
		stage string
		run   func(context.Context) error
	}{
		{"sources", im.check}, {"sources", im.readTransfers}, {"sources", im.readRooms}, {"users", im.checkUsers},
		{"contacts", im.importRosters}, {"rooms", im.createRooms}, {"rooms", im.importBookmarks}, {"contacts", im.importContacts},
		{"messages", im.importMessages}, {"messages", im.reportUnlocated}, {"users", im.checkUsers},
	} {
		im.results.mu.Lock()
		im.results.stage = step.stage
		im.results.mu.Unlock()
		if err = step.run(ctx); err != nil {
			break
		}
	}
	return cmp.Or(err, im.endReport())
}

func (im *Import) readOnly() bool { return im.DryRun || im.Compare }

// check fails before anything is written if the sources or the cluster are unfit.
func (im *Import) check(ctx context.Context) error {
	has := func(t *table) bool { return len(im.Sources.tables[t]) > 0 }
	if (has(tcRooms) || has(tcUsers) || has(tcArchive)) && (!has(tcRooms) || !has(tcUsers)) {
		return invalid("rooms and their history require both tc_rooms and tc_users, which define who may read them: add the missing table")
	}
	if len(im.Sources.roots) > 0 && (!has(aftLog) || !has(jm) && !has(tcArchive)) {
		return invalid("transferred files require aft_log, which locates them, and their messages in jm or tc_msgarchive: add the missing table, or check that it can be read")
	}
	if has(jm) && im.History == "" {
		return invalid("choose who can read the one-to-one messages: --history archives (whoever has the JID now) or --history record (only compliance officers)")
	}
	if err := im.sampleMessages(ctx); err != nil {
		return err
	}
	if _, err := im.call(ctx, operation, map[string]string{"users": "", "history": im.History}); err != nil { // the cluster may refuse any import
		return err
	}
	return im.checkFormerUsers(ctx)
}

func (im *Import) call(ctx context.Context, name string, in map[string]string) (out response, err error) {
	if im.readOnly() {
		name += "-check"
	}
	err = im.Call.Retry(ctx, name, in, &out)
	return out, err
}

// sendUserData imports the named items into an account. The cluster counts them as the kind counted.
func (im *Import) sendUserData(ctx context.Context, user, xml string, items []string, kind, counted migrate.Kind) error {
	out, err := im.call(ctx, operation, map[string]string{"user": user, "xml": xml})
	if err != nil && migrate.IsRefusal(err) {
		for _, item := range items {
			if label := user + " (" + item + ")"; kind == migrate.Bookmarks && im.users.remote[user] {
				im.ignore(kind, label, "the member is not in a domain of this cluster")
			} else {
				im.skip(kind, label, fault.Public(err), im.users.absentAmong(user)...)
			}
		}
		return nil
	}
	tally := out.Kinds.Of(counted)
	tally.Kind = kind
	findings := slices.DeleteFunc(out.Findings, func(f migrate.Finding) bool { return f.Kind != counted })
	for i := range findings {
		findings[i].Kind = kind
	}
	im.add(response{Kinds: migrate.Report{tally}, Findings: findings})
	return err
}

// guarded keeps a goroutine's panic from stopping the node whose console runs the import.
func guarded(work func() error) func() error {
	return func() error { return panics.Call(slog.Default(), "import_panicked", work) }
}

func invalid(format string, args ...any) error {
	return fault.New(fault.BadRequest, operation, "", fmt.Sprintf(format, args...))
}
