// Package logging provides a slog handler that tags each line with its component and supports changing log levels at
// run time, globally or per component.
//
// Callers: cmd/musterd creates the handler; cmd/internal/node sets its levels from a setting. Invariants: the component
// is derived from the calling package, so it cannot be omitted or misspelled; Levels may be set from any goroutine.
package logging

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Key is the attribute that names a line's component.
const Key = "component"

// maxRules bounds a text that Parse reads; there are some twenty components.
const maxRules = 50

// Levels are the lowest levels that are written. The zero value writes Info and above.
type Levels struct{ now atomic.Pointer[Rules] }

// Rules say what is written of each component.
type Rules struct {
	All slog.Level            // where Of says nothing
	Of  map[string]slog.Level // by component
}

// Set puts rules in force at once.
func (l *Levels) Set(r Rules) { l.now.Store(&r) }

func (l *Levels) rules() Rules {
	if r := l.now.Load(); r != nil {
		return *r
	}
	return Rules{}
}

// Level implements slog.Leveler with the lowest level of any component; the handler below is to be made with it.
func (l *Levels) Level() slog.Level {
	r := l.rules()
	return slices.Min(append(slices.Collect(maps.Values(r.Of)), r.All))
}

var names = map[string]slog.Level{"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError}

// Parse reads rules such as "warn", "replication=debug" or "warn,xmpp=info,replication=debug".
// What the text does not say of all components is base. It is pure.
func Parse(text string, base slog.Level) (Rules, error) {
	r := Rules{All: base, Of: map[string]slog.Level{}}
	if text == "" {
		return r, nil
	}
	parts := strings.Split(text, ",")
	if len(parts) > maxRules {
		return Rules{}, fmt.Errorf("has more than %d parts", maxRules)
	}
	for i, part := range parts {
		component, name, one := strings.Cut(strings.TrimSpace(part), "=")
		if !one {
			component, name = "", component
		}
		level, ok := names[name]
		switch {
		case !ok || one && !isComponent(component) || !one && i > 0:
			return Rules{}, fmt.Errorf("must be debug, info, warn or error, and then component=level for those that differ, such as warn,replication=debug")
		case one:
			r.Of[component] = level
		default:
			r.All = level
		}
	}
	return r, nil
}

func isComponent(s string) bool {
	return s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789") == ""
}

// Handler hands on the lines that Levels lets through, with their component.
type Handler struct {
	next   slog.Handler
	levels *Levels
}

// NewHandler returns a handler before next, which should be made with levels as its level.
func NewHandler(next slog.Handler, levels *Levels) *Handler { return &Handler{next, levels} }

var _ slog.Handler = (*Handler)(nil)

// Enabled implements slog.Handler. Whose line it is shows only in Handle.
func (h *Handler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.levels.Level() }

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	component, rules := componentOf(r.PC), h.levels.rules()
	least, ok := rules.Of[component]
	if !ok {
		least = rules.All
	}
	if r.Level < least {
		return nil
	}
	r = r.Clone()
	r.AddAttrs(slog.String(Key, component))
	return h.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{h.next.WithAttrs(attrs), h.levels}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), h.levels}
}

// known maps the places that write lines to their components; there are as many as the program has calls.
var known sync.Map

func componentOf(pc uintptr) string {
	if c, ok := known.Load(pc); ok {
		return c.(string)
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	c := component(frame.Function)
	known.Store(pc, c)
	return c
}

// featureFolder matches a feature below the folder of its subject: feature/messaging/rooms.
var featureFolder = regexp.MustCompile(`^feature/\w+/(\w+)`)

// component names the part of the program that a function belongs to: "muster/router/presencestore.(*Store).Put" is of "router".
func component(function string) string {
	slash := strings.LastIndexByte(function, '/') + 1
	dot := strings.IndexByte(function[slash:], '.')
	if dot < 0 {
		return "unknown"
	}
	pkg := function[:slash+dot]
	own, ours := strings.CutPrefix(pkg, "muster/")
	if !ours {
		return pkg[slash:] // a library's own line: net/http is "http"
	}
	if feature := featureFolder.FindStringSubmatch(own); feature != nil && feature[1] != "state" {
		return feature[1]
	}
	for _, folder := range []string{"cmd/", "internal/", "edges/", "feature/"} {
		own = strings.TrimPrefix(own, folder)
	}
	first, _, _ := strings.Cut(own, "/")
	return first
}
