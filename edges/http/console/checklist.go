package console

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/internal/operation"
	"muster/monitor/checklistapi"
	"muster/monitor/health"
)

// overviewChecklistTime keeps the overview quick while a node or a DNS server hangs.
const overviewChecklistTime = time.Second

// checklistItem is an item of the installation checklist.
type checklistItem struct {
	health.Item
	Icon string
	URL  string // "" if the reader may not open its page
}

var itemIcons = map[health.ItemState]string{health.ItemDone: "ok", health.ItemOpen: "info", health.ItemDismissed: "offline", health.ItemUnknown: "unknown"}

func (q *request) checklist(ctx context.Context) (all []checklistItem, err error) {
	list, err := checklistapi.OpList.Do(ctx, q.c.o.Executor, struct{}{})
	for _, one := range list.Items {
		item := checklistItem{Item: one, Icon: itemIcons[one.State]}
		path, _, _ := strings.Cut(one.Page, "?")
		if q.mayRun(entryOf(path).operation) {
			item.URL = Root + one.Page
		}
		all = append(all, item)
	}
	return all, err
}

// pendingItems returns the items that the overview shows, and its line for the checklist. Those that cannot be checked
// count as open, except that they alone do not make an installation look unfinished.
func (q *request) pendingItems() ([]checklistItem, system) {
	ctx, cancel := context.WithTimeout(q.Context(), overviewChecklistTime)
	defer cancel()
	items, err := q.checklist(ctx)
	items = slices.DeleteFunc(items, func(i checklistItem) bool { return !i.Pending() })

	line := system{Name: "checklist", Icon: "ok", Text: q.texts.say("checklist.finished"), URL: Root + "checklist"}
	if slices.ContainsFunc(items, checklistItem.Open) {
		line.Icon, line.Text = "info", q.texts.count("checklist.left", len(items))
		return items, line
	}
	if err != nil || len(items) > 0 {
		line.Icon, line.Text = "unknown", q.texts.say("checklist.unknown")
	}
	return nil, line
}

func showChecklist(q *request) error {
	items, err := q.checklist(q.Context())
	if err != nil {
		return err
	}
	return q.page("checklist", items)
}

// changeChecklist dismisses or restores an item, and shows the page on which that can be undone.
func changeChecklist(o operation.Declaration[checklistapi.Choice, checklistapi.Done]) func(*request) error {
	return func(q *request) error {
		if _, err := submit(q, o); err != nil {
			return q.again(showChecklist, err)
		}
		return q.done(Root+"checklist", "checklist.saved")
	}
}
