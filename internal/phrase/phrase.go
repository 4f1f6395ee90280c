// Package phrase gives user-facing texts stable keys, so that rewording the English does not lose a translation.
//
// A text travels as a plain English string: in alarms of other nodes, in the alarm history, in errors. Find
// recovers its key and arguments from the declared format.
//
// Callers: packages declare their alarm reasons and status messages with New, package operation registers
// help texts, and the console translates. Invariant: a key names one message for good.
package phrase

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Phrase is an English text with a stable key.
type Phrase struct {
	Key string // "alarm.node-down", "setting.c2s.byte_rate"
	Pattern

	isLabel bool
}

var (
	mu       sync.RWMutex
	registry = map[string]Phrase{}
)

// New declares a message whose format has the verbs of package fmt. It panics on a duplicate key.
func New(key, format string) Phrase {
	p := Phrase{Key: key, Pattern: Compile(format)}
	mu.Lock()
	defer mu.Unlock()
	if _, ok := registry[key]; ok {
		panic("phrase: " + key + " is declared twice")
	}
	registry[key] = p
	return p
}

// Register gives a key to a text that is declared elsewhere and has no arguments. It may be repeated.
func Register(key, text string) {
	mu.Lock()
	defer mu.Unlock()
	registry[key] = Phrase{Key: key, Pattern: Pattern{text, []string{text}}}
}

// RegisterLabel is Register for a label. Find ignores it, because a user's own text can be the same word.
func RegisterLabel(key, text string) {
	mu.Lock()
	defer mu.Unlock()
	registry[key] = Phrase{Key: key, Pattern: Pattern{text, []string{text}}, isLabel: true}
}

// Label returns the English text of RegisterLabel; "" if the key has none.
func Label(key string) string {
	mu.RLock()
	defer mu.RUnlock()
	return registry[key].format
}

// All returns every phrase, ordered by key.
func All() []Phrase {
	mu.RLock()
	all := make([]Phrase, 0, len(registry))
	for _, p := range registry {
		all = append(all, p)
	}
	mu.RUnlock()
	slices.SortFunc(all, func(a, b Phrase) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

// Find returns the phrases that can produce text, the most specific first.
func Find(text string) (found []Phrase) {
	mu.RLock()
	for _, p := range registry {
		if _, ok := p.Match(text); ok && !p.isLabel {
			found = append(found, p)
		}
	}
	mu.RUnlock()
	slices.SortFunc(found, func(a, b Phrase) int { return cmp.Or(b.Weight()-a.Weight(), cmp.Compare(a.Key, b.Key)) })
	return found
}

// Pattern is a format of package fmt that also recognizes its own output.
type Pattern struct {
	format string
	fixed  []string // the text around the verbs
}

// Compile parses a format. Its verbs must use the arguments in order.
func Compile(format string) Pattern {
	p := Pattern{format: format}
	var part strings.Builder
	for rest := format; ; {
		before, after, ok := strings.Cut(rest, "%")
		part.WriteString(before)
		verb := strings.TrimLeft(after, "+-#.0123456789")
		if !ok || verb == "" {
			p.fixed = append(p.fixed, part.String())
			return p
		}
		if rest = verb[1:]; verb[0] == '%' {
			part.WriteByte('%')
			continue
		}
		p.fixed = append(p.fixed, part.String())
		part.Reset()
	}
}

// Text formats the pattern.
func (p Pattern) Text(args ...any) string {
	if p.Args() == 0 {
		return p.fixed[0]
	}
	return fmt.Sprintf(p.format, args...)
}

// Args returns the number of arguments.
func (p Pattern) Args() int { return len(p.fixed) - 1 }

// Shape returns the format with %s for every verb.
func (p Pattern) Shape() string { return strings.Join(p.fixed, "%s") }

// Weight returns the length of the fixed text. Of two patterns that match, the heavier is the more specific.
func (p Pattern) Weight() (n int) {
	for _, part := range p.fixed {
		n += len(part)
	}
	return n
}

// Match returns the arguments, as strings, with which the pattern produces text. Earlier ones are as short as possible.
func (p Pattern) Match(text string) (args []any, ok bool) {
	rest, ok := strings.CutPrefix(text, p.fixed[0])
	if !ok || p.Args() == 0 {
		return nil, ok && rest == ""
	}
	if rest, ok = strings.CutSuffix(rest, p.fixed[p.Args()]); !ok {
		return nil, false
	}
	for _, part := range p.fixed[1:p.Args()] {
		var arg string
		if arg, rest, ok = strings.Cut(rest, part); !ok {
			return nil, false
		}
		args = append(args, arg)
	}
	return append(args, rest), true
}
