package files

import (
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
)

// A withdrawal frees the uploader's quota, although records or a hold may retain the file. Without a limit, one user
// could fill the cluster's storage by uploading and withdrawing.

// recountPause is the least time between two counts for one user. A count reads all files.
const recountPause = 10 * time.Minute

// withdrawals estimates what users have withdrawn. It starts at zero on each node, so that few users ever need a count.
type withdrawals struct {
	mu      sync.Mutex
	byOwner map[string]withdrawn
}

type withdrawn struct {
	bytes   int64
	counted time.Time
}

// chargeWithdrawal refuses a file whose owner's withdrawn files still take as much storage as files.quota.
func (f *Feature) chargeWithdrawal(file state.File) error {
	quota := state.Quota.Get(f.r.State(), 0) << 20
	if quota == 0 {
		return nil
	}

	all := &f.withdrawals
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byOwner == nil {
		all.byOwner = map[string]withdrawn{}
	}

	own := all.byOwner[file.Owner]
	if own.bytes >= quota && time.Since(own.counted) >= recountPause {
		own = withdrawn{bytes: f.withdrawnBytes(file.Owner), counted: time.Now()}
		all.byOwner[file.Owner] = own
	}
	if own.bytes >= quota {
		return fault.New(fault.NotAllowed, "file.withdraw", file.Owner,
			"you have reached the limit for deleting files; try again later, or ask an administrator to delete this one")
	}

	own.bytes += file.Size
	all.byOwner[file.Owner] = own
	return nil
}

// withdrawnBytes omits the files that have expired, because those would have left the quota anyway.
func (f *Feature) withdrawnBytes(owner string) (bytes int64) {
	cutoff, expires := f.deletionGuard().Cutoff(compliance.File)
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Orphan && file.Owner == owner && (!expires || file.Time.After(cutoff)) {
			bytes += file.Size
		}
		return true
	})
	return bytes
}
