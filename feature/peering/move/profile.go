package move

import (
	"context"
	"slices"

	archive "muster/feature/archive/state"
	blocking "muster/feature/blocking/state"
	calendar "muster/feature/calendar/state"
	jabber "muster/feature/jabber/state"
	"muster/feature/peering/move/state"
	pubsub "muster/feature/pubsub/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// entriesPerRecord bounds what one call proposes at once.
const entriesPerRecord = 256

// copyProfile sends everything but the roster and messages. Privacy lists go first, because the blocklist is part of the default one.
func (f *Feature) copyProfile(ctx context.Context, m *state.Move) error {
	who := jid.MustParse(m.User)
	if err := f.call(ctx, m.Peer, methodSettings, f.settingsOf(m), nil); err != nil {
		return err
	}
	for after, last := "", false; !last; {
		part, err := f.accounts.ExportProfile(ctx, who, after, f.mapProfile(true))
		if err != nil {
			return err
		}
		out := profilePart{ref: refOf(m), XML: part.XML}
		if after, last = part.Next, part.Next == ""; last {
			out.Subscribers = f.subscribersOf(who)
		}
		if err := f.call(ctx, m.Peer, methodProfile, out, nil); err != nil {
			return err
		}
	}
	return nil
}

func (f *Feature) settingsOf(m *state.Move) *settingsData {
	r, who := f.r.State(), jid.MustParse(m.User)
	out := &settingsData{ref: refOf(m), Calendar: calendar.Of(r, m.User), Contacts: jabber.Contacts(r, m.User)}
	if _, set := r.Get(archive.Table, []byte(m.User)); set {
		out.Archiving = new(archive.Get(r, m.User))
	}
	p := blocking.StoredPrivacy(r, who)
	if p == nil {
		return out
	}
	for _, l := range p.Lists {
		list := privacyList{Name: l.Name}
		for _, i := range l.Items {
			list.Items = append(list.Items, privacyItem{i.Order, i.Type, f.privacyValue(i.Type, i.Value, true), i.Deny, i.Traffic})
		}
		if out.Privacy = append(out.Privacy, list); l.ID == p.Default {
			out.DefaultPrivacy = l.Name
		}
	}
	return out
}

func (f *Feature) privacyValue(typ, value string, outward bool) string {
	if typ == blocking.ByJID {
		return f.aliases.MapJID(value, outward)
	}
	return value
}

func (f *Feature) takeSettings(ctx context.Context, m *state.Move, in *settingsData) error {
	who := jid.MustParse(m.User)
	entries := []*log.Entry{calendar.PersonEntry(who, in.Calendar)}
	for _, l := range in.Privacy {
		var items []blocking.Item
		for _, i := range l.Items {
			items = append(items, blocking.Item{Order: i.Order, Type: i.Type, Value: f.privacyValue(i.Type, i.Value, false), Deny: i.Deny, Traffic: i.Traffic})
		}
		entries = append(entries, blocking.PutListEntry(who, l.Name, items))
	}
	if in.DefaultPrivacy != "" {
		entries = append(entries, blocking.DefaultEntry(who, in.DefaultPrivacy))
	}
	if in.Archiving != nil {
		entries = append(entries, archive.SetEntry(who, *in.Archiving))
	}
	if slices.Contains(in.Contacts, nil) {
		return fault.New(fault.BadRequest, methodSettings, m.User, "malformed contact")
	}
	if len(in.Contacts) > 0 {
		entries = append(entries, jabber.ContactsEntry(&jabber.ContactChanges{User: m.User, Add: in.Contacts}))
	}
	return f.proposeAll(ctx, entries)
}

func (f *Feature) subscribersOf(who jid.JID) (all []subscriber) {
	r := f.r.State()
	for _, node := range pubsub.List(r, who) {
		for _, p := range pubsub.Listed(r, who, node.Name) {
			for _, s := range p.Subscriptions {
				all = append(all, subscriber{node.Name, s.JID.String(), s.Pending})
			}
		}
	}
	return all
}

func (f *Feature) takeProfile(ctx context.Context, m *state.Move, in *profilePart) error {
	who := jid.MustParse(m.User)
	if err := f.accounts.ImportProfile(ctx, who, in.XML, f.mapProfile(false)); err != nil {
		return err
	}
	var entries []*log.Entry
	for _, s := range in.Subscribers {
		j, err := jid.Parse(s.JID)
		if err != nil {
			return fault.New(fault.BadRequest, methodProfile, m.User, "malformed subscriber")
		}
		entries = append(entries, pubsub.SubscribeEntry(who, s.Node, j, pubsub.Subscription{Pending: s.Pending}.String()))
	}
	return f.proposeAll(ctx, entries)
}

func (f *Feature) proposeAll(ctx context.Context, entries []*log.Entry) error {
	for part := range slices.Chunk(entries, entriesPerRecord) {
		if err := f.propose(ctx, part...); err != nil {
			return err
		}
	}
	return nil
}
