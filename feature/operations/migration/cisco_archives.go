package migration

import (
	"cmp"
	"slices"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/operations/migration/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
)

// ciscoArchives says where a message belongs.
type ciscoArchives struct {
	copies []message.Past              // without ID, time and stanza
	encode func(*stanza.Packet) []byte // readdresses a stanza for these archives

	absent    []string // local parties without an account
	whyAbsent string
	refusal   string // no archive takes the message; a copy is then only for the compliance record
}

func (b *ciscoBatch) roomArchive(from, room jid.JID, nick string) ciscoArchives {
	if _, exists := rooms.Get(b.State, room); !b.f.rooms.Serves(room) || !exists && !b.DryRun {
		return ciscoArchives{refusal: "there is no such room"}
	}
	author := b.follow(from).Bare()
	past := message.Past{Owner: room.String(), Other: author.String()}
	if author == room || author == from.Bare() && b.isReassigned(author) {
		author, past.Other = jid.JID{}, past.Owner
	}
	occupant, err := jid.New(room.Local, room.Domain, nick)
	if err != nil {
		occupant = room.WithResource("occupant")
	}
	return ciscoArchives{copies: []message.Past{past}, encode: func(p *stanza.Packet) []byte {
		p.From = occupant
		return b.f.asArchived(room, author, p).AppendTo(nil)
	}}
}

// userArchives returns the archive of each party with an account.
func (b *ciscoBatch) userArchives(sourceFrom, sourceTo jid.JID) (a ciscoArchives) {
	a.encode = func(p *stanza.Packet) []byte {
		p.From, p.To = b.follow(sourceFrom), b.follow(sourceTo)
		return p.AppendTo(nil)
	}
	from, to := b.follow(sourceFrom).Bare(), b.follow(sourceTo).Bare()
	for _, party := range slices.Compact([]struct{ source, owner, other jid.JID }{{sourceTo.Bare(), to, from}, {sourceFrom.Bare(), from, to}}) {
		if why := b.owner(party.source); why == "" {
			a.copies = append(a.copies, message.Past{Owner: party.owner.String(), Other: party.other.String(), Sent: party.owner != to})
		} else if party.source.Local != "" && user.IsLocal(b.State, party.source) {
			a.absent, a.whyAbsent = append(a.absent, party.source.String()), why
		}
	}
	if len(a.copies) == 0 {
		a.refusal = cmp.Or(a.whyAbsent, "neither the sender nor the recipient is a user of this cluster")
		if len(a.absent) > 0 {
			a.copies = []message.Past{{Owner: to.String(), Other: from.String()}}
		}
	}
	return a
}

func (b *ciscoBatch) owner(who jid.JID) (refusal string) {
	refusal, known := b.owners[who]
	if known {
		return refusal
	}
	if b.follow(who) == who && !b.importedAs(who) {
		if refusal = b.whyNoOwner(who); refusal == "" && !b.DryRun {
			b.accounts = append(b.accounts, state.RecordEntry(who, []uint64{accountFingerprint(who)}))
		}
	}
	b.owners[who] = refusal
	return refusal
}

// follow applies the renames since an earlier import to a JID of the source, retaining the resource.
func (b *ciscoBatch) follow(source jid.JID) jid.JID {
	now, known := b.present[source.Bare()]
	if !known {
		now = b.presentJID(source.Bare())
		b.present[source.Bare()] = now
		if _, pending := user.PendingRename(b.State, now.String()); pending {
			b.renaming = now.String()
		}
	}
	now.Resource = source.Resource
	return now
}
