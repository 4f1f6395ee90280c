package softphone

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	records "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router/stanza"
)

// The parties that a call gets after it has begun. feature/telephony/calls records only the first.

const (
	nsRecord = "urn:muster:call-record:0"

	// transferCompleted is recorded for the party that the user has handed over.
	transferCompleted softphone.Arrival = "transferred"
	// transferUnconfirmed is recorded instead if that party has left without reporting the outcome.
	transferUnconfirmed softphone.Arrival = "transfer-unconfirmed"

	maxKnownIdentities = 16 // of one party; a trunk uses two or three
)

var arrivalTexts = map[softphone.Arrival]string{
	softphone.Connected:      "the other party is now %s",
	softphone.Redirected:     "redirected to %s",
	softphone.TransferTarget: "transfer to %s requested",
	transferCompleted:        "%s was transferred",
	transferUnconfirmed:      "%s left the call before the transfer was confirmed",
}

// Admit implements softphone.Switch.
func (f *Feature) Admit(c softphone.Call, party softphone.Caller, how softphone.Arrival) (softphone.Call, *softphone.Reason) {
	next, exempt := c, c.Emergency
	next.Recorded = nil
	if how != softphone.Connected {
		target, refusal := f.Place(c.User, party.Number)
		if refusal != nil {
			return c, refusal
		}

		party.Number = target.Number
		party.Identities = append([]string{target.Number}, party.Identities...)
		next.Number = target.Number
		next.Emergency = c.Emergency || target.Emergency
		exempt = target.Emergency
	}

	if !exempt && f.stoppedByWall(c, party, how) {
		f.count.refused.Add(1)
		return c, wallRefusal
	}

	known := slices.ContainsFunc(party.Identities, func(id string) bool { return slices.Contains(c.Peer.Identities, id) })
	otherNumber := party.Number != "" && party.Number != c.Peer.Number
	if how == softphone.Connected && known && !otherNumber {
		next.Peer = merged(c.Peer, party)
		return next, nil
	}

	if known && c.Peer.Withheld { // a trunk need not repeat Privacy
		party.Withheld = true
	}
	next.Peer = f.named(party)
	next.Recorded = f.recordParty(next, how)
	return next, nil
}

// stoppedByWall reports whether a wall separates a new party from a user on the call, and records that.
func (f *Feature) stoppedByWall(c softphone.Call, party softphone.Caller, how softphone.Arrival) bool {
	present := []jid.JID{c.User}
	if how == softphone.TransferTarget {
		present = append(present, f.usersOf(c.User, c.Peer.Identities)...)
		if c.Number != "" && endAlike(c.Peer.Number, c.Number) { // the PBX may assert a form that is in no dial rule
			present = append(present, f.usersOf(c.User, []string{c.Number})...)
		}
	}

	for _, u := range present {
		if other, walled := f.walled(u, party.Identities...); walled {
			f.recordStopped(c.User, u, other)
			return true
		}
	}
	return false
}

// merged adds what a later message says about the same party.
func merged(party, later softphone.Caller) softphone.Caller {
	if !later.Withheld {
		party.Name = cmp.Or(later.Name, party.Name)
	}

	for _, id := range later.Identities {
		if len(party.Identities) < maxKnownIdentities && !slices.Contains(party.Identities, id) {
			party.Identities = append(slices.Clip(party.Identities), id)
		}
	}
	return party
}

// named gives a party without a name that of its line's user.
func (f *Feature) named(party softphone.Caller) softphone.Caller {
	if holders := f.plan().Users(party.Number); party.Name == "" && len(holders) == 1 {
		account, _ := user.Get(f.r.State(), holders[0].String())
		party.Name = account.DisplayName
	}
	return party
}

// recordParty adds c.Peer to the compliance record, even if it is withheld. It returns Call.Recorded.
func (f *Feature) recordParty(c softphone.Call, how softphone.Arrival) <-chan struct{} {
	party := numberJID(c.User, cmp.Or(c.Peer.Number, anonymous))
	if f.r.Messages() == nil || !f.recorder.Covers(c.User, c.Party, party) {
		return nil
	}

	now := time.Now()
	stamp := now.UTC().Format(time.RFC3339)
	identity := cmp.Or(c.Peer.Number, strings.Join(c.Peer.Identities, " "), anonymous)
	text := fmt.Sprintf("Call with %s at %s: "+arrivalTexts[how], c.Party.Local, stamp, identity)
	details := stanza.NewBuilder("").TextElement("body", "", text).
		Leaf("party", nsRecord, "sid", c.ID, "event", string(how), "identity", identity, "time", stamp).Bytes()

	r := records.Record{Type: records.Call, From: c.User.String(), To: party.String()}
	r.XML = stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "", c.User, party, details).AppendTo(nil)
	return f.writeRecord(c.User, r)
}
