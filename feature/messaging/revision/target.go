package revision

import message "muster/feature/messaging/message/state"

// retractionReach is how many messages of a conversation are searched for the client's ID that a retraction names.
const retractionReach = 10_000

// IsModeration reports whether a room's message is the notice that a moderator has removed another (XEP-0425).
func IsModeration(m *message.Message) bool {
	h := readHeader(m, m.To)
	return h != nil && h.author == byRoom && h.retracts != ""
}

// RetractedBy returns the message that its author or a moderator retracts with m, followed by the versions that it has
// replaced. The result is empty if m is no retraction.
//
// m has no Number if it is not stored. It then lacks an occupant ID, so its JID identifies the author.
func (v *View) RetractedBy(m *message.Message) (versions []message.Message) {
	h := readHeader(m, v.owner)
	if h == nil || h.retracts == "" {
		return nil
	}
	if h.author == byRoom {
		return v.moderated(h.retracts)
	}

	id, earlier := h.retracts, message.Range{Before: h.at, Reverse: true}
	byAuthor := func(candidate *message.Message) *header { return v.bySameAuthor(candidate, h) }
	if m.Number == 0 {
		earlier.Before = nil
		byAuthor = func(candidate *message.Message) *header {
			if candidate.From != m.From || candidate.Time.After(m.Time) {
				return nil
			}
			return readHeader(candidate, v.owner)
		}
	}

	if v.split {
		earlier.With = m.Other(v.owner)
	} else if named := v.src.byID(id); len(named.XML) > 0 {
		target := byAuthor(&named)
		if target == nil {
			return nil
		}

		versions = append(versions, named)
		id, earlier.Before = target.replaces, target.at
	}

	return append(versions, v.versionsOf(id, earlier, byAuthor)...)
}

// moderated returns a message of a room by its archive ID, followed by the versions that it has replaced.
func (v *View) moderated(archiveID string) []message.Message {
	named := v.src.byID(archiveID)
	target := readHeader(&named, v.owner)
	if v.split || target == nil {
		return nil
	}

	byAuthor := func(candidate *message.Message) *header { return v.bySameAuthor(candidate, target) }
	replaced := v.versionsOf(target.replaces, message.Range{Before: target.at, Reverse: true}, byAuthor)
	return append([]message.Message{named}, replaced...)
}

// versionsOf returns the message that has a client's ID, followed by the versions that it has replaced.
func (v *View) versionsOf(id string, earlier message.Range, byAuthor func(*message.Message) *header) (versions []message.Message) {
	left := retractionReach
	v.src.walk(earlier, func(candidate *message.Message) bool {
		if target := byAuthor(candidate); id != "" && target != nil && target.retracts == "" && target.has(id) {
			versions = append(versions, *candidate)
			id = target.replaces
		}

		left--
		return id != "" && left > 0 && v.Err() == nil
	})
	return versions
}
