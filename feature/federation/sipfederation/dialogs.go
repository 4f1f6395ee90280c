package sipfederation

import (
	"context"

	"muster/feature/federation/sipfederation/state"
	"muster/fsm"
	"muster/internal/sip/sipdomain"
)

// Inbound subscriptions are rows of the control log. A peer refreshes them only every hour or two, so they must
// survive the restart of all nodes.

// Dialog returns an inbound subscription, or nil.
func (f *Feature) Dialog(k sipdomain.DialogKey) *sipdomain.Dialog { return state.Get(f.r.State(), k) }

// DialogKeys returns the keys of all inbound subscriptions.
func (f *Feature) DialogKeys() (all []sipdomain.DialogKey) {
	for key := range state.Dialogs.Keys(f.r.State()) {
		all = append(all, key.Parse())
	}
	return all
}

// PutDialog stores an inbound subscription.
func (f *Feature) PutDialog(ctx context.Context, d *sipdomain.Dialog) error {
	return f.r.Propose(ctx, state.PutEntry(d))
}

// DeleteDialog deletes an inbound subscription, unless it was refreshed after d was read.
func (f *Feature) DeleteDialog(ctx context.Context, d *sipdomain.Dialog) error {
	return f.r.Propose(ctx, state.DeleteEntry(d.DialogKey, d.Seen))
}

func (f *Feature) dialogChanged(c fsm.Change) {
	if f.onRow == nil {
		return
	}
	k := state.Dialogs.KeyOf(c).Parse()
	if c.After != nil {
		f.onRow(k, nil)
		return
	}
	f.onRow(k, func() *sipdomain.Dialog {
		row, _ := state.Dialogs.Before(c)
		return state.Decode(k, row)
	})
}
