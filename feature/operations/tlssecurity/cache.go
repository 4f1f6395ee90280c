package tlssecurity

import (
	"crypto/sha256"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/storage/smallfile"
)

// cache holds each source's last accepted content in the data directory, so that a restart during an outage of the source
// reinstates no certificate. It does nothing for a router without a file system.
type cache struct {
	fs  vfs.FS
	dir string
}

func (c cache) path(source string) string {
	sum := sha256.Sum256([]byte(source))
	return c.fs.PathJoin(c.dir, fmt.Sprintf("crl-%x", sum[:16]))
}

// read returns nil if there is no readable copy.
func (c cache) read(source string) []byte {
	if c.fs == nil {
		return nil
	}
	f, err := c.fs.Open(c.path(source))
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := readAll(f) // a partial copy fails verification
	return data
}

func (c cache) write(source string, data []byte) error {
	if c.fs == nil {
		return nil
	}
	if err := smallfile.WriteDurable(c.fs, c.path(source), data); err != nil {
		return fmt.Errorf("it is in force, but was not saved for the next start: %w", err)
	}
	return nil
}

func (c cache) remove(source string) {
	if c.fs != nil {
		_ = c.fs.Remove(c.path(source)) // a leftover is unused
	}
}
