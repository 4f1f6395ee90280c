package migration

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/operations/migration/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/userdata"
)

// An import records fingerprints of the rooms and roster items that it has created, so that a repeated one leaves out
// those that were deleted since. Only accounts have fingerprints, so a room's is stored with some of its affiliates.

// roomWitnesses is how many accounts store a room's fingerprint, so that it outlasts the deletion of some.
const roomWitnesses = 8

func (im *imported) hasFingerprint(account jid.JID, fingerprint uint64) bool {
	_, ok := slices.BinarySearch(state.Imported(im.State, account), fingerprint)
	return ok
}

func (im *imported) roomFingerprint() uint64 {
	return userdata.Fingerprint(migrate.Rooms, im.User.String(), nil)
}

// roomWasImported reports whether one of the room's affiliates has its fingerprint.
func (im *imported) roomWasImported(people []rooms.Person) bool {
	return slices.ContainsFunc(people, func(p rooms.Person) bool { return im.hasFingerprint(jid.MustParse(p.JID), im.roomFingerprint()) })
}

// rememberRoom stores the room's fingerprint with its highest-ranking affiliates.
func (im *imported) rememberRoom(ctx context.Context, people []rooms.Person) error {
	people = slices.DeleteFunc(slices.Clone(people), func(p rooms.Person) bool { return !user.Exists(im.State, p.JID) })
	slices.SortStableFunc(people, func(a, b rooms.Person) int { return cmp.Compare(b.Affiliation, a.Affiliation) })

	var entries []*log.Entry
	for _, p := range people[:min(len(people), roomWitnesses)] {
		if who := jid.MustParse(p.JID); !im.hasFingerprint(who, im.roomFingerprint()) {
			entries = append(entries, state.RecordEntry(who, []uint64{im.roomFingerprint()}))
		}
	}
	if len(entries) == 0 || im.DryRun {
		return nil
	}

	_, err := im.f.r.Proposer().Propose(ctx, entries...) // an account that was deleted meanwhile needs none
	return err
}

// rememberContacts records roster items, and reports the lines of those that were recorded before.
func (b *ciscoBatch) rememberContacts(ctx context.Context, list string) (*Taken, error) {
	fresh := map[string][]uint64{}
	for i, line := range strings.Split(list, "\n") {
		name, contact, _ := strings.Cut(line, " ")
		who, err := jid.Parse(name)
		if err != nil || contact == "" {
			continue // roster.import reports it
		}

		who = b.follow(who).Bare()
		fingerprint := userdata.Fingerprint(migrate.Contacts, "listed contact "+contact, nil)
		if b.hasFingerprint(who, fingerprint) {
			b.out.Earlier = append(b.out.Earlier, i)
		} else if !b.DryRun && user.Exists(b.State, who.String()) {
			fresh[who.String()] = append(fresh[who.String()], fingerprint)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(fresh)) {
		b.accounts = append(b.accounts, state.RecordEntry(jid.MustParse(name), fresh[name]))
	}
	return b.commit(ctx)
}
