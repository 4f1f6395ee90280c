package s2s

import (
	"context"
	"errors"
	"io"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// link is the way to another server: one stream after the other, opened when there is something to send.
type link struct {
	outbox
	key  pair
	used time.Time // when it was last chosen for a stanza; guarded by Server.mu

	mu      sync.Mutex
	running bool
	up      bool
	since   time.Time // of the state
	problem error     // why the last attempt failed
	retry   time.Time // until then nobody tries again
	lost    time.Time // since when no attempt has succeeded; zero: the last one did

	previous string // by which the session is resumed; "": it is not

	bidi  atomic.Bool  // the other server sends on this stream, too (XEP-0288)
	heard atomic.Int64 // when it last did, in Unix nanoseconds
	in    *session     // what it sends; of the goroutine that connects
}

// Limits of links.
const (
	idleTime   = 10 * time.Minute // without a stanza: the stream is closed
	firstRetry = 10 * time.Second // after a failure; whoever writes meanwhile hears of it at once
	attempts   = 3                // to resume a stream that was cut
	staleTime  = 10 * time.Minute // without an attempt, which is longer than any pause between two: what failed then says nothing any more
)

// carry implements router.S2SEdge.
func (s *Server) carry(p *stanza.Packet, done func(error)) { s.dispatch(&parcel{p: p, done: done}) }

// dispatch queues a stanza on an inbound bidirectional stream or on this node's own link.
func (s *Server) dispatch(one *parcel) {
	key, done := pair{one.p.From.Domain, one.p.To.Domain}, one.done
	s.mu.Lock()
	ctx := s.ctx
	if ctx == nil || ctx.Err() != nil {
		s.mu.Unlock()
		done(fault.New(fault.Unavailable, "server.carry", key.remote, "federation is currently unavailable on this node"))
		return
	}
	l := s.links[key]
	if b := s.backs[key]; b != nil && (l == nil || !l.busy()) {
		s.mu.Unlock()
		if taken, err := b.add(one); err != nil {
			done(err)
			return
		} else if taken {
			return
		}
		s.mu.Lock()
		l = s.links[key]
	}
	now := time.Now()
	if l == nil {
		s.pruneLinks(now)
		l = &link{outbox: newOutbox(s, key.remote), key: key, since: now}
		s.links[key] = l
	}
	l.used = now
	s.mu.Unlock()
	if err := l.add(ctx, one); err != nil {
		done(err)
	}
}

// pruneLinks deletes the links that have been inactive for staleTime, at most once a minute. The caller holds mu.
func (s *Server) pruneLinks(now time.Time) {
	if now.Sub(s.swept) < time.Minute {
		return
	}
	s.swept = now
	maps.DeleteFunc(s.links, func(_ pair, l *link) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return !l.running && min(now.Sub(l.used), now.Sub(l.since), now.Sub(l.retry)) > staleTime
	})
}

// connected reports whether the link has an open stream.
func (l *link) connected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.up
}

// busy reports whether the link has a stream, or tries to get one.
func (l *link) busy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.running
}

// add puts a parcel into the link's queue; an error if it cannot.
func (l *link) add(ctx context.Context, one *parcel) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.running && time.Now().Before(l.retry) {
		return l.problem
	}
	if err := l.outbox.add(one); err != nil {
		return err
	}
	if !l.running {
		l.running = true
		l.s.work.Go(func() { l.run(ctx) })
	}
	return nil
}

func (l *link) state() (string, time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.up:
		return "connected", l.since
	case l.problem != nil && time.Since(l.retry) < staleTime:
		return "failed: " + fault.Public(l.problem), l.lost
	case l.running:
		return "connecting", l.since
	}
	return "idle", l.since
}

// run sends until nothing is left to send for a while, or the other server cannot be reached.
func (l *link) run(ctx context.Context) {
	defer panics.Recover(l.s.n.Logger, "server_panic", nil, "where", "link")
	for failed := 0; ; {
		before := l.progress.Load()
		err := l.connect(ctx)
		l.mu.Lock()
		if l.up && (l.progress.Load() > before || l.left() == 0) { // else a server that accepts only logins would be tried forever
			failed = 0
		}
		cut := l.up || l.previous != "" && l.unconfirmed() // it was there a moment ago
		l.up, l.since = false, time.Now()
		switch {
		case err != nil && cut && failed < attempts && ctx.Err() == nil:
			failed++
			l.mu.Unlock()
			select {
			case <-time.After(time.Duration(failed) * time.Second):
			case <-ctx.Done():
			}
			continue
		case err != nil || ctx.Err() != nil:
			l.fail(err)
			return
		case l.left() > 0:
			failed = 0
			l.mu.Unlock()
			continue
		}
		l.running, l.problem = false, nil
		l.mu.Unlock()
		return
	}
}

