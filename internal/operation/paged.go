package operation

import (
	"context"
	"maps"
	"sync"
	"time"
)

// pageTimeout is the longest pause between two calls of a read that share an audit entry.
const pageTimeout = 10 * time.Minute

// Paged is the input of a Sensitive read that takes several calls, such as an export. Its subject describes the whole
// read, which gets one audit entry.
type Paged interface {
	Described
	// Continues reports whether the caller claims to have made an earlier call of this read.
	Continues() bool
}

// pagedReads remembers each caller's latest audited read on this node, so that no claim of a caller avoids an entry.
type pagedReads struct {
	mu     sync.Mutex
	latest map[reader]pagedRead
}

type reader struct{ name, surface, ip, operation string }

type pagedRead struct {
	subject  string
	lastCall time.Time
}

func (r pagedRead) expired() bool { return time.Since(r.lastCall) > pageTimeout }

func readerOf(ctx context.Context, o Operation) reader {
	by := CallerOf(ctx)
	return reader{by.Name, by.Surface, by.IP(), o.Name}
}

// begin notes that a read has its audit entry.
func (p *pagedReads) begin(by reader, subject string) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.latest == nil {
		p.latest = map[reader]pagedRead{}
	}
	maps.DeleteFunc(p.latest, func(_ reader, r pagedRead) bool { return r.expired() })
	p.latest[by] = pagedRead{subject, time.Now()}
}

// extend reports whether a read has its audit entry, and then restarts its timeout.
func (p *pagedReads) extend(by reader, subject string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r := p.latest[by]; r.subject != subject || r.expired() {
		return false
	}
	p.latest[by] = pagedRead{subject, time.Now()}
	return true
}
