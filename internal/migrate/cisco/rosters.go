package cisco

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/migrate"
)

// rosterBatch is the largest batch of the operation roster.import.
const rosterBatch = 500

// RosterWriter adds roster items, or only checks them. It returns each item's error; Conflict if it exists.
type RosterWriter func(ctx context.Context, items []*sheet.RosterItem, dryRun bool) ([]error, error)

// rosterExport matches the header of a contact list export, or a first row without one.
var rosterExport = regexp.MustCompile(`(?i)user.?domain.+contact.?domain|contact.?domain.+user.?domain|^\s*([^,;\t|\n]+[,;\t|][ "]*[\w-]+(\.[\w-]+)+[ "]*[,;\t|]){2}`)

func (im *Import) importRosters(ctx context.Context) error {
	for _, f := range im.Sources.rosters {
		items, err := im.readRosters(f)
		if err == nil {
			err = im.checkUsers(ctx)
		}
		if err != nil {
			return err
		}
		items = slices.DeleteFunc(items, func(item *sheet.RosterItem) bool { // another account may have such a JID by now
			absent := im.users.absentAmong(item.User, item.Contact)
			if len(absent) > 0 {
				im.skip(migrate.Contacts, item.User+" ("+item.Contact+")", "the user or the contact has no account in this cluster", absent...)
			}
			return len(absent) > 0
		})
		senders, ctx := errgroup.WithContext(ctx)
		senders.SetLimit(lanes)
		for batch := range slices.Chunk(items, rosterBatch) {
			senders.Go(guarded(func() error { return im.sendRosters(ctx, batch) }))
		}
		if err := senders.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (im *Import) readRosters(f file) (items []*sheet.RosterItem, err error) {
	in, err := f.open()
	if err != nil {
		return nil, invalid("cannot read the source: %v", err)
	}
	defer in.Close()
	rosters := sheet.Rosters{Complete: func(string) (string, error) { return "", invalid("the row has no User Domain or no Contact Domain") }}
	table, err := sheet.Read(in, f.name, sheet.Options{Columns: sheet.RosterColumns, Wide: sheet.CiscoOrder, Encoding: im.Sources.Encoding, Each: func(r sheet.Row) string {
		item, merged, err := rosters.Add(r.Values)
		if err != nil {
			return fault.Public(err)
		}
		if !merged {
			items = append(items, item)
			im.users.add(parseJID(item.User), parseJID(item.Contact))
		}
		return ""
	}})
	if err != nil {
		return nil, err
	}
	for _, p := range table.Problems {
		im.skip(migrate.Contacts, fmt.Sprintf("%s, line %d", f.name, p.Line), p.Text)
	}
	return items, nil
}

func (im *Import) sendRosters(ctx context.Context, items []*sheet.RosterItem) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	items, err := im.withoutEarlier(ctx, items)
	if err != nil || len(items) == 0 {
		return err
	}

	var present []*sheet.RosterItem
	results, err := im.Rosters(ctx, items, im.readOnly())
	for i, refusal := range results {
		item := items[i]
		label := item.User + " (" + item.Contact + ")"
		switch {
		case refusal == nil:
			present = append(present, item)
			im.imported(migrate.Contacts, label)
		case fault.Is(refusal, fault.Conflict):
			present = append(present, item)
			im.add(response{Kinds: migrate.Report{{Kind: migrate.Contacts, Present: 1}}})
		case item.User == item.Contact:
			im.ignore(migrate.Contacts, label, "users cannot be their own contact")
		default:
			im.skip(migrate.Contacts, label, fault.Public(refusal))
		}
	}
	if len(present) == 0 || im.readOnly() {
		return err
	}

	_, unremembered := im.call(ctx, operation, contactsRequest(present))
	return cmp.Or(err, unremembered)
}

// withoutEarlier counts the items of an earlier import as present, also if their users have deleted them, and returns the others.
func (im *Import) withoutEarlier(ctx context.Context, items []*sheet.RosterItem) (others []*sheet.RosterItem, _ error) {
	var out response
	if err := im.Call.Retry(ctx, operation+"-check", contactsRequest(items), &out); err != nil {
		return nil, err
	}

	for i, item := range items {
		if _, earlier := slices.BinarySearch(out.Earlier, i); !earlier {
			others = append(others, item)
		}
	}
	im.add(response{Kinds: migrate.Report{{Kind: migrate.Contacts, Present: len(out.Earlier)}}})
	return others, nil
}

func contactsRequest(items []*sheet.RosterItem) map[string]string {
	lines := make([]string, len(items))
	for i, item := range items {
		lines[i] = parseJID(item.User).String() + " " + parseJID(item.Contact).String()
	}
	return map[string]string{"contacts": strings.Join(lines, "\n")}
}
