package reports

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/feature/records/reports/state"
	"muster/fsm"
	"muster/internal/admin/reportsapi"
	"muster/internal/fault"
	"muster/internal/format/report"
	"muster/internal/operation"
	"muster/internal/silence"
	"muster/log"
)

// Shelf makes reports of how things are, keeps them in the cluster, and compares them.
type Shelf struct {
	State   fsm.Reader
	Propose func(ctx context.Context, entries ...*log.Entry) error
	Kinds   []report.Kind
	Make    func(ctx context.Context, kind string, rows int) (report.Report, error) // rows as for Preview
}

// Use gives the feature its shelf.
func (f *Feature) Use(s *Shelf) { f.shelf = s }

// Visible returns the kinds of reports that the caller may see.
func (s *Shelf) Visible(ctx context.Context) (all []report.Kind) {
	by := operation.CallerOf(ctx)
	for _, k := range s.Kinds {
		if by.May(k.Role) {
			all = append(all, k)
		}
	}
	return all
}

func (s *Shelf) allow(ctx context.Context, kind string) error {
	i := slices.IndexFunc(s.Kinds, func(k report.Kind) bool { return k.Name == kind })
	switch {
	case i < 0:
		return fault.New(fault.NotFound, "report.make", kind, "there is no report of the type "+kind+"; see muster report --help")
	case !operation.CallerOf(ctx).May(s.Kinds[i].Role):
		return fault.New(fault.Forbidden, "report.make", kind, "this report requires the role "+string(s.Kinds[i].Role))
	}
	return nil
}

// New makes a report of how things are now; it is not kept.
func (s *Shelf) New(ctx context.Context, kind string) (report.Report, error) {
	return s.Preview(ctx, kind, 0)
}

// Preview is New, but may omit the rows after the given number, unless that is 0.
func (s *Shelf) Preview(ctx context.Context, kind string, rows int) (report.Report, error) {
	if err := s.allow(ctx, kind); err != nil {
		return report.Report{}, err
	}
	return s.Make(ctx, kind, rows)
}

// Keep makes a report and keeps it on all nodes.
func (s *Shelf) Keep(ctx context.Context, kind string) (report.Report, error) {
	r, err := s.New(ctx, kind)
	if err != nil {
		return r, err
	}
	for n := 1; ; n++ { // several of one second
		r.ID = fmt.Sprintf("%s-%s", kind, r.Time.UTC().Format("20060102-150405"))
		if n > 1 {
			r.ID += fmt.Sprintf("-%d", n)
		}
		content, err := r.Pack()
		if err != nil {
			return r, err
		}
		err = s.Propose(ctx, state.KeepEntry(r.ID, kind, r.By, len(r.Rows), content))
		if !fault.Is(err, fault.Conflict) || n == 10 {
			return r, err
		}
	}
}

// Kept returns the stored reports that the caller may see, the latest first; kind "": of all kinds.
func (s *Shelf) Kept(ctx context.Context, kind string) []report.Head {
	all := []report.Head{}
	for _, k := range state.AllKept(s.State) {
		if (kind == "" || kind == k.Kind) && s.allow(ctx, k.Kind) == nil {
			all = append(all, report.Head{ID: k.ID, Kind: k.Kind, Time: k.Time, By: k.By, Rows: k.Rows})
		}
	}
	return all
}

// Get returns a stored report.
func (s *Shelf) Get(ctx context.Context, id string) (report.Report, error) {
	content, ok := state.Content(s.State, id)
	if !ok {
		return report.Report{}, fault.New(fault.NotFound, "report.get", id, "there is no report "+id+": muster report saved lists them")
	}
	r, err := report.Unpack(content)
	if err == nil {
		err = s.allow(ctx, r.Kind)
	}
	if err != nil {
		return report.Report{}, err
	}

	silence.Note(ctx, r.Silent...)
	return r, nil
}

// Now stands for how things are now, where a stored report can be named.
const Now = "now"

// Compare returns two reports of one kind, the earlier first, and what became of their rows. after may be Now.
func (s *Shelf) Compare(ctx context.Context, before, after string) (a, b report.Report, all []report.Difference, err error) {
	if a, err = s.Get(ctx, before); err != nil {
		return a, b, nil, err
	}
	if after == Now || after == "" {
		b, err = s.New(ctx, a.Kind)
	} else {
		b, err = s.Get(ctx, after)
	}
	if err != nil {
		return a, b, nil, err
	}
	if a.Kind != b.Kind {
		return a, b, nil, fault.New(fault.BadRequest, "report.compare", after, "a report of "+a.Kind+" cannot be compared with one of "+b.Kind+"; choose two reports of the same kind")
	}
	if b.Time.Before(a.Time) {
		a, b = b, a
	}
	return a, b, report.Compare(a, b), nil
}

// Drop forgets a stored report.
func (s *Shelf) Drop(ctx context.Context, id string) error {
	if _, err := s.Get(ctx, id); err != nil {
		return err
	}
	return s.Propose(ctx, state.DropEntry(id))
}

// The operations.

// Listed says which stored reports.
type Listed struct {
	Kind string `json:"kind" label:"Report" arg:"" optional:"" help:"Only reports of this type."`
}

// Heads are stored reports.
type Heads struct {
	Reports []report.Head `json:"reports"`
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	create := reportsapi.OpMake.Handle(f.make)
	create.AuditName = "report.keep"
	return []operation.Operation{
		create,
		operation.New("report.saved", operation.Reader, "List saved reports.", withShelf(f, func(ctx context.Context, s *Shelf, in *Listed) (*Heads, error) {
			return &Heads{s.Kept(ctx, in.Kind)}, nil
		})),
		reportsapi.OpGet.Handle(withShelf(f, func(ctx context.Context, s *Shelf, in *reportsapi.Named) (*report.Report, error) {
			r, err := s.Get(ctx, in.ID)
			return &r, err
		})),
		reportsapi.OpCompare.Handle(withShelf(f, func(ctx context.Context, s *Shelf, in *reportsapi.Pair) (*reportsapi.Differences, error) {
			a, b, all, err := s.Compare(ctx, in.Before, in.After)
			if all == nil {
				all = []report.Difference{}
			}
			return &reportsapi.Differences{Kind: a.Kind, Before: name(a), After: name(b), Changes: all}, err
		})),
		reportsapi.OpDelete.Handle(withShelf(f, func(ctx context.Context, s *Shelf, in *reportsapi.Named) (*reportsapi.Named, error) {
			return in, s.Drop(ctx, in.ID)
		})),
	}
}

func name(r report.Report) string {
	if r.ID == "" {
		return Now
	}
	return r.ID
}

func (f *Feature) make(ctx context.Context, in *reportsapi.Wanted) (*report.Report, error) {
	return withShelf(f, func(ctx context.Context, s *Shelf, in *reportsapi.Wanted) (*report.Report, error) {
		do := s.New
		if in.Keep {
			do = s.Keep
		}
		r, err := do(ctx, strings.TrimSpace(in.Kind))
		return &r, err
	})(ctx, in)
}

// withShelf runs an operation on a node that has a shelf.
func withShelf[In, Out any](f *Feature, do func(context.Context, *Shelf, *In) (*Out, error)) func(context.Context, *In) (*Out, error) {
	return func(ctx context.Context, in *In) (*Out, error) {
		if f.shelf == nil {
			return nil, fault.New(fault.Unavailable, "report", "", "reports are not available on this node")
		}
		return do(ctx, f.shelf, in)
	}
}