// fail tells all who wait. The caller holds mu, which is released.
func (l *link) fail(err error) {
	if err == nil {
		err = fault.New(fault.Unavailable, "server.link", l.key.remote, "this node is shutting down")
	}
	l.s.count.failed.Add(1)
	l.s.n.Logger.Info("server_not_reached", "domain", l.key.remote, "error", err)
	all := l.empty()
	l.running, l.previous = false, ""
	if now := time.Now(); l.lost.IsZero() || now.Sub(l.retry) > staleTime {
		l.lost = now
	}
	l.problem, l.retry = err, time.Now().Add(firstRetry)
	l.mu.Unlock()
	for _, one := range all {
		one.done(err)
	}
}

// connect opens a stream and uses it to its end; an error if there is something left that it did not take.
func (l *link) connect(ctx context.Context) error {
	st, err := l.s.connect(ctx, l.key, nil, func(st *stream, f features) error { return l.login(ctx, st, f) })
	if err != nil {
		return err
	}
	defer st.conn.Close()
	defer l.s.grants.release(st)
	l.mu.Lock()
	l.up, l.since = true, time.Now()
	l.problem, l.lost = nil, time.Time{}
	l.mu.Unlock()
	if err = l.talk(ctx, st); ctx.Err() == nil && l.blame(err) {
		l.unmanaged()
	}
	return err
}

// login authenticates a new stream and negotiates stream management.
func (l *link) login(ctx context.Context, st *stream, f features) (err error) {
	l.s.grantDomain(st, l.key.remote, true)
	defer func() {
		if err != nil {
			l.s.grants.release(st)
		}
	}()
	if l.bidi.Store(f.bidi); f.bidi {
		if err = st.write([]byte("<bidi xmlns='" + nsBidi + "'/>")); err != nil {
			return err
		}
		if l.in == nil {
			l.in = newSession(l.s)
		}
	}
	if f, err = l.s.login(st, l.key, f, nil); err != nil {
		return err
	}
	st.tolerate(nsServer, maxStanza)
	l.setLimit(f.maxBytes)
	if f.management {
		return l.counted(ctx, st)
	}
	l.unmanaged()
	return nil
}

// unmanaged gives up hope to resume: what was sent and not confirmed goes again.
func (l *link) unmanaged() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.previous = ""
	l.takeBack()
	l.manage(false)
}

