package config

import (
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Separator is what stands between the items of a stored list.
type Separator string

// The separators.
const (
	Spaces Separator = " "
	Commas Separator = ","
)

// List declares that the value is a list, stored with sep. Administrators may type either separator.
func (s *StringSetting) List(sep Separator) *StringSetting {
	s.d.separator = sep
	return s
}

// IsList reports whether the setting was declared with List.
func IsList(name string) bool { return registry[name] != nil && registry[name].separator != "" }

// Normalize converts what an administrator typed to the stored form: days to hours, and a list to its
// declared separator. It runs before a change is proposed, so nodes of older releases accept the result.
// A value that it cannot convert is returned unchanged, for ValidateSetting to explain.
func Normalize(name, value string) string {
	switch d := registry[name]; {
	case d == nil:
		return value
	case d.Type == "duration":
		return daysToHours(value)
	case d.separator == Commas:
		items := strings.FieldsFunc(value, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
		if len(items) != strings.Count(value, ",")+1 {
			return strings.Join(items, ",")
		}
	case d.separator == Spaces && strings.Contains(value, ","):
		var items []string
		for word := range strings.FieldsSeq(value) {
			items = append(items, d.splitCommas(word)...)
		}
		return strings.Join(items, " ")
	}
	return value
}

// splitCommas splits a word unless its commas belong to one item, as they can in a URL.
func (d *Declaration) splitCommas(word string) []string {
	parts := strings.FieldsFunc(word, func(r rune) bool { return r == ',' })
	word = strings.Trim(word, ",")
	if _, err := d.parse(word); err != nil || len(parts) < 2 {
		return parts
	}
	for _, part := range parts {
		if _, err := d.parse(part); err != nil {
			return []string{word}
		}
	}
	return parts
}

const day = 24 * time.Hour

// daysToHours converts "90d" or "1d12h". A day is 24 hours.
func daysToHours(value string) string {
	number, rest, ok := strings.Cut(value, "d")
	if !ok || strings.Trim(number, "0123456789.") != "" || strings.ContainsAny(rest, "+-") {
		return value
	}
	hours, err := time.ParseDuration(number + "h")
	extra, restErr := time.ParseDuration("0s" + rest)
	if err != nil || restErr != nil || hours > (math.MaxInt64-extra)/24 {
		return value
	}
	return (24*hours + extra).String()
}

// Display returns a value as an administrator would type it: 5m for 5m0s, 90d for 2160h.
func (d Declaration) Display(value string) string {
	if d.Type != "duration" {
		return value
	}
	span, err := time.ParseDuration(value)
	if err != nil {
		return value
	}
	if span > day && span%day == 0 {
		return strconv.FormatInt(int64(span/day), 10) + "d"
	}
	return strings.Replace(strings.Replace(span.String(), "m0s", "m", 1), "h0m", "h", 1)
}
