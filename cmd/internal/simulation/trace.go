package simulation

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"log/slog"
	"slices"
	"time"

	"muster/cmd/internal/simulation/overlay"
	"muster/internal/process/panics"
)

// trace is the nodes' log handler. It also receives the steps and the clients' XML.
type trace struct {
	w     *world
	sum   hash.Hash
	out   io.Writer
	attrs []slog.Attr
}

func newTrace(w *world, to io.Writer) *trace {
	sum := sha256.New()
	return &trace{w: w, sum: sum, out: io.MultiWriter(sum, to)}
}

func (t *trace) digest() string { return fmt.Sprintf("%x", t.sum.Sum(nil)[:8]) }

func (t *trace) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (t *trace) WithGroup(string) slog.Handler { return t }

func (t *trace) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *t
	with.attrs = slices.Concat(t.attrs, attrs)
	return &with
}

func (t *trace) Handle(_ context.Context, r slog.Record) error {
	if p := t.w.current(); p != nil && p.Ended() {
		return nil
	}
	attrs := slices.AppendSeq(slices.Clone(t.attrs), r.Attrs)
	overlay.Clock(0).Run(func() {
		t.w.notef("%s %s %v", r.Level, r.Message, attrs)
		if text := panics.Describe(r); text != "" {
			t.w.violate("state.panic", "a node recovered from a panic: %s", text)
		}
		if node, ok := attrValue(attrs, "node"); ok {
			t.w.logged(r.Message, node)
		}
		if jid, ok := attrValue(attrs, "session"); ok && r.Message == "room_occupant_reset" {
			t.w.noteRoomReset(jid)
		}
	})
	return nil
}

func attrValue(attrs []slog.Attr, key string) (value string, found bool) {
	i := slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == key })
	if i < 0 {
		return "", false
	}
	return attrs[i].Value.String(), true
}

func (w *world) notef(format string, args ...any) {
	fmt.Fprintf(w.trace.out, "%9s %s\n", clock(time.Now()), fmt.Sprintf(format, args...))
}

// clock formats a true time as the trace does.
func clock(t time.Time) string { return fmt.Sprintf("%.3fs", t.Sub(epoch).Seconds()) }
