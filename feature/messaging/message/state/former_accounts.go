package state

import (
	"math"
	"slices"

	"muster/fsm"
	"muster/fsm/user"
)

// ForOtherAccount reports whether m was queued for a peer cluster's user whose JID now names another account, or none.
func (m *Message) ForOtherAccount(control fsm.Reader) bool {
	return m.ForPeer && (user.IsStandIn(m.To) || !m.Time.After(user.QueueCutoff(control, m.To)))
}

// CheckedBefore reports whether m's accounts were checked before a control log index.
func (m *Message) CheckedBefore(index uint64) bool { return m.checked != 0 && m.checked < index }

// FromFormerAccount reports whether m's sender was deleted, or its JID has passed to another account.
func (m *Message) FromFormerAccount(control, messages fsm.Reader) bool {
	switch {
	case user.IsAlias(m.From):
		return true
	case !m.CheckedBefore(user.ReleaseOf(control, m.From).Index):
		return false
	case !user.Exists(control, m.From):
		return user.VacatedBy(control, m.From) != ""
	}
	return user.Unsettled(control, messages, m.From, messages.Clock().Now) || !Archived(messages, m.From, m.Number) // else it was restored, or renamed at cluster version 6
}

// DeletedSender returns the alias of m's sender if that account is deleted, and otherwise "". known is false while a
// rename has yet to show whose message it is.
func (m *Message) DeletedSender(control, messages fsm.Reader) (alias string, known bool) {
	if user.IsAlias(m.From) {
		return m.From, true
	}
	release := user.ReleaseOf(control, m.From)
	switch {
	case !m.CheckedBefore(release.Index):
	case user.Vacating(control, m.From) || release.Lags(messages, messages.Clock().Now):
		return "", false
	default:
		if id := user.VacatedBy(control, m.From); id != "" {
			return user.Alias(m.From, id), true
		}
	}
	return "", true
}

// InFlight returns the messages of a deleted account that were checked before its deletion and stored at or after a
// message number, in order. The JID's fence bounds the search.
func InFlight(messages fsm.Reader, owner string, deletion, from uint64) (late []Message) {
	if deletion == 0 { // before cluster version 6, which has no fences
		return nil
	}
	end := FenceNumber(messages, owner, deletion)
	numbers := slices.DeleteFunc(Queue(messages, owner), func(n uint64) bool { return n < from || n >= end })
	for key := range archives.Range(messages, owner).From(archiveKey{owner, from}).Before(archiveKey{owner, end}).Keys() {
		numbers = append(numbers, key.Number)
	}
	slices.Sort(numbers)
	for _, n := range slices.Compact(numbers) {
		if m, _ := ByNumber(messages, n); m.CheckedBefore(deletion) && !(m.ForPeer && m.To == owner) {
			late = append(late, m)
		}
	}
	return late
}

// FenceNumber returns the message number at which the fence for a release was set, or the maximum if it is not set.
func FenceNumber(messages fsm.Reader, owner string, release uint64) uint64 {
	if f := fenceOf(messages, owner); f != nil && f.Index == release {
		return f.Number
	}
	return math.MaxUint64
}

// OwnQueue is Queue without the messages that were queued for a peer cluster's user with the same JID. From cluster
// version 7, an eviction takes those away.
func OwnQueue(control, messages fsm.Reader, owner string) []uint64 {
	queue := Queue(messages, owner)
	if len(queue) == 0 || user.QueueCutoff(control, owner).IsZero() {
		return queue
	}
	return slices.DeleteFunc(queue, func(n uint64) bool {
		m, _ := ByNumber(messages, n)
		return m.ForOtherAccount(control)
	})
}
