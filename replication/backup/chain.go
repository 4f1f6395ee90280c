package backup

import (
	"context"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// brokenChain is the error for an archived log that ends too early, for example at a missing or damaged segment.
type brokenChain struct {
	defect string
	until  time.Time // latest time that can still be restored; zero if only the full backup can be restored
}

func (e *brokenChain) Error() string {
	if e.until.IsZero() {
		return textChainBaseOnly.Text(e.defect)
	}
	return textChainBroken.Text(e.defect, moment(e.until))
}

func (e *brokenChain) Unwrap() error { return replayFault(e.Error()) }

// moment formats a time in the syntax of the restore command's --until flag.
func moment(t time.Time) string { return t.Local().Format(time.RFC3339) }

// chainReader reads, in order, the log archive segments that follow a full backup (the chain). It checks that none is
// missing.
type chainReader struct {
	store backupstore.Store
	key   pki.Secret
	head  backupstore.Head // the stored end position of the archive; zero if that object is missing or damaged
	chain backupstore.Chain

	base  backupstore.Base
	needs []backupstore.Need  // that are still to be read
	last  backupstore.Segment // the segment that was read last; zero before the first read
	until time.Time           // latest time after the full backup that the segments read so far can restore
}

func openChain(ctx context.Context, s backupstore.Store, key pki.Secret, t backupstore.Timeline) (c chainReader, err error) {
	c = chainReader{store: s, key: key}
	if c.head, err = t.ReadHead(ctx, s); err == nil || fault.Is(err, fault.NotFound) {
		c.chain, err = t.Chain(ctx, s, c.head)
	}
	return c, err
}

// from returns a copy of the reader that starts with the first archive segment needed after the full backup b.
func (c chainReader) from(b backupstore.Base) *chainReader {
	c.base, c.needs = b, c.chain.Needs(b, c.head, backupstore.EndOfLog)
	return &c
}

// brokenAt returns the error for a lost part of the log after a backup, which is restorable until a time.
func brokenAt(name string, b backupstore.Base, until time.Time) error {
	defect := textChainLost.Text(name)
	if until.IsZero() {
		defect = textChainAfterBase.Text(defect, moment(time.Unix(b.From-1, 0)))
	}
	return &brokenChain{defect, until}
}

// next returns the next archive segment, or nil after the last one. If part of the archive is missing or damaged, the
// error is a *brokenChain.
func (c *chainReader) next(ctx context.Context) (*segment, error) {
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case len(c.needs) == 0:
		return nil, nil
	case c.needs[0].Lost:
		return nil, brokenAt(c.needs[0].Name, c.base, c.until)
	}

	g := c.needs[0].Segment
	s, err := readSegment(ctx, c.store, c.key, g)
	if lostObject(err) {
		return nil, brokenAt(g.Name(), c.base, c.until)
	} else if err != nil {
		return nil, err
	}
	c.needs, c.last = c.needs[1:], g
	if p := s.lastPoint(); p.From >= c.base.From {
		c.until = p.Time()
	}
	return s, nil
}
