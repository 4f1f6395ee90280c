package backup

import (
	"bufio"
	"context"
	"io"
	"path"
	"strings"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/security/fips"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// damageDir holds an empty object for each damaged object of a pool. A listing cannot tell those from intact ones, so
// without the mark every later backup would depend on them.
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

// poolWriter adds objects to a pool.
type poolWriter struct {
	store   backupstore.Store
	key     pki.Secret
	sizes   map[string]int64 // of the stored objects, by ID
	damaged map[string]bool  // by ID
}

func openPool(ctx context.Context, s backupstore.Store, clusterKey pki.Secret) (*poolWriter, error) {
	p := &poolWriter{store: s, key: clusterKey, damaged: map[string]bool{}}
	err := s.List(ctx, damageDir(clusterKey), false, func(o backupstore.Object) { p.damaged[path.Base(o.Name)] = true })
	if err == nil {
		err = p.list(ctx)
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

func (p *poolWriter) list(ctx context.Context) error {
	pool := PoolOf(p.key)
	p.sizes = map[string]int64{}
	return p.store.List(ctx, string(pool), true, func(o backupstore.Object) {
		if id := path.Base(o.Name); len(id) == backupstore.IDSize && o.Name == pool.Object(id) {
			p.sizes[id] = o.Size
		}
	})
}

func (p *poolWriter) has(id string, size int64) bool {
	return p.sizes[id] == sealedSize(size) && !p.damaged[id]
}

// recheck reads the SSTables that would be reused, so that damaged ones are replaced.
func (p *poolWriter) recheck(ctx context.Context, tables []sstable) error {
	v := verifier{poolReader: poolReader{store: p.store, key: p.key}}
	for _, t := range tables {
		if !p.has(t.id, t.size) {
			continue
		}
		if err := v.authenticate(ctx, t.id); lostObject(err) {
			delete(p.sizes, t.id)
		} else if err != nil {
			return err
		}
	}
	return nil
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
// earlier backups that share it.
func (p *poolWriter) ensure(ctx context.Context, id string, size int64, content func(io.Writer) error) error {
	if p.has(id, size) {
		return nil
	}
	err := backupstore.Write(ctx, p.store, PoolOf(p.key).Object(id), sealedSize(size), func(w io.Writer) error { return sealObject(w, p.key, id, content) })
	if err != nil {
		return err
	}
	if p.sizes[id] = sealedSize(size); p.damaged[id] {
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
