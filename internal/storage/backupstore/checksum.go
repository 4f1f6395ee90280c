package backupstore

import (
	"context"
	"fmt"
	"strings"

	"muster/internal/storage/backupfile"
)

// The catalog has the CRC-32 of each backup's file in the name of an empty object, which is written after the file. It
// reveals a changed bit without the passphrase. Releases before 1.8 write none, and ignore it.

const checksumFormat = recordDir + "/checksum_%08x_%s"

func checksumName(backup string, sum uint32) string {
	return fmt.Sprintf(checksumFormat, sum, strings.TrimSuffix(backup, backupfile.Ending))
}

func parseChecksum(name string) (backup string, sum uint32, ok bool) {
	_, err := fmt.Sscanf(name, checksumFormat, &sum, &backup)
	backup += backupfile.Ending
	return backup, sum, err == nil && checksumName(backup, sum) == name
}

// WriteChecksum adds the CRC-32 of a backup's file to the catalog.
func WriteChecksum(ctx context.Context, s Store, backup string, sum uint32) error {
	return putEmpty(ctx, s, checksumName(backup, sum))
}

// Checksums returns the CRC-32 of a backup's file, if it is known; several if a restarted node has used the name twice.
func (c Catalog) Checksums(backup string) []uint32 { return c.checksums[backup] }
