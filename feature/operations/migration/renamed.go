package migration

import (
	"slices"

	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// FormerHolders returns the present JIDs of the users who were renamed from j, without deleted local accounts.
// renamed is also true if only deleted accounts were.
func FormerHolders(r fsm.Reader, j jid.JID) (holders []jid.JID, renamed bool) {
	for _, name := range compliance.PresentNames(r, j.String()) {
		now, err := jid.Parse(name)
		if err != nil || now == j {
			continue
		}
		renamed = true
		u, exists := user.Get(r, name)
		hadJID := func(p compliance.Party) bool { return p.JID == j.String() && u.ExistedAt(p.Until) }
		if !user.IsLocal(r, now) || exists && slices.ContainsFunc(compliance.Names(r, name), hadJID) {
			holders = append(holders, now)
		}
	}
	return holders, renamed
}

// presentJID returns the JID of the account that was imported under a bare JID of the source; that JID if there is none.
func (im *imported) presentJID(source jid.JID) jid.JID {
	if im.departed(source) {
		holders, _ := FormerHolders(im.State, source)
		for _, now := range holders {
			if im.importedInto(now, source) {
				return now
			}
		}
	}
	return source
}

// affiliates returns the JIDs that get the affiliation of a user of a live source. If no import has recorded who that
// is, a ban covers every holder of the JID, and a renamed user only retains an affiliation that the room already has.
func (im *imported) affiliates(source jid.JID, is rooms.Affiliation) []jid.JID {
	if now := im.presentJID(source); now != source || source.Local == "" || im.importedAs(source) {
		return []jid.JID{now}
	}
	holders, renamed := FormerHolders(im.State, source)
	switch {
	case is == rooms.Outcast:
		return append(holders, source)
	case renamed && im.whyNoOwner(source) != "":
		return slices.DeleteFunc(holders, func(j jid.JID) bool { return rooms.PersonOf(im.State, im.User, j).Affiliation != is })
	case im.Absent(source), user.IsLocal(im.State, source) && im.whyNoOwner(source) != "":
		return nil
	}
	return []jid.JID{source}
}
