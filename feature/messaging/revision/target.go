package revision

import message "muster/feature/messaging/message/state"

// retractionReach is how many messages of a conversation are searched for the client's ID that a retraction names.
const retractionReach = 10_000

// RetractedBy returns the message that its author retracts with m, followed by the versions that it has replaced.
// The result is empty if m is no retraction, or a moderator's.
//
// m has no Number if it is not stored. It then lacks an occupant ID, so its JID identifies the author.
func (v *View) RetractedBy(m *message.Message) (versions []message.Message) {
	h := readHeader(m, v.owner)
	if h == nil || h.retracts == "" || h.author == byRoom {
		return nil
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
