package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"muster/internal/storage/backupfile"
)

// Receipt is what the writer of a full backup has stored. It is the name of an empty object in the catalog, which is
// written just before the backup's file. Releases before 1.8 write none, and ignore it.
type Receipt struct {
	Backup   string
	Size     int64  // of the backup's file, in bytes
	Pool     Pool   // that has its index; "": none
	IndexSum uint32 // CRC-32 of the index
	Omitted  int64  // uploaded files that the index lists, but that no node could supply
	Added    int64  // bytes that it has added to the pool
	Replaced int64  // missing or damaged objects of the pool that it has stored again
	Linked   bool   // the archived log continues it
	Unlocked bool   // the Object Lock of reused objects may end before its own
}

const receiptFormat = "receipt %d %s %x %d %d %d %t %t %s"

func (r Receipt) name() string {
	fields := fmt.Sprintf(receiptFormat, r.Size, cmp.Or(r.Pool, noPool), r.IndexSum, r.Omitted, r.Added, r.Replaced,
		r.Linked, r.Unlocked, strings.TrimSuffix(r.Backup, backupfile.Ending))
	return recordDir + "/" + strings.ReplaceAll(fields, " ", "_")
}

func parseReceipt(name string) (r Receipt, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(path.Base(name), "_", " "), receiptFormat,
		&r.Size, &r.Pool, &r.IndexSum, &r.Omitted, &r.Added, &r.Replaced, &r.Linked, &r.Unlocked, &r.Backup)
	r.Backup += backupfile.Ending
	if r.Pool == noPool {
		r.Pool = ""
	}
	return r, err == nil && r.name() == name
}

// Write adds the receipt to the catalog.
func (r Receipt) Write(ctx context.Context, s Store) error { return putEmpty(ctx, s, r.name()) }

// Receipt returns a backup's receipt. If a restarted node has used the name twice, that is the one with the file's size.
func (c Catalog) Receipt(b backupfile.File) (r Receipt, ok bool) {
	for _, r = range c.receipts[b.Name] {
		if r.Size == b.Bytes {
			break
		}
	}
	return r, r.Backup != ""
}

// lacksLink reports whether a backup's link to the archived log was lost. Expiry unlinks only other kinds.
func (c Catalog) lacksLink(b backupfile.File) bool {
	r, _ := c.Receipt(b)
	_, linked := c.BaseOf(b.Name)
	return b.Kind == backupfile.Scheduled && r.Linked && !linked
}
