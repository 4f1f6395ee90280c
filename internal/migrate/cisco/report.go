package cisco

import (
	"slices"
	"strconv"
	"strings"
	"sync"

	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/migrate"
)

var reportColumns = []string{"Data", "Result", "Item", "Count", "Reason", "Users without an account"}

// Accepted is what the administrator knows to be gone. It changes the verdict of a run, not what is imported.
type Accepted struct {
	FormerUsers  map[string]bool // by bare JID
	MissingFiles bool
}

// Status is the result of a run so far.
type Status struct {
	Stage         string // see Import.Run
	Report        migrate.Report
	Comparison    []Compared
	Problems      int      // items that should have been imported; in a comparison, all differences
	Absent        []string // users without an account who are not accepted, sorted
	Unverified    bool     // compliance records could not be looked up
	AcceptedFiles int      // that Accepted.MissingFiles excludes
	GoneFiles     int      // that the file server lacks, unless they are accepted
}

// Compared is a row of a comparison. Source is the sum of the other numbers.
type Compared struct {
	Kind                               migrate.Kind
	Source, Cluster, Excluded, Missing int // Excluded: never imported, or accepted; Missing: also different
}

// cause is why items were skipped, if an administrator can accept that.
type cause struct {
	kind   migrate.Kind
	reason string
	absent string // JIDs, separated by spaces
}

// results collects the findings of a run.
type results struct {
	mu        sync.Mutex
	stage     string
	report    migrate.Report
	ignored   map[migrate.Kind]int
	different int // rooms
	causes    map[cause]int
	goneFiles int
	file      *sheet.Writer // nil: none
	fileErr   error
}

// Status may be called during Run.
func (im *Import) Status(accepted Accepted) Status {
	r := &im.results
	r.mu.Lock()
	defer r.mu.Unlock()
	s, excused := Status{Stage: r.stage, GoneFiles: r.goneFiles}, map[migrate.Kind]int{}
	if accepted.MissingFiles {
		excused[migrate.Files], s.AcceptedFiles, s.GoneFiles = r.goneFiles, r.goneFiles, 0
	}
	byReason := map[cause]int{}
	for c, n := range r.causes {
		if !slices.ContainsFunc(strings.Fields(c.absent), func(user string) bool { return !accepted.FormerUsers[user] }) {
			excused[c.kind] += n
			byReason[cause{kind: c.kind, reason: c.reason}] += n
		} else if c.kind == migrate.Accounts {
			s.Absent = append(s.Absent, c.absent)
		}
	}
	slices.Sort(s.Absent)
	s.Report.Add(r.report...)
	s.Unverified = len(s.Report.Of(migrate.Records).Warnings) > 0
	for _, t := range s.Report {
		for i, reason := range t.Reasons {
			if byReason[cause{kind: t.Kind, reason: reason.Text}] == reason.Count {
				t.Reasons[i].Text = "accepted as former employees; no action is required"
			}
		}
		row := Compared{Kind: t.Kind, Source: t.Read, Cluster: t.Present, Excluded: r.ignored[t.Kind] + excused[t.Kind]}
		if t.Kind == migrate.Rooms {
			row.Cluster = max(0, row.Cluster-r.different)
		}
		if row.Missing = row.Source - row.Cluster - row.Excluded; im.Compare {
			s.Comparison, s.Problems = append(s.Comparison, row), s.Problems+row.Missing
		} else if t.Kind != migrate.Accounts { // an import never creates them
			s.Problems += t.Skipped - row.Excluded
		}
	}
	return s
}

func (im *Import) beginReport() {
	r := &im.results
	r.mu.Lock()
	defer r.mu.Unlock()
	if im.ReportFile != nil {
		r.file = sheet.NewWriter(im.ReportFile)
		r.fileErr = r.file.Write(reportColumns)
	}
}

func (im *Import) endReport() error {
	r := &im.results
	if r.file != nil && r.fileErr == nil {
		r.fileErr = r.file.Flush()
	}
	if r.fileErr != nil {
		return fault.New(fault.Unavailable, operation, "", "the report file is incomplete: "+r.fileErr.Error())
	}
	return nil
}

// add takes a node's response, whose tallies include its findings.
func (im *Import) add(out response) {
	r := &im.results
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Add(out.Kinds...)
	if r.causes == nil {
		r.ignored, r.causes = map[migrate.Kind]int{}, map[cause]int{}
	}
	for _, f := range out.Findings {
		switch {
		case f.Result == migrate.Ignored:
			r.ignored[f.Kind] += f.Count
		case f.Result == migrate.Different:
			r.different++
		case f.Result == migrate.Skipped && len(f.Absent) > 0:
			r.causes[cause{f.Kind, f.Reason, strings.Join(f.Absent, " ")}] += f.Count
		}
		if r.file != nil && r.fileErr == nil && f.Item != "" && (f.Result != migrate.Missing || im.Compare) {
			r.fileErr = r.file.Write([]string{string(f.Kind), string(f.Result), f.Item, strconv.Itoa(f.Count), f.Reason, strings.Join(f.Absent, " ")})
		}
	}
}

func (im *Import) note(f migrate.Finding) {
	out := response{Findings: []migrate.Finding{f}}
	out.Kinds.Count(f)
	im.add(out)
}

func (im *Import) skip(k migrate.Kind, item, reason string, absent ...string) {
	im.note(migrate.Finding{Kind: k, Result: migrate.Skipped, Item: item, Count: 1, Reason: reason, Absent: absent})
}

// ignore lists a row of a type that is never imported.
func (im *Import) ignore(k migrate.Kind, item, reason string) {
	im.note(migrate.Finding{Kind: k, Result: migrate.Ignored, Item: item, Count: 1, Reason: reason})
}

// ignoreEmpty counts a row without content. There are millions, so the report file omits them.
func (im *Import) ignoreEmpty(k migrate.Kind, example, reason string) {
	out := response{Findings: []migrate.Finding{{Kind: k, Result: migrate.Ignored, Count: 1}}}
	out.Kinds.Skip(k, 1, example, reason)
	im.add(out)
}

func (im *Import) warn(k migrate.Kind, item, warning string) {
	im.note(migrate.Finding{Kind: k, Result: migrate.Warning, Item: item, Count: 1, Reason: warning})
}

// imported counts an item that the cluster lacked.
func (im *Import) imported(k migrate.Kind, item string) {
	im.add(response{Kinds: migrate.Report{{Kind: k, Imported: 1}},
		Findings: []migrate.Finding{{Kind: k, Result: migrate.Missing, Item: item, Count: 1, Reason: migrate.WhyMissing}}})
}

// skipGoneFile counts a file that Accepted.MissingFiles covers.
func (im *Import) skipGoneFile(item, reason string) {
	im.skip(migrate.Files, item, reason)
	im.results.mu.Lock()
	defer im.results.mu.Unlock()
	im.results.goneFiles++
}
