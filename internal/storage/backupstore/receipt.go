package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"muster/internal/storage/backupfile"
)

// Receipt is what the writer of a full backup has stored. It is the name of an object in the catalog, which lists the
// omitted files and is written just before the backup's file. Releases before 1.8 write none, and ignore it.
type Receipt struct {
	Backup   string
	Size     int64  // of the backup's file, in bytes
	Pool     Pool   // that has its index; "": none
	IndexSum uint32 // CRC-32 of the index
	Omitted  int64  // uploaded files that the index lists, but that no node could supply
	Added    int64  // bytes that it has added to the pool
	Replaced int64  // missing or damaged objects of the pool that it has stored again
	Linked   bool   // the archived log continues it
	Lock     Lock   // of the objects that it reuses

	omittedSum uint32 // CRC-32 of the list of omitted files
}

const receiptFormat = "receipt %d %s %x %d %x %d %d %t %d %s"

func (r Receipt) name() string {
	fields := fmt.Sprintf(receiptFormat, r.Size, cmp.Or(r.Pool, noPool), r.IndexSum, r.Omitted, r.omittedSum, r.Added,
		r.Replaced, r.Linked, r.Lock, strings.TrimSuffix(r.Backup, backupfile.Ending))
	return recordDir + "/" + strings.ReplaceAll(fields, " ", "_")
}

func parseReceipt(name string) (r Receipt, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(path.Base(name), "_", " "), receiptFormat,
		&r.Size, &r.Pool, &r.IndexSum, &r.Omitted, &r.omittedSum, &r.Added, &r.Replaced, &r.Linked, &r.Lock, &r.Backup)
	r.Backup += backupfile.Ending
	if r.Pool == noPool {
		r.Pool = ""
	}
	return r, err == nil && r.name() == name
}

// Write adds the receipt to the catalog, with the IDs of the uploaded files that the backup has left out.
func (r Receipt) Write(ctx context.Context, s Store, omitted []string) error {
	r.Omitted, r.omittedSum = int64(len(omitted)), IndexSum(omitted)
	return WriteIndex(ctx, s, r.name(), omitted)
}

// Omissions are the uploaded files that a full backup has left out, and whose absence is therefore no damage.
type Omissions struct {
	Count int64
	IDs   map[string]bool // nil: only their number is known, as for a backup of release 1.7
}

// Excuse reports whether a lost file is one of them. Without their IDs, that holds for the first Count calls.
func (o *Omissions) Excuse(id string) bool {
	if o.IDs != nil {
		return o.IDs[id]
	}
	o.Count--
	return o.Count >= 0
}

// Omissions reads the receipt's list. If that is damaged, the result has only their number.
func (r Receipt) Omissions(ctx context.Context, s Store) (Omissions, error) {
	var ids []string
	o := Omissions{Count: r.Omitted}
	if r.Omitted > 0 {
		if err := ReadIndex(ctx, s, r.name(), func(id string) { ids = append(ids, id) }); err != nil && !lostIndex(err) {
			return o, err
		}
	}
	if IndexSum(ids) != r.omittedSum {
		return o, nil
	}

	o.IDs = make(map[string]bool, len(ids))
	for _, id := range ids {
		o.IDs[id] = true
	}
	return o, nil
}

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
