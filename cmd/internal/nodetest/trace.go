package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/internal/process/panics"
)

// traceLines is how many lines a failed test shows.
const traceLines = 150

// trace is the slog.Handler of a mesh's nodes. It formats only the lines that are shown.
type trace struct {
	*traceLog
	attrs []slog.Attr
}

type traceLog struct {
	start  time.Time
	mu     sync.Mutex
	lines  []traceLine
	panics []string
}

type traceLine struct {
	slog.Record
	attrs []slog.Attr // of the logger
}

func newTrace() *trace { return &trace{traceLog: &traceLog{start: time.Now()}} }

func (t *trace) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (t *trace) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &trace{t.traceLog, slices.Concat(t.attrs, attrs)}
}

func (t *trace) WithGroup(string) slog.Handler { return t }

func (t *trace) Handle(_ context.Context, r slog.Record) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	line := traceLine{r, t.attrs}
	t.lines = append(t.lines[max(len(t.lines)+1-traceLines, 0):], line)
	if text := panics.Describe(r); text != "" {
		t.panics = append(t.panics, t.format(line)+text)
	}
	return nil
}

func (t *trace) notef(format string, args ...any) {
	slog.New(t).Info("== " + fmt.Sprintf(format, args...))
}

// recovered returns the panics that nodes have recovered from.
func (t *trace) recovered() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.panics
}

func (t *trace) format(l traceLine) string {
	attrs := slices.AppendSeq(slices.Clone(l.attrs), l.Attrs)
	return fmt.Sprintf("%9.3f %s %s %v\n", l.Time.Sub(t.start).Seconds(), l.Level, l.Message, attrs)
}

func (t *trace) tail() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var text strings.Builder
	for _, l := range t.lines {
		text.WriteString(t.format(l))
	}
	return text.String()
}