// counted resumes the last stream, or asks for one that can be.
func (l *link) counted(ctx context.Context, st *stream) error {
	l.mu.Lock()
	previous := l.previous
	l.mu.Unlock()
	if previous != "" {
		handled := "0"
		if l.bidi.Load() {
			handled = strconv.FormatUint(uint64(l.in.settled()), 10)
		}
		if err := st.write([]byte("<resume xmlns='" + stanza.NSSM + "' h='" + handled + "' previd='" + string(xmltok.AppendAttr(nil, previous)) + "'/>")); err != nil {
			return err
		}
		item, err := l.reply(ctx, st)
		if err != nil {
			return err
		}
		l.confirm(item.Attr("h"))
		if item.Local == "resumed" {
			if l.bidi.Load() {
				l.in.mu.Lock()
				l.in.stream = st
				l.in.mu.Unlock()
			}
			_ = st.write(l.again()) // talk notices a failure, which one of these stanzas may have caused
			return nil
		}
	}
	l.unmanaged()
	if l.bidi.Load() {
		l.in.begin(st, false)
	}
	if err := st.write([]byte("<enable xmlns='" + stanza.NSSM + "' resume='true'/>")); err != nil {
		return err
	}
	item, err := l.reply(ctx, st)
	if err != nil {
		return err
	}
	if l.bidi.Load() {
		l.in.begin(st, true)
	}
	if item.Local != "enabled" {
		return fault.New(fault.Unavailable, "server.link", l.key.remote, "the remote server offered stream management but refused to enable it; ask its administrator to check its log")
	}
	l.manage(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	if stanza.IsTrue(item.Attr("resume")) {
		l.previous = item.Attr("id")
	}
	return nil
}

// reply returns what the other side answers about confirmations; what else comes is dealt with.
func (l *link) reply(ctx context.Context, st *stream) (xmltok.Item, error) {
	for {
		item, err := st.element()
		if err != nil || item.Space == stanza.NSSM && item.Local != "r" && item.Local != "a" {
			return item, err
		}
		if err := l.answer(ctx, st, &item); err != nil {
			return item, err
		}
	}
}

// talk sends what waits until the stream ends, or has nothing to do for long.
func (l *link) talk(ctx context.Context, st *stream) error {
	st.wait = idleTime + patience
	heard := make(chan error, 1)
	l.s.work.Go(func() {
		defer panics.Recover(l.s.n.Logger, "server_panic", nil, "where", "link")
		heard <- l.hear(ctx, st)
		st.conn.Close()
	})
	stop := context.AfterFunc(ctx, func() { st.end("", "") })
	defer stop()
	look := time.NewTimer(idleTime)
	defer look.Stop()
	for {
		l.writing.Lock()
		err := l.flush(st)
		l.writing.Unlock()
		if err != nil {
			select {
			case err = <-heard: // the stream error, if one was sent, says more
			case <-time.After(partingTime):
			}
			return err
		}
		next, stuck := l.pause()
		if stuck {
			return fault.New(fault.Timeout, "server.link", l.key.remote, l.key.remote+" does not acknowledge stanzas (XEP-0198), so the s2s connection was closed")
		}
		idle := next == 0
		if idle {
			next = idleTime
		}
		look.Reset(next)
		select {
		case <-l.wake:
		case err := <-heard:
			l.mu.Lock()
			defer l.mu.Unlock()
			resumes := l.bidi.Load() && l.previous != "" && !errors.Is(err, io.EOF) // the other side may have something for us
			if l.left() == 0 && !resumes {
				return nil // it had nothing to say any more
			}
			return err
		case <-look.C:
			if idle && l.left() == 0 && time.Since(time.Unix(0, l.heard.Load())) >= idleTime {
				st.end("", "")
				<-heard
				l.mu.Lock()
				l.previous = ""
				l.mu.Unlock()
				return nil
			}
		}
	}
}

// hear reads what the other server says of the stream; stanzas come by its own, unless both use this one.
func (l *link) hear(ctx context.Context, st *stream) error {
	for {
		item, err := st.element()
		if err != nil {
			return err
		}
		if err := l.answer(ctx, st, &item); err != nil {
			if refusal, ok := errors.AsType[*streamEnd](err); ok {
				st.end(refusal.condition, refusal.text)
			}
			return err
		}
	}
}

func (l *link) answer(ctx context.Context, st *stream, item *xmltok.Item) error {
	switch {
	case item.Space != stanza.NSSM:
		if l.bidi.Load() {
			return l.take(ctx, item)
		}
	case item.Local == "a":
		l.confirm(item.Attr("h"))
	case item.Local == "r" && l.bidi.Load():
		l.in.confirm(st)
	case item.Local == "r":
		return st.write([]byte("<a xmlns='" + stanza.NSSM + "' h='0'/>"))
	}
	return nil
}

// take hands on a stanza that the other server sends on this server's stream.
func (l *link) take(ctx context.Context, item *xmltok.Item) error {
	size := item.Size
	p, refusal := parseStanza(item)
	switch {
	case p == nil:
		return nil // something of the stream that is not known here
	case p.From.IsZero() || p.To.IsZero():
		return &streamEnd{stanza.StreamImproperAddressing, "an s2s stanza requires both from and to"}
	case p.From.Domain != l.key.remote || p.To.Domain != l.key.local:
		return &streamEnd{stanza.StreamInvalidFrom, "this stream is for " + l.key.remote + " and " + l.key.local}
	}
	l.heard.Store(time.Now().UnixNano())
	l.s.count.in.Add(1)
	if refusal != nil {
		l.in.refuse(p, refusal)
	} else if err := l.in.take(ctx, stanza.StripForgedRemote(p, l.s.fed.Ours)); err != nil {
		return err
	}
	return l.s.pace(ctx, l.s.peer(l.key.remote), size)
}
