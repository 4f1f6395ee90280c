package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/storage/blob"
)

const (
	writeTime = 20 * time.Second // for the log to take a file's row
	piece     = 256 << 10        // bytes that are read and written at once
)

// Receive takes a file from a client. It returns when the file is durable here
// and on another node, if one is there, and every node can find it. What is
// refused or breaks off leaves nothing. A file that was taken already is taken again if it is the same.
func (f *Feature) Receive(ctx context.Context, id, name, slotText string, length int64, body io.Reader) error {
	s, err := f.validSlot(id, slotText)
	if err != nil {
		return err
	}
	if length != s.Size {
		return fault.New(fault.BadRequest, "file.put", id, "Content-Length differs from the size requested for the upload slot")
	}
	return f.receive(ctx, s, name, &revocableBody{body: body, f: f, slot: s})
}

// receive starts an authorized upload.
func (f *Feature) receive(ctx context.Context, s slot, name string, body io.Reader) error {
	id := s.ID
	owner, err := jid.Parse(s.Owner)
	if err != nil {
		return err
	}
	shelf := f.shelf.Load()
	isolated, _ := f.r.Isolated()
	switch {
	case shelf == nil || !f.running.Load():
		return fault.New(fault.Unavailable, "file.put", id, "this server is starting; try again in a moment")
	case isolated:
		return fault.New(fault.NoQuorum, "file.put", id, "this node is partitioned from the cluster; try again later")
	}
	if have, ok := state.Get(f.r.State(), id); ok {
		return again(have, s.Size, body)
	}
	f.giveUp(id) // the client begins anew
	if err := f.expect(id, owner, s.Size); err != nil {
		return err
	}
	file := state.File{ID: id, Owner: s.Owner, Name: blob.CleanName(name), Type: s.Type, Size: s.Size, Copy: id + "." + f.newID()[:8]}
	if f.inBucket() {
		file.Object = f.objectOf(file.Copy)
	}
	p, err := f.begin(shelf, file, owner)
	if err != nil {
		f.arrived(id, owner)
		return err
	}
	return f.fillPart(ctx, p, body)
}

// add writes a file that is here to the log.
func (f *Feature) add(ctx context.Context, shelf *blob.Shelf, file state.File) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTime) // all is here: it counts though the client may have gone
	defer cancel()
	if f.r.Live().String(checkAt) != "" {
		file.Verdict = state.Awaited
	}
	ctx = operation.As(ctx, operation.Caller{Name: file.Owner, Surface: "https", From: operation.CallerOf(ctx).From})
	err := f.r.Propose(ctx, state.PutEntry(file))
	if err != nil && !fault.CodeOf(err).Retryable() { // what may have been written is looked at later
		f.discard(shelf, file)
	}
	if err == nil {
		f.count.received.Add(1)
		f.count.receivedBytes.Add(file.Size)
	}
	if err == nil && file.Verdict == state.Awaited {
		return f.settle(ctx, file)
	}
	return err
}

// again answers a client that did not hear that its file had arrived.
func again(have state.File, length int64, body io.Reader) error {
	sum := sha256.New()
	if n, err := io.Copy(sum, io.LimitReader(body, length)); err != nil || n != length {
		return brokenOff(have.ID, err)
	}
	if !bytes.Equal(sum.Sum(nil), have.Digest) {
		return fault.New(fault.Conflict, "file.put", have.ID, "the upload slot already holds a different file; request a new one")
	}
	return nil
}

func brokenOff(id string, err error) error {
	return &fault.Error{Code: fault.BadRequest, Op: "file.put", Subject: id, Text: "the upload was interrupted; resume or repeat it", Err: err}
}

// expect counts a file that begins to arrive. Its owner's quota has to bear all that arrives at once.
func (f *Feature) expect(id string, owner jid.JID, size int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, coming := f.coming[id]; coming {
		return fault.New(fault.Conflict, "file.put", id, "an upload of this file is already in progress")
	}
	if err := state.Room(f.r.State(), owner, size+f.by[owner.String()], time.Now()); err != nil {
		return err
	}
	f.coming[id] = size
	f.by[owner.String()] += size
	return nil
}

func (f *Feature) arrived(id string, owner jid.JID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	name := owner.String()
	if f.by[name] -= f.coming[id]; f.by[name] == 0 {
		delete(f.by, name)
	}
	delete(f.coming, id)
}
