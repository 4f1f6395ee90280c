package migration

import (
	"cmp"
	"context"
	"slices"
	"strings"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/preserve"
	"muster/feature/operations/migration/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// imported is a piece that is being imported into an account or a room.
type imported struct {
	userdata.Import
	f       *Feature
	el      *stanza.Element // <user/>
	letters []userdata.Item // for the message log
	history history
	offline offline
	out     Taken

	correspondents map[jid.JID]jid.JID // present JID by exported JID; see followAccounts

	accountID  user.ID // empty in a dry run that would create the account
	unrecorded bool    // a move: no fingerprints are stored
	itemized   bool    // the result lists every finding
}

func (f *Feature) newImport(who jid.JID, xml string, dryRun bool) (*imported, error) {
	el, err := parse(xml)
	if err != nil {
		return nil, fault.New(fault.BadRequest, "user.import", who.String(), "the data of "+who.String()+" is not valid XML: "+err.Error())
	}
	r := f.r.State()
	im := &imported{f: f, el: el}
	im.Import = userdata.Import{State: r, User: who, DryRun: dryRun, Kinds: f.kinds, Reassigned: im.isReassigned, Notes: map[string]int{},
		Earlier: state.Imported(r, who), Left: []string{}, Report: migrate.Report{}}
	return im, nil
}

// inOneRecord is how many items are proposed at once.
const inOneRecord = 64

// write proposes what was collected, and then records it. A retry after a crash in between finds the items present.
func (im *imported) write(ctx context.Context) (*Taken, error) {
	for items := range slices.Chunk(im.Queue, inOneRecord) {
		if err := im.propose(ctx, im.f.r.Proposer(), items); err != nil {
			return nil, err
		}
	}
	for items := range slices.Chunk(append(im.letters, im.history.items...), historyRecord) {
		if err := im.propose(ctx, preserve.ImportLog{Router: im.f.r}, items); err != nil {
			return nil, err
		}
	}
	if len(im.Recorded) > 0 && !im.unrecorded && !im.DryRun {
		if err := im.f.r.Propose(ctx, state.RecordEntry(im.User, im.Recorded)); err != nil {
			return nil, err
		}
	}
	im.out.Kinds, im.out.Left = im.Report, im.Left
	if im.itemized {
		im.out.Findings = im.Report.Findings()
	}
	return &im.out, nil
}

// noteMissing lists an item that a dry run would import.
func (im *imported) noteMissing(kind migrate.Kind, item string) {
	if im.itemized && im.DryRun {
		im.Report.Note(migrate.Finding{Kind: kind, Result: migrate.Missing, Item: item, Count: 1, Reason: migrate.WhyMissing})
	}
}

type proposer interface {
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

func (im *imported) propose(ctx context.Context, to proposer, items []userdata.Item) (err error) {
	var entries []*log.Entry
	for _, it := range items {
		entries = append(entries, it.Entries...)
	}
	results := make([]fsm.Result, len(entries))
	if !im.DryRun {
		if results, err = to.Propose(ctx, entries...); err != nil {
			return err
		}
	}
	for _, it := range items {
		im.count(it, results[:len(it.Entries)])
		results = results[len(it.Entries):]
	}
	return nil
}

func (im *imported) count(it userdata.Item, results []fsm.Result) {
	if i := slices.IndexFunc(results, func(res fsm.Result) bool { return res.Err != nil }); i >= 0 {
		im.Skip(it, fault.Public(results[i].Err))
		return
	}
	kind, value := it.Entries[0].Kind, results[0].Value
	_, repeat := message.PutResult(value)
	switch {
	case kind == log.MessagePut && repeat != message.New, kind == log.PastPut && !im.DryRun && !message.AddedPast(value):
		im.Report.Have(it.Kind)
		return
	case kind == log.PastPut:
		im.out.Messages++
	default:
		im.out.Changed += len(it.Entries)
	}
	im.Done(it)
	im.noteMissing(it.Kind, strings.TrimSpace(im.User.String()+" "+it.What))
}

// collect queues what an account's piece has. Elements that others depend on go first.
func (im *imported) collect() {
	if u, ok := user.Get(im.State, im.User.String()); ok {
		im.accountID = u.ID()
	}
	for _, pass := range []bool{true, false} {
		for _, el := range im.el.Elements() {
			if take, first := im.importer(el); first == pass {
				take(&im.Import, el)
			}
		}
	}
}

func (im *imported) importer(el *stanza.Element) (take func(*userdata.Import, *stanza.Element), first bool) {
	if k := im.f.kindOf(el); k != nil {
		return k.Importer(el), k.First
	}
	switch el.Space + " " + el.Local {
	case nsArchive + " archive":
		return userdata.Each(func(_ *userdata.Import, el *stanza.Element) { im.archived(el) }), false
	case userdata.NS + " offline-messages":
		return userdata.Each(func(_ *userdata.Import, el *stanza.Element) { im.letter(el) }), true
	case nsScram + " scram-credentials", migrate.NSAccount + " account":
		return func(*userdata.Import, *stanza.Element) {}, false // see account
	}
	return func(*userdata.Import, *stanza.Element) {
		im.Skip(userdata.Item{Kind: migrate.Other, What: cmp.Or(el.Attr("kind"), el.Local)}, "this server does not support it")
	}, false
}

// kindOf returns nil for an element that no feature has declared.
func (f *Feature) kindOf(el *stanza.Element) *userdata.Kind {
	for i := range f.kinds {
		if f.kinds[i].Importer(el) != nil {
			return &f.kinds[i]
		}
	}
	return nil
}
