package backup

import (
	"bufio"
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/security/fips"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// damageDir holds an empty object for each damaged object of a pool. Release 1.7 does not read the objects that it
// reuses, and relies on these marks.
func damageDir(clusterKey pki.Secret) string { return "muster-damaged/" + string(PoolOf(clusterKey)) }

// poolReader reads the objects of a pool.
type poolReader struct {
	store backupstore.Store
	key   pki.Secret
	mark  bool // record damage in the store
}

// read passes an object's decrypted content to fn.
func (p poolReader) read(ctx context.Context, id string, fn func(io.Reader) error) error {
	err := readObject(ctx, p.store, p.key, PoolOf(p.key).Object(id), id, fn)
	if p.mark && lostObject(err) && !fault.Is(err, fault.NotFound) {
		// The damage must be reported even if the store is read-only or full. The next verification tries again.
		_ = p.store.Put(ctx, damageDir(p.key)+"/"+id, 0, strings.NewReader(""))
	}
	return err
}

func (p poolReader) authenticate(ctx context.Context, id string) error {
	return p.read(ctx, id, func(r io.Reader) error { return drain(ctx, r) })
}

// poolWriter adds objects to a pool.
type poolWriter struct {
	store   backupstore.Store
	key     pki.Secret
	sizes   map[string]int64 // of the stored objects, by ID
	damaged map[string]bool  // by ID

	lost    map[string]bool // IDs of the objects that stored backups need, and that are missing
	checked map[string]bool // IDs of the objects that this backup has read or written
	reused  []string        // names of those that it has read
	receipt *backupstore.Receipt
}

func openPool(ctx context.Context, s backupstore.Store, id *pki.Identity, receipt *backupstore.Receipt) (*poolWriter, error) {
	p := &poolWriter{
		store:   s,
		key:     id.ClusterKey,
		damaged: map[string]bool{},
		lost:    map[string]bool{},
		checked: map[string]bool{},
		receipt: receipt,
	}
	err := s.List(ctx, damageDir(p.key), false, func(o backupstore.Object) { p.damaged[path.Base(o.Name)] = true })
	if err == nil {
		err = p.survey(ctx, id.ClusterID)
	}
	if err != nil {
		return nil, err
	}

	for id := range p.damaged {
		if _, exists := p.sizes[id]; !exists && len(id) == backupstore.IDSize {
			p.unmark(ctx, id)
		}
	}
	return p, nil
}

// survey lists the pool, and finds what the cluster's latest backup there has lost.
func (p *poolWriter) survey(ctx context.Context, clusterID string) error {
	pool := PoolOf(p.key)
	v, err := backupstore.NewSurvey(ctx, p.store, backupstore.Owner{ID: clusterID}, pool)
	if err != nil {
		return err
	}

	p.sizes = map[string]int64{}
	for _, o := range v.Objects {
		p.note(pool, o)
	}

	i := slices.IndexFunc(v.Backups, func(b backupfile.File) bool { return b.Needs == string(pool) })
	if i < 0 {
		return nil
	}
	receipt, recorded := v.Receipt(v.Backups[i])
	omitted, _ := receipt.Omissions(ctx, p.store) // without their IDs, no uploaded file counts as lost
	return v.Needs(ctx, v.Backups[i], backupstore.OnlyBackup, func(n backupstore.Need) error {
		storedUpload := n.Role == backupstore.UploadedFile && recorded && omitted.IDs != nil && !omitted.Excuse(path.Base(n.Name))
		if n.Lost && (n.Role == backupstore.SSTable || storedUpload) {
			p.lost[path.Base(n.Name)] = true
		}
		return nil
	})
}

func (p *poolWriter) list(ctx context.Context) error {
	pool := PoolOf(p.key)
	p.sizes = map[string]int64{}
	return p.store.List(ctx, string(pool), true, func(o backupstore.Object) { p.note(pool, o) })
}

func (p *poolWriter) note(pool backupstore.Pool, o backupstore.Object) {
	if id := path.Base(o.Name); len(id) == backupstore.IDSize && o.Name == pool.Object(id) {
		p.sizes[id] = o.Size
	}
}

func (p *poolWriter) has(id string, size int64) bool {
	return p.sizes[id] == sealedSize(size) && !p.damaged[id]
}

// examine returns the verdict on the pool's copy of an object. It reads the object: no listing shows a changed bit.
func (p *poolWriter) examine(ctx context.Context, id string, size int64) verdict {
	switch {
	case !p.has(id, size):
		return damaged
	case p.checked[id]:
		return intact
	}

	v := verdictOf(poolReader{store: p.store, key: p.key}.authenticate(ctx, id))
	if v == intact {
		p.checked[id] = true
		p.reused = append(p.reused, PoolOf(p.key).Object(id))
	}
	return v
}

// checkRoom refuses SSTables that do not all fit into a directory. A part of them would only take the archived log's space.
func (p *poolWriter) checkRoom(tables []sstable) error {
	dir, ok := p.store.(interface{ CheckRoom(size int64) error })
	if !ok {
		return nil
	}
	var need int64
	for _, t := range tables {
		if !p.has(t.id, t.size) {
			need += sealedSize(t.size)
		}
	}
	return outside.Refused.Mark(dir.CheckRoom(need))
}

// ensure stores the size bytes that content writes, unless the pool has them. Replacing a lost object also repairs the
// earlier backups that share it. An unreadable one is stored again too, but does not count as a repair.
func (p *poolWriter) ensure(ctx context.Context, id string, size int64, content func(io.Writer) error) error {
	found := p.examine(ctx, id, size)
	if found == intact || ctx.Err() != nil {
		return ctx.Err()
	}

	err := backupstore.Write(ctx, p.store, PoolOf(p.key).Object(id), sealedSize(size), func(w io.Writer) error { return sealObject(w, p.key, id, content) })
	if err != nil {
		return err
	}

	if _, existed := p.sizes[id]; found == damaged && (existed || p.lost[id]) {
		p.receipt.Replaced++
	}
	p.receipt.Added += sealedSize(size)
	p.sizes[id] = sealedSize(size)
	p.checked[id] = true
	if p.damaged[id] {
		p.unmark(ctx, id)
	}
	return nil
}

func (p *poolWriter) unmark(ctx context.Context, id string) {
	delete(p.damaged, id)
	_ = p.store.Delete(ctx, damageDir(p.key)+"/"+id) // a mark that stays costs another upload
}

// sealObject encrypts a pooled file or a log archive segment to w. The content callback writes the plaintext. If the
// callback fails, the last chunk is not written, so the backup store never completes the object.
func sealObject(w io.Writer, clusterKey pki.Secret, id string, content func(io.Writer) error) error {
	version := poolMagic
	if fips.Enabled() {
		version = fipsPoolMagic
	}
	header := append([]byte(version), pki.NewSecret(headerSize-len(version))...)
	aead, err := poolCipher(clusterKey, id, header)
	if err != nil {
		return err
	}
	if _, err := w.Write(header); err != nil {
		return err
	}
	s := &sealer{w: w, aead: aead, header: header}
	if err := content(s); err != nil {
		return err
	}
	return s.Close()
}

// readObject reads a pooled file or a log archive segment from the backup store, and passes the decrypted content to
// fn.
func readObject(ctx context.Context, from backupstore.Store, clusterKey pki.Secret, name, id string, fn func(io.Reader) error) error {
	object, size, err := from.Get(ctx, name)
	if err != nil {
		return err
	}
	defer object.Close()
	if size < sealedSize(0) {
		return errCorrupt
	}
	r, header := bufio.NewReaderSize(object, chunkSize+tagSize+1), make([]byte, headerSize)
	if _, err := io.ReadFull(r, header); err != nil {
		return err
	}
	aead, err := poolCipher(clusterKey, id, header)
	if err != nil {
		return err
	}
	return fn(&opener{r: r, aead: aead, header: header})
}
