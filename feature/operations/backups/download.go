package backups

import (
	"context"
	"errors"
	"io"
)

// download returns a stored backup as a file that restores on its own, and its size. It takes over file.
func (f *Feature) download(ctx context.Context, name string, file *opened) (io.ReadCloser, int64, error) {
	passphrase, _ := f.vault.Open(secretName) // if it is needed and missing, SingleFile says so
	r, size, err := f.host.SingleFile(ctx, name, file, file.size, file.store, passphrase)
	if err != nil {
		file.Close()
		return nil, 0, err
	}
	return converted{r, file}, size, nil
}

// converted is a reader that also closes its source.
type converted struct {
	io.ReadCloser
	source io.Closer
}

// Close implements io.Closer.
func (c converted) Close() error { return errors.Join(c.ReadCloser.Close(), c.source.Close()) }
