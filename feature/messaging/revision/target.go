package revision

import message "muster/feature/messaging/message/state"

// RetractedBy returns the message that its author retracts with m, followed by the versions that it has replaced.
// The result is empty if m is no retraction, or a moderator's.
func (v *View) RetractedBy(m *message.Message) (versions []message.Message) {
	h := readHeader(m, v.owner)
	if h == nil || h.retracts == "" || h.author == byRoom {
		return nil
	}

	id, earlier := h.retracts, message.Range{Before: h.at, Reverse: true}
	if v.split {
		earlier.With = m.Other(v.owner)
	} else if named := v.src.byID(id); len(named.XML) > 0 {
		target := v.bySameAuthor(&named, h)
		if target == nil {
			return nil
		}

		versions = append(versions, named)
		id, earlier.Before = target.replaces, target.at
	}

	left := reuseReach // a room is too large to search for a client's ID
	v.src.walk(earlier, func(candidate *message.Message) bool {
		if target := v.bySameAuthor(candidate, h); id != "" && target != nil && target.retracts == "" && target.has(id) {
			versions = append(versions, *candidate)
			id = target.replaces
		}

		left--
		inReach := v.split || left > 0
		return id != "" && inReach && v.Err() == nil
	})
	return versions
}
