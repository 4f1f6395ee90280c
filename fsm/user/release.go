package user

import (
	"crypto/sha256"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
)

// An account releases its JID when it is deleted, evicted or renamed, or has moved to a peer cluster. Nodes apply the control
// log and the message log independently, so a release records its position in both (docs/adr/0018-reused-jids.md).
var releases = fsm.NewTable[[]byte, *userpb.Release]("user.releases", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(SinceHandover) // by ReleaseKey

// MaxReleaseLag is how long after a release a lagging log can cause messages to be refused, delayed or hidden.
// The data monitor stops a lagging node much earlier. Without a limit, a log that has lost entries in a forced recovery
// could block the JID.
const MaxReleaseLag = 10 * time.Minute

// ReleaseLagRetry is the pause before delivery checks Release.Lags again.
const ReleaseLagRetry = 100 * time.Millisecond

// Release is the latest release of a JID. It is zero if there was none since cluster version 6.
type Release struct {
	Index        uint64    // in the control log
	Settled      time.Time // when the account's messages had been moved or purged; zero until then
	MessageIndex uint64    // of the message log at that time
}

// ReleaseKey returns a hash of a JID, for rows that outlive a deleted user.
func ReleaseKey(name string) []byte {
	sum := sha256.Sum256([]byte(name))
	return sum[:16]
}

// ReleaseOf returns the latest release of a JID.
func ReleaseOf(r fsm.Reader, name string) Release {
	row := releases.Value(r, ReleaseKey(name))
	if row.Settled == 0 {
		return Release{Index: row.Index}
	}
	return Release{row.Index, time.Unix(0, row.Settled), row.MessageIndex}
}

// ReleasedAfter reports whether a stanza's sender or recipient has released its JID after the control log index at
// which the stanza was checked. The index 0 means that it was not checked.
func ReleasedAfter(r fsm.Reader, checked uint64, from, to string) bool {
	return checked != 0 && (ReleaseOf(r, to).Index > checked || ReleaseOf(r, from).Index > checked)
}

const releasedText = "the sender or the recipient has just been renamed, moved or deleted; check the JID and try again"

// ErrReleased returns the temporary error for a stanza that was checked before a release.
func ErrReleased(op, to string) error { return fault.New(fault.Unavailable, op, to, releasedText) }

// IsReleased recognizes ErrReleased, also in the result of a log entry.
func IsReleased(err error) bool {
	return fault.Is(err, fault.Unavailable) && fault.Public(err) == releasedText
}

// Lags reports whether a node's message log still has messages that its control log reports as moved or purged.
func (rel Release) Lags(messages fsm.Reader, now time.Time) bool {
	return messages.Index() < rel.MessageIndex && now.Sub(rel.Settled) < MaxReleaseLag
}

func release(tx *fsm.Tx, name string) {
	if tx.Version() >= SinceHandover {
		releases.Put(tx, ReleaseKey(name), &userpb.Release{Index: tx.Index()})
	}
}

func settleRelease(tx *fsm.Tx, name string, index, messageIndex uint64) {
	if tx.Version() < SinceHandover || ReleaseOf(tx, name).Index != index {
		return
	}
	since := tx.Time() // release 1.6 reads it
	if u, ok := Get(tx, name); ok {
		since = u.Created
	}
	releases.Put(tx, ReleaseKey(name), &userpb.Release{Index: index, Settled: tx.Time().UnixNano(), MessageIndex: messageIndex, Since: since.UnixNano()})
}
