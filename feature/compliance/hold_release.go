package compliance

import (
	"context"
	"slices"
	"time"

	"muster/feature/records/state"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/phrase"
)

// A released hold stays in effect for retention.grace, and is listed with the pending retention changes.

const holdScope = "hold:" // starts the name of such a change

var (
	textReleased  = phrase.New("compliance.released", "Legal hold %s is released. Unless another hold covers them, its records and their files now follow compliance.retention, which by default retains them forever.")
	textReleasing = phrase.New("compliance.releasing", "Legal hold %s ends at %s. Unless another hold covers them, its records and their files then follow compliance.retention, which by default retains them forever. Until then, muster retention cancel stops the release.")
	textHoldStays = phrase.New("compliance.release-canceled", "The release is canceled, and legal hold %s stays in effect.")
)

func (f *Feature) releaseHold(ctx context.Context, in *complianceapi.Release) (*complianceapi.Done, error) {
	by, _ := f.actor(ctx)
	holds := state.Holds(f.r.State())
	i := slices.IndexFunc(holds, func(h state.Hold) bool { return h.Name == in.Name })
	switch {
	case i < 0:
		return nil, fault.New(fault.NotFound, "compliance.release", in.Name, "there is no legal hold with this name")
	case slices.Contains(holds[i].JIDs, by):
		return nil, fault.New(fault.Forbidden, "compliance.release", in.Name, "this hold covers your own account; another compliance officer must release it")
	case f.grace() == 0:
		return &complianceapi.Done{Text: textReleased.Text(in.Name)}, f.endHold(ctx, in.Name)
	}

	since := f.r.State().Clock().Now
	if ends, pending := f.releaseTimes()[in.Name]; pending {
		since = ends.Add(-f.grace())
	}
	text := textReleasing.Text(in.Name, stamp(since.Add(f.grace())))
	return &complianceapi.Done{Text: text}, f.r.Propose(ctx, state.BeginReleaseEntry(in.Name, since))
}

// endHold does not ask whether a release is pending, because this node may lag.
func (f *Feature) endHold(ctx context.Context, name string) error {
	return f.r.Propose(ctx, state.ForgetReleaseEntry(name), state.ReleaseEntry(name))
}

// releaseTimes returns when the released holds end, by name.
func (f *Feature) releaseTimes() map[string]time.Time {
	ends := map[string]time.Time{}
	for _, r := range state.PendingReleases(f.r.State()) {
		ends[r.Hold] = r.Since.Add(f.grace())
	}
	return ends
}

// followReleases ends the holds whose grace period is over.
func (f *Feature) followReleases(ctx context.Context) error {
	for {
		now, pending := state.DeletionTime(f.r.State(), time.Now()), state.PendingReleases(f.r.State())
		i := slices.IndexFunc(pending, func(r state.PendingRelease) bool { return !now.Before(r.Since.Add(f.grace())) })
		if i < 0 {
			return nil
		}

		if err := f.endHold(ctx, pending[i].Hold); err != nil {
			return err
		}
		f.r.Logger().Info("retention_change_applied", "limit", holdScope+pending[i].Hold, "value", "released")
	}
}

// releaseDeletion describes a pending release. What it deletes is not counted.
func releaseDeletion(hold string, at time.Time) complianceapi.Deletion {
	return complianceapi.Deletion{Name: holdScope + hold, Starts: at.UTC().Truncate(time.Second), Summary: textReleasing.Text(hold, stamp(at))}
}
