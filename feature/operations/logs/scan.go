package logs

import (
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/admin/logsapi"
)

// Limits that keep a node's answer small, in bytes of log text.
const (
	maxDetails = 16 << 10 // enough for a panic's stack
	maxExcerpt = 256 << 10
)

// excerpt is one node's answer, newest first.
type excerpt struct {
	Entries []logsapi.Entry
	Since   time.Time
	More    bool

	node     string
	answered bool
}

// The start of a line in slog's two formats.
var (
	textHead = regexp.MustCompile(`^time=(\S+) level=(\S+) msg=("(?:[^"\\]|\\.)*"|\S*) ?`)
	jsonHead = regexp.MustCompile(`^\{"time":"([^"]+)","level":"([^"]+)","msg":("(?:[^"\\]|\\.)*"),?`)
)

func parse(line string) (e logsapi.Entry, level slog.Level, ok bool) {
	head := textHead
	if strings.HasPrefix(line, "{") {
		head, line = jsonHead, strings.TrimSuffix(line, "}")
	}
	m := head.FindStringSubmatch(line)
	if m == nil || e.Time.UnmarshalText([]byte(m[1])) != nil || level.UnmarshalText([]byte(m[2])) != nil {
		return e, 0, false
	}
	e.Level, e.Event, e.Details = strings.ToLower(m[2]), m[3], line[len(m[0]):]
	if event, err := strconv.Unquote(e.Event); err == nil {
		e.Event = event
	}
	if len(e.Details) > maxDetails {
		e.Details = strings.ToValidUTF8(e.Details[:maxDetails], "") + "…"
	}
	return e, level, true
}

// scan returns the newest entries of a log that match a query.
func scan(log string, q logsapi.Query) (out excerpt) {
	minimum := slog.LevelDebug
	if q.Level != "" {
		_ = minimum.UnmarshalText([]byte(q.Level)) // validated by the operation, as is Until
	}
	until, _ := time.Parse(time.RFC3339, q.Until)
	words, lines, size := strings.Fields(strings.ToLower(q.Search)), strings.Split(log, "\n"), 0
	if first, _, ok := parse(lines[0]); ok {
		out.Since = first.Time
	}
	for _, line := range slices.Backward(lines) {
		lower := strings.ToLower(line)
		if slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(lower, w) }) {
			continue
		}
		e, level, ok := parse(line)
		if !ok || level < minimum || q.Until != "" && e.Time.After(until) {
			continue
		}
		if out.More = len(out.Entries) >= q.Limit || size > maxExcerpt; out.More {
			break
		}
		out.Entries, size = append(out.Entries, e), size+len(e.Event)+len(e.Details)
	}
	return out
}
