package backupstore

import (
	"context"
	"io"

	"muster/internal/fault"
)

// DeduplicatedMagic begins a backup file whose SSTables are in the pool. Earlier releases reject such a file.
const DeduplicatedMagic = "MUSTERBK\x02"

// DeduplicatedFIPSMagic begins such a file if it was written in FIPS mode.
const DeduplicatedFIPSMagic = "MUSTERBK\x04"

// IsDeduplicatedMagic reports whether head is the magic string of a backup file whose SSTables are in the pool.
func IsDeduplicatedMagic(head []byte) bool {
	return string(head) == DeduplicatedMagic || string(head) == DeduplicatedFIPSMagic
}

// Deduplicated reports whether a backup exists and depends on SSTables in the pool. It needs no passphrase.
func Deduplicated(ctx context.Context, s Store, backup string) (bool, error) {
	r, _, err := s.Get(ctx, backup)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer r.Close()
	head, err := io.ReadAll(io.LimitReader(r, int64(len(DeduplicatedMagic))))
	return IsDeduplicatedMagic(head), err
}
