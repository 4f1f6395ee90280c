package compliance

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"time"
)

const sumsName = "SHA256SUMS"

// volumeEntries is the number of entries in one ZIP archive. Its directory and checksums are in memory until it is
// closed, so further entries go into nested archives.
const volumeEntries = 10_000

// volume is a ZIP archive that ends with the checksums of its entries, in the format of sha256sum.
type volume struct {
	zip     *zip.Writer
	time    time.Time
	sums    bytes.Buffer
	entries int
	name    string // of the entry being written
	hash    hash.Hash
}

func newVolume(w io.Writer, at time.Time) *volume {
	v := &volume{zip: zip.NewWriter(w), time: at, hash: sha256.New()}
	compressor, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
	v.zip.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		compressor.Reset(w)
		return compressor, nil
	})
	return v
}

// create begins an entry, which ends the previous one.
func (v *volume) create(name string, method uint16) (io.Writer, error) {
	v.endEntry()
	v.name, v.entries = name, v.entries+1
	w, err := v.zip.CreateHeader(&zip.FileHeader{Name: name, Method: method, Modified: v.time})
	return io.MultiWriter(w, v.hash), err
}

func (v *volume) endEntry() {
	if v.name != "" {
		fmt.Fprintf(&v.sums, "%x  %s\n", v.hash.Sum(nil), v.name)
	}
	v.name = ""
	v.hash.Reset()
}

// checksum returns the SHA-256 of the checksum file. No entry may follow.
func (v *volume) checksum() string {
	v.endEntry()
	return fmt.Sprintf("%x", sha256.Sum256(v.sums.Bytes()))
}

func (v *volume) close() error {
	w, err := v.create(sumsName, zip.Deflate)
	if err == nil {
		_, err = w.Write(v.sums.Bytes())
	}
	if err != nil {
		return err
	}
	return v.zip.Close()
}

// bundle is a volume with any number of entries, in bounded memory.
type bundle struct {
	*volume
	nested  *volume
	volumes int
}

// add begins an entry in the outer archive or, when that is full, in a nested one.
func (b *bundle) add(name string) (io.Writer, error) {
	if b.entries < volumeEntries {
		return b.create(name, zip.Deflate)
	}
	if b.nested == nil || b.nested.entries == volumeEntries {
		if err := b.endNested(); err != nil {
			return nil, err
		}
		b.volumes++
		w, err := b.create(fmt.Sprintf("volume-%05d.zip", b.volumes+1), zip.Store)
		if err != nil {
			return nil, err
		}
		b.nested = newVolume(w, b.time)
	}
	return b.nested.create(name, zip.Deflate)
}

func (b *bundle) endNested() error {
	nested := b.nested
	if b.nested = nil; nested == nil {
		return nil
	}
	return nested.close()
}
