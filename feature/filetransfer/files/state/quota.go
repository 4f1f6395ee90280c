package state

import (
	"fmt"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
)

// quotaPeriod is how long an upload counts toward Quota. Files may stay forever, and users cannot delete them.
const quotaPeriod = 365 * 24 * time.Hour

var errQuota = fault.Declare("file.over-quota", fault.Overloaded,
	"your uploads of the last 365 days would exceed the quota of %s MB; ask an administrator to raise files.quota or to delete files")

// Room says why a user cannot upload so many more bytes at a time; nil if there is room.
func Room(r fsm.Reader, owner jid.JID, size int64, now time.Time) error {
	return room(r, owner.Bare().String(), size, now, true)
}

func room(r fsm.Reader, owner string, size int64, now time.Time, yearly bool) error {
	quota := Quota.Get(r, 0) << 20
	switch excess := usages.Value(r, owner).Bytes + size - quota; {
	case quota == 0 || excess <= 0:
	case !yearly:
		return fault.New(fault.Overloaded, "file.put", owner, fmt.Sprintf("your files would take more than the %d MB that each user has; when older ones expire there is room again, and administrators can delete some", quota>>20))
	case !uploadedBefore(r, owner, now.Add(-quotaPeriod), excess):
		return errQuota.New(owner, fmt.Sprint(quota>>20))
	}

	if space := Space.Get(r, 0) << 20; space > 0 && usages.Value(r, "").Bytes+size > space {
		return fault.New(fault.Overloaded, "file.put", owner, "the server has no more room for files; administrators can delete some, or raise files.space")
	}
	return nil
}

// uploadedBefore reports whether a user's files from before a time have at least so many bytes.
func uploadedBefore(r fsm.Reader, owner string, cutoff time.Time, bytes int64) bool {
	for _, id := range idsOf(r, owner) {
		if file, _ := Get(r, id); file.Time.Before(cutoff) {
			bytes -= file.Size
		}
		if bytes <= 0 {
			return true
		}
	}
	return false
}
