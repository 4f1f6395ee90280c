package authorship

import (
	"slices"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	peers "muster/feature/peering/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/router/stanza"
)

// proofReach is how many archive entries of a conversation are searched, in the sender's actor. Package revision searches
// further for a reused ID, so it always finds the message that was the proof.
const proofReach = 1500

// conversation is a sender's messages to one bare JID.
type conversation struct {
	*sender
	control, messages fsm.Reader
	with              string
	local             bool // the recipient is a user of this cluster
}

// sent is an archived message from the sender's JID.
type sent struct {
	number uint64 // 0: imported
	time   time.Time
	tag    string
}

// prove reports whether the account has sent a message with an ID, and returns that message's tag. tag is the one that new messages get.
func (v *conversation) prove(id, tag string) (string, bool) {
	if v.remembers(v.with, id) {
		return tag, true
	}
	own := v.own(id)
	if own != nil && own.tag == tag && (tag != "" || !own.time.Before(v.since)) {
		return tag, true
	}
	received := v.received(id, 2)
	// A rename also tags the messages of an unrecorded predecessor, which are older than the account.
	if len(received) > 0 && received[0].tag == tag && !received[0].time.Before(peers.Created(v.control, v.name)) {
		return tag, true
	}
	// The message was imported. A predecessor's may have the same tag, so the ID must be unambiguous.
	if own != nil && len(received) == 1 && own.same(received[0]) {
		return received[0].tag, true
	}
	return "", false
}

// proveUnrecorded is prove for a JID without a recorded change of holder. One may have preceded cluster version 6 or
// the account's arrival from another cluster. Proof is required if the recipient's archive shows that.
func (v *conversation) proveUnrecorded(ids []string) (tag string, ok bool) {
	created := peers.Created(v.control, v.name)
	if v.local && v.beginsBefore(v.with, v.name, created) && (!v.ownSince().IsZero() || !v.beginsBefore(v.name, v.with, created)) {
		received := v.received(ids[0], 1)
		if len(ids) > 1 || len(received) == 0 || received[0].time.Before(created) {
			return "", false
		}
		return received[0].tag, true
	}
	if message.HasPast(v.messages, v.name) {
		if own := v.own(ids[0]); own != nil {
			tag = own.tag
		}
	}
	return tag, true
}

// replacesReaction reports whether the recipient's archive has a predecessor's reaction to a message.
func (v *conversation) replacesReaction(id string) (found bool) {
	if id == "" || !v.local {
		return false
	}
	v.walk(v.with, v.name, func(_ *message.Message, p *stanza.Packet) bool {
		found = revision.ReactionTarget(p) == id && revision.OccupantID(p) != v.tag
		return !found
	})
	return found
}

func (v *conversation) ownSince() time.Time { return message.OwnSince(v.control, v.messages, v.name) }

// own returns the newest message with an ID in the account's own archive, or nil.
func (v *conversation) own(id string) *sent {
	if !user.Exists(v.control, v.name) {
		return nil
	}
	if found := v.find(v.name, v.with, id, 1); len(found) > 0 && !found[0].time.Before(v.ownSince()) {
		return &found[0]
	}
	return nil
}

// received returns the newest messages with an ID that the recipient has from any holder of the JID.
func (v *conversation) received(id string, limit int) []sent {
	if !v.local {
		return nil
	}
	return v.find(v.with, v.name, id, limit)
}

func (v *conversation) find(owner, with, id string, limit int) (found []sent) {
	v.walk(owner, with, func(m *message.Message, p *stanza.Packet) bool {
		if slices.Contains(revision.IDs(p), id) || m.ID(owner) == id {
			found = append(found, sent{m.Number, m.Time, revision.OccupantID(p)})
		}
		return len(found) < limit
	})
	return found
}

// walk calls fn for the messages from the sender's JID within proofReach, newest first, until it returns false.
func (v *conversation) walk(owner, with string, fn func(*message.Message, *stanza.Packet) bool) {
	left := proofReach
	message.Walk(v.messages, message.Range{Owner: owner, With: with, Reverse: true}, func(m *message.Message) bool {
		if m.From == v.name {
			if p, err := stanza.ParsePacket(m.XML); err == nil && !fn(m, p) {
				return false
			}
		}
		left--
		return left > 0
	})
}

func (v *conversation) beginsBefore(owner, with string, t time.Time) (before bool) {
	message.Walk(v.messages, message.Range{Owner: owner, With: with}, func(m *message.Message) bool {
		before = m.Time.Before(t)
		return false
	})
	return before
}

// same reports whether two archives hold the same message. An export rounds its time.
func (m *sent) same(other sent) bool {
	if m.number != 0 && other.number != 0 {
		return m.number == other.number
	}
	return m.time.Sub(other.time).Abs() < time.Millisecond
}
