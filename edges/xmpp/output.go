package xmpp

import (
	"sync"
	"time"

	"muster/internal/process/panics"
	"muster/router"
	"muster/router/stanza"
)

// Sizes of writing.
const (
	writeSize  = 16 << 10 // bytes gathered for one write: one TLS record
	keepBuffer = 64 << 10 // a larger buffer, grown for a large stanza, is not kept
	keepItems  = 4        // slots of an idle session's queue that are kept
)

var writeBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 2<<10); return &b }}

// kick lets a goroutine write what is pending, unless one does. s.mu is held.
func (s *session) kick() {
	if st := s.st; st != nil && s.begins(st) {
		s.run.srv.workers.run(st, (*stream).writeOut)
	}
}

// begins reports whether there is something to write and nobody writes; the caller does now. s.mu is held.
func (s *session) begins(st *stream) bool {
	if st.writing || len(s.pending) == 0 {
		return false
	}
	st.writing = true
	return true
}

// writeOut writes the session's queue until it is empty.
func (st *stream) writeOut() { st.writeFor(nil) }

// writeFor is writeOut; one batch is written for a volley, and the rest is left to a goroutine of its own.
func (st *stream) writeFor(v *router.Fanout) {
	defer panics.Recover(st.run.srv.o.Logger, "writer_panic", st.writerPanicked, "user", &st.user)
	buf := writeBuffers.Get().(*[]byte)
	defer func() {
		if cap(*buf) <= keepBuffer {
			writeBuffers.Put(buf)
		}
	}()
	s := st.sess.Load()
	s.mu.Lock()
	for {
		batch, managed, more := s.nextBatch(st)
		if !more {
			return
		}
		rest, err := st.writeBatch(batch, buf)
		if v != nil {
			st.wire.volley.CompareAndSwap(v, nil)
		}
		s.mu.Lock()
		s.written(batch[:len(batch)-len(rest)], rest, managed)
		switch {
		case err != nil:
			s.mu.Unlock()
			st.kill()
			s.stopWriting(st)
			return
		case v != nil && s.st == st && len(s.pending) > 0:
			s.mu.Unlock()
			s.run.srv.workers.run(st, (*stream).writeOut)
			return
		}
	}
}

// nextBatch returns what is to be written now, and whether stream management counts it; more is
// false if there is nothing, and then nobody writes any more. s.mu is held, and is not afterwards.
func (s *session) nextBatch(st *stream) (batch []item, managed, more bool) {
	if s.st == st && len(s.pending) > 0 {
		defer s.mu.Unlock()
		if !s.quiet && !s.over {
			s.releaseHeld()
		}
		batch, s.pending = s.pending, nil
		if s.sm != nil && s.sm.asksWithWrite(time.Now()) {
			batch = append(batch, item{raw: s.sm.ask(st)})
		}
		return batch, s.sm != nil, true
	}
	if st.hangUp && s.st == st {
		go st.finish(s)
	}
	s.leave(st)
	return nil, false, false
}

// finish ends the session and closes the sending side after the last bytes.
func (st *stream) finish(s *session) {
	s.mu.Lock()
	clean := s.clean
	s.mu.Unlock()
	s.end(clean)
	if clean {
		st.letLeave()
		return
	}
	st.closeWrite()
}

// written forgets a batch; rest was not written. Without stream management it waits again; what stream
// management counts is not lost, and what it did not count when it was taken is kept as strays, or until it is proven to have
// arrived. s.mu is held.
func (s *session) written(done, rest []item, managed bool) {
	n := 0
	for _, i := range done {
		if i.p != nil {
			n++
			if s.sm == nil {
				s.bytes -= i.p.Size()
			}
			if !managed {
				s.doubt(i.p)
			}
		}
	}
	s.run.srv.counters.stanzasOut.Add(int64(n))
	s.settleBatch(done, rest, managed)
	if len(rest) > 0 || s.sm != nil || s.proof == nil || len(s.proof.ps) < proveAt || s.over || s.requests() {
		return
	}
	if now := time.Now(); s.proof.due(now) {
		s.pending = append([]item{s.ask(now)}, s.pending...)
	}
}

// settleBatch is the end of written. s.mu is held.
func (s *session) settleBatch(done, rest []item, managed bool) {
	switch {
	case len(rest) > 0 && s.sm == nil:
		s.pending = append(rest, s.pending...)
		return
	case len(rest) > 0:
		if !managed {
			s.keepStrays(rest)
		}
		return
	}
	if whole := done[:0]; s.pending == nil && cap(whole) <= keepItems {
		clear(done)
		s.pending = whole
	}
}

// keepStrays remembers stanzas from before stream management began.
func (s *session) keepStrays(rest []item) {
	for _, i := range rest {
		if i.p != nil {
			s.strays = append(s.strays, i.p)
		}
	}
}

// stopWriting notes that nobody writes any more. If the connection was lost
// meanwhile, the session ends now: only now is it known what was not written.
func (s *session) stopWriting(st *stream) {
	s.mu.Lock()
	s.leave(st)
}

// leave is the end of stopWriting; it unlocks mu.
func (s *session) leave(st *stream) {
	ends, clean := st.leaving, s.clean
	st.writing, st.leaving = false, false
	s.mu.Unlock()
	if ends {
		s.end(clean)
	}
}

// writeBatch encodes and writes a batch, as few records as possible. It returns what it could not write.
func (st *stream) writeBatch(batch []item, buf *[]byte) (rest []item, err error) {
	b := (*buf)[:0]
	first := 0 // of the batch in b
	for i, it := range batch {
		if it.p != nil {
			b = it.p.AppendTo(b)
		} else {
			b = append(b, it.raw...)
		}
		if len(b) < writeSize && i < len(batch)-1 {
			continue
		}
		*buf = b
		if _, err := st.conn.Write(b); err != nil {
			return batch[first:], err
		}
		b, first = b[:0], i+1
	}
	return nil, nil
}

func (r *run) writeTimeout() time.Duration { return r.srv.o.Live.Duration(setWriteTimeout) }

// writerPanicked turns a panic while writing into the loss of the connection.
func (st *stream) writerPanicked(error) {
	st.run.srv.counters.panics.Add(1)
	st.end(stanza.StreamInternalServerError, "", nil)
	st.kill()
	st.sess.Load().stopWriting(st)
}
