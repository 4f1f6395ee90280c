package config

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Separator is the delimiter between the items of a stored list.
type Separator string

// The separators that list settings can use.
const (
	Spaces Separator = " "
	Commas Separator = ","
)

// List marks the setting as a list. Administrators may separate the items with spaces or commas. The stored value uses
// the given separator.
func (s *StringSetting) List(sep Separator) *StringSetting {
	s.d.separator = sep
	return s
}

// IsList reports whether the setting was declared with List.
func IsList(name string) bool { return registry[name] != nil && registry[name].separator != "" }

// Items marks the setting as a list in which only the given text separates items. They may contain spaces or commas.
func (s *StringSetting) Items(separator string) *StringSetting {
	s.d.joiner = separator
	return s
}

// SplitItems returns the trimmed, non-empty items of a setting that is declared with Items(","). A line break separates
// items too.
func SplitItems(value string) (items []string) {
	for item := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ',' || r == '\n' }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Join converts a list, such as a YAML sequence, to the text that an administrator would type. Pass the result to
// Prepare, which also reports an unknown name.
func Join(name string, items []string) (string, error) {
	switch d := registry[name]; {
	case d == nil, d.certificates:
		return strings.Join(items, "\n"), nil
	case d.separator != "":
		return strings.Join(items, string(d.separator)), nil
	case d.joiner != "":
		for _, item := range items {
			if strings.TrimSpace(d.joiner) != "" && strings.Contains(item, d.joiner) {
				return "", fmt.Errorf("the item %q contains the separator %q; list its parts separately", item, d.joiner)
			}
		}
		return strings.Join(items, d.joiner), nil
	}
	return "", errors.New("takes a single value, not a list; put a text that starts with [ in quotes")
}

// ParseBool reads a boolean in the spellings of YAML and of common configuration files, in any letter case.
func ParseBool(typed string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(typed)) {
	case "true", "yes", "y", "on", "1":
		return true, true
	case "false", "no", "n", "off", "0":
		return false, true
	}
	return false, false
}

// Prepare converts a setting's value from the form that an administrator typed to the stored form, and validates it.
// Pass the result to SetEntry.
func Prepare(name, typed string) (string, error) {
	value := Normalize(name, typed)
	return value, ValidateSetting(name, value)
}

func betweenItems(r rune) bool { return r == ',' || unicode.IsSpace(r) }

// Normalize converts a setting's value from the form that an administrator typed to the stored form:
//   - A boolean becomes true or false, and an enum value takes its declared letter case.
//   - White space around a value is removed if the setting rejects it.
//   - A duration uses no unit larger than hours.
//   - A size becomes a number in the setting's unit.
//   - A list uses the setting's separator.
//   - Certificates become plain PEM.
//   - Domain names become lowercase.
//
// The conversion happens before the log entry is proposed, so that nodes of older releases accept the value. A value
// that cannot be converted is returned unchanged. ValidateSetting then reports the error.
func Normalize(name, value string) string {
	if d := registry[name]; d != nil {
		return d.normalize(value)
	}
	return value
}

func (d *Declaration) normalize(value string) string {
	if d.domains {
		value = strings.ToLower(value)
	}
	if trimmed := strings.TrimSpace(value); trimmed != value && !d.certificates && !d.accepts(value) && trimmed != "" {
		value = trimmed
	}
	switch {
	case d.Type == "bool":
		if b, ok := ParseBool(value); ok {
			return strconv.FormatBool(b)
		}
	case d.Type == "enum":
		return d.normalChoice(value)
	case d.certificates:
		value, _ = plainCertificates(d.Name, value)
	case d.Type == "duration":
		return normalDuration(value)
	case d.Type == "int":
		if n, ok := parseSize(value, d.Unit.bytes()); ok && d.Unit != "" {
			return strconv.FormatInt(n, 10)
		}
		if groupedDigits.MatchString(value) {
			return strings.ReplaceAll(value, "_", "")
		}
		if f, err := strconv.ParseFloat(value, 64); err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 && strings.ContainsAny(value, ".eE") {
			return strconv.FormatInt(int64(f), 10) // some JSON encoders write an integer such as 700 as 700.0
		}
	case d.separator == Commas:
		value = urlScheme.ReplaceAllStringFunc(value, strings.ToLower)
		items := strings.FieldsFunc(value, betweenItems)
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

// groupedDigits matches YAML's 10_000. A comma is not accepted, because it can also be a decimal mark.
var groupedDigits = regexp.MustCompile(`^\d+(_\d+)+$`)

// accepts reports whether a value is valid as it stands. A Declaration that was decoded from JSON accepts none.
func (d *Declaration) accepts(value string) bool {
	if d.parse == nil {
		return false
	}
	_, err := d.parse(value)
	return err == nil
}

// normalChoice returns the enum value that a text means. Tools that follow YAML 1.1, such as Ansible, turn off into false.
func (d *Declaration) normalChoice(value string) string {
	if i := slices.IndexFunc(d.Values, func(choice string) bool { return strings.EqualFold(choice, value) }); i >= 0 {
		return d.Values[i]
	}
	if on, ok := ParseBool(value); ok && !on && slices.Contains(d.Values, "off") {
		return "off"
	}
	return value
}

// splitCommas splits a piece of a list setting's value at its commas. A comma can also belong to an item, such as a
// URL. The text is therefore kept whole if it is valid as a whole and one of its parts is not.
func (d *Declaration) splitCommas(word string) []string {
	parts := strings.FieldsFunc(word, func(r rune) bool { return r == ',' })
	word = strings.Trim(word, ",")
	if !d.accepts(word) || len(parts) < 2 {
		return parts
	}
	for _, part := range parts {
		if !d.accepts(part) {
			return []string{word}
		}
	}
	return parts
}

var urlScheme = regexp.MustCompile(`[A-Za-z]+://`)

// Display returns a value as an administrator would type it: 5m for 5m0s, 90d for 2160h.
func (d Declaration) Display(value string) string {
	if d.Type != "duration" {
		return value
	}
	return displayDuration(value)
}

// Display formats a value of the named setting with Declaration.Display. The value of an unknown setting is returned
// unchanged.
func Display(name, value string) string {
	if d := registry[name]; d != nil {
		return d.Display(value)
	}
	return value
}

func displayDuration(value string) string {
	span, err := time.ParseDuration(value)
	if err != nil {
		return value
	}
	if span > day && span%day == 0 {
		return strconv.FormatInt(int64(span/day), 10) + "d"
	}
	return strings.Replace(strings.Replace(span.String(), "m0s", "m", 1), "h0m", "h", 1)
}
