package checklist

import (
	"context"
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/monitor/checklistapi"
	"muster/monitor/health"
)

// The setting accepts unknown names, so that a later release can add items without changing its validation.
var setDismissed = config.String("checklist.dismissed", "", func(string) error { return nil }, config.Cluster,
	"Items of the installation checklist that do not apply to this cluster, as muster checklist names them. Dismissing backups also makes muster check accept their absence. Empty: all apply.").List(config.Spaces)

const maxAttempts = 10 // of a dismissal that races with others

var (
	textDismissed = phrase.New("checklist.dismissed", "The checklist item %s is dismissed.")
	textRestored  = phrase.New("checklist.restored", "The checklist item %s is checked again.")
)

func dismissed(r fsm.Reader) []string { return strings.Fields(setDismissed.Get(r, 0)) }

// IsDismissed reports whether an administrator has dismissed the item.
func IsDismissed(r fsm.Reader, item string) bool { return slices.Contains(dismissed(r), item) }

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		checklistapi.OpList.Handle(f.list),
		checklistapi.OpDismiss.Handle(f.dismiss),
		checklistapi.OpRestore.Handle(f.restore),
	}
}

func (f *Feature) list(ctx context.Context, _ *struct{}) (*checklistapi.List, error) {
	items := f.Checklist(ctx)
	return &checklistapi.List{Finished: len(items) > 0 && !slices.ContainsFunc(items, health.Item.Pending), Items: items}, nil
}

func (f *Feature) dismiss(ctx context.Context, in *checklistapi.Choice) (*checklistapi.Done, error) {
	return &checklistapi.Done{Text: textDismissed.Text(in.Item)}, f.store(ctx, in.Item, true)
}

func (f *Feature) restore(ctx context.Context, in *checklistapi.Choice) (*checklistapi.Done, error) {
	return &checklistapi.Done{Text: textRestored.Text(in.Item)}, f.store(ctx, in.Item, false)
}

// store dismisses or restores an item by compare-and-swap, so that no concurrent change is lost.
func (f *Feature) store(ctx context.Context, item string, dismiss bool) error {
	state, key := f.r.State(), config.SettingKey(setDismissed.Name(), 0)
	for attempt := 1; ; attempt++ {
		unchanged := config.SettingTable.Unchanged(state, key)
		names := slices.DeleteFunc(dismissed(state), func(name string) bool { return name == item })
		if dismiss {
			names = append(names, item)
		}
		slices.Sort(names)
		entry, err := fsm.If(unchanged, config.SetEntry(setDismissed.Name(), strings.Join(names, " "), 0))
		if err == nil {
			err = f.r.Propose(ctx, entry)
		}
		if !fault.Is(err, fault.Stale) || attempt == maxAttempts {
			return err
		}
	}
}
