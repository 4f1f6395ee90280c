package state

import (
	"math"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// ForOtherAccount reports whether m was queued for a peer cluster's user whose JID now names another account, or none.
func (m *Message) ForOtherAccount(control fsm.Reader) bool {
	return m.ForPeer && !m.Time.After(user.QueueCutoff(control, m.To))
}

// CheckedBefore reports whether m's accounts were checked before a control log index.
func (m *Message) CheckedBefore(index uint64) bool { return m.checked != 0 && m.checked < index }

// FromOtherAccount reports whether the JID of m's local sender has passed to another account.
func (m *Message) FromOtherAccount(control, messages fsm.Reader) bool {
	if !m.CheckedBefore(user.ReleaseOf(control, m.From).Index) || !user.Exists(control, m.From) {
		return false
	}
	first, _ := OwnStart(control, messages, m.From)
	return m.Number < first || !Archived(messages, m.From, m.Number) // else a rename has given the message this sender
}

// InFlight returns the messages of a deleted account that were checked before its deletion and stored at or after a
// message number, in order. The JID's fence bounds the search.
func InFlight(messages fsm.Reader, owner string, deletion, from uint64) (late []Message) {
	if deletion == 0 { // before cluster version 6, which has no fences
		return nil
	}
	end := FenceNumber(messages, owner, deletion)
	numbers := slices.DeleteFunc(Inbox(messages, owner), func(n uint64) bool { return n < from || n >= end })
	messages.Scan(archives, fsm.Prefix(owner), archiveKey(owner, from), func(k, _ []byte) bool {
		if numberOf(k) >= end {
			return false
		}
		numbers = append(numbers, numberOf(k))
		return true
	})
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

// OwnStart returns the number and the time before which a JID's messages belong to a previous holder. Both are zero
// once this node has moved or purged those messages, so call it before reading any.
func OwnStart(control, messages fsm.Reader, owner string) (first uint64, since time.Time) {
	since = user.MessagesSince(control, owner)
	release := user.ReleaseOf(control, owner)
	if release.Lags(messages, release.Settled) {
		if newest, _ := Newest(messages); release.Lags(messages, newest.Time) { // this package has no clock
			since = release.Since
		}
	}
	if since.IsZero() {
		return 0, since
	}
	first = min(FirstSince(messages, since), FenceNumber(messages, owner, release.Index))
	for _, m := range InFlight(messages, owner, release.Index, first) {
		first, since = m.Number+1, m.Time.Add(1)
	}
	return first, since
}

// OwnSince returns the time of OwnStart.
func OwnSince(control, messages fsm.Reader, owner string) time.Time {
	_, since := OwnStart(control, messages, owner)
	return since
}

// OwnInbox is Inbox without the messages for other accounts with the same JID: a peer cluster's user, or a previous holder.
func OwnInbox(control, messages fsm.Reader, owner string) []uint64 {
	first, _ := OwnStart(control, messages, owner)
	shared := !user.QueueCutoff(control, owner).IsZero()
	return slices.DeleteFunc(Inbox(messages, owner), func(n uint64) bool {
		if n < first || !shared {
			return n < first
		}
		m, _ := ByNumber(messages, n)
		return m.ForOtherAccount(control)
	})
}
