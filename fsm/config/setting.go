package config

import (
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/log"
)

// Limits of settings.
const (
	maxName  = 64       // maximum length of a setting's name, in bytes
	maxValue = 4096     // maximum length of a setting's value, in bytes; enough for an announcement text
	maxLong  = 64 << 10 // maximum length in bytes for a setting declared with Long; enough for a few dozen certificates
)

// Scope says whether a setting is cluster-wide or can be overridden per node.
type Scope string

// The scopes that a setting can have.
const (
	Cluster Scope = "cluster" // one value for all nodes
	Node    Scope = "node"    // a cluster-wide value that each node can override
)

// Declaration describes a setting: its name, type, default, bounds and documentation.
type Declaration struct {
	Name    string             `json:"name"`
	Type    string             `json:"type"` // "int", "bool", "duration", "string", "enum"
	Default string             `json:"default"`
	Min     string             `json:"min,omitempty"`    // lowest value of an int or a duration
	Max     string             `json:"max,omitempty"`    // highest value of an int or a duration, or greatest length of a string
	Unit    SizeUnit           `json:"unit,omitempty"`   // unit of a size setting: "bytes" or "MiB"
	Values  []string           `json:"values,omitempty"` // the values of an enum
	Scope   Scope              `json:"scope"`
	Since   log.ClusterVersion `json:"since"` // lowest cluster version that supports the setting
	Doc     string             `json:"doc"`

	Common bool `json:"common,omitempty"` // a typical site uses it; otherwise it is advanced

	retired   bool
	parse     func(value string) (any, error)
	def       any
	longSince log.ClusterVersion              // first cluster version in which the higher length limit (maxLong) applies to this setting; 0 if it never applies
	zeroSince log.ClusterVersion              // first cluster version in which a duration below Min may be 0
	parseOld  func(value string) (any, error) // replaces parse below zeroSince

	separator    Separator // delimiter between list items; empty if the setting is not a list
	joiner       string    // like separator, for a setting declared with Items
	certificates bool
	admitsPeers  bool
	domains      bool
	guard        func(r fsm.Reader) error
	consistent   func(r fsm.Reader, value string) error
}

var registry = map[string]*Declaration{}

// All returns every setting that is not retired, sorted by name.
func All() []Declaration {
	out := make([]Declaration, 0, len(registry))
	// order: map iteration order does not matter, because the result is sorted below
	for _, d := range registry {
		if !d.retired {
			out = append(out, *d)
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

var (
	textDuration = phrase.New("settings.duration", "must be a duration from %s to %s; write a number with the unit ms, s, m (minutes), h, d, w, mo (months) or y, such as 90s or 30d")
	textSize     = phrase.New("settings.size", "must be a whole number from %s to %s (%s), or a size in that range with a unit, such as 500MB or 2GiB")
)

// ValidateSetting checks a setting's new value before it is submitted to the log. It returns fault.NotFound if the
// setting does not exist, and fault.NotAcceptable if the value is invalid or out of range.
func ValidateSetting(name, value string) error {
	d := registry[name]
	if d == nil {
		return unknownWithHint(name)
	}
	if d.retired {
		return d.errRetired()
	}
	if d.certificates {
		if _, err := plainCertificates(name, value); err != nil {
			return err
		}
	}
	err := d.check(name, value, log.NewestVersion)
	if err != nil && d.Type == "duration" { // give the administrator a clearer message; the text from d.check is replicated state and must be the same in all releases
		return fault.New(fault.NotAcceptable, "setting.set", name, textDuration.Text(d.Display(d.Min), d.Display(d.Max)))
	}
	if err != nil && d.Unit != "" {
		return fault.New(fault.NotAcceptable, "setting.set", name, textSize.Text(d.Min, d.Max, string(d.Unit)))
	}
	return fault.Reword(err)
}

// CheckVersion returns an error if the setting requires a newer cluster version than the given one. It returns nil for
// an undeclared setting.
func CheckVersion(name string, version log.ClusterVersion) error {
	if d := registry[name]; d != nil && d.Since > version {
		return fault.New(fault.NotAcceptable, "setting.set", name, fmt.Sprintf(
			"this setting needs cluster version %d, and the cluster has version %d: when all nodes run the new release, muster cluster version raises it", d.Since, version))
	}
	return nil
}

// Effective returns a setting's effective value on the given node as text, and its source: "node", "cluster" or
// "default". ok is false for an unknown name. Private keys are hidden.
func Effective(r fsm.Reader, name string, node uint32) (value, source string, ok bool) {
	d := registry[name]
	if d == nil {
		return "", "", false
	}
	if node != 0 && d.Scope == Node {
		if value, ok := SettingTable.Get(r, SettingKey(name, node)); ok {
			return value, "node", true
		}
	}
	if value, ok := SettingTable.Get(r, SettingKey(name, 0)); ok {
		return visible(name, value), "cluster", true
	}
	if value, ok := implied(r, name); ok {
		return value, "cluster", true
	}
	if value, ok := publicURL(r, name); ok {
		return value, "default", true
	}
	return d.Default, "default", true
}

// check validates a value. name is the subject of the error: a handler passes the stored one.
func (d *Declaration) check(name, value string, version log.ClusterVersion) error {
	most := maxValue
	if d.longSince != 0 && version >= d.longSince {
		most = maxLong
	}
	if len(value) > most || !utf8.ValidString(value) {
		return fault.New(fault.NotAcceptable, "setting.set", name, "the value is too long or not UTF-8")
	}
	parse := d.parse
	if version < d.zeroSince {
		parse = d.parseOld
	}
	if _, err := parse(value); err != nil {
		return fault.New(fault.NotAcceptable, "setting.set", name, err.Error())
	}
	return nil
}

// read returns the parsed value that the setting has on the given node. If this release cannot parse the stored value,
// read returns the default.
func (d *Declaration) read(r fsm.Reader, node uint32) any {
	text, _, _ := Effective(r, d.Name, node)
	v, err := d.parse(text)
	if err != nil {
		return d.def
	}
	return v
}

// declare adds a setting to the registry. An invalid or duplicate declaration is a programming error, so declare panics
// at startup.
func declare(d *Declaration) *Declaration {
	if registry[d.Name] != nil || d.Name == "" || len(d.Name) > maxName || strings.ContainsAny(d.Name, "\x00 ") || d.Doc == "" || CurrentName(d.Name) != d.Name {
		panic("config: bad or double declaration of " + d.Name)
	}
	def, err := d.parse(d.Default)
	if err != nil || d.Scope != Cluster && d.Scope != Node {
		panic(fmt.Sprintf("config: bad default or scope of %s: %v", d.Name, err))
	}
	d.Since = since(d.Name)
	d.Common = slices.Contains(common, d.Name)
	d.def = def
	registry[d.Name] = d
	return d
}

// IntSetting is a setting with an integer value.
type IntSetting struct{ d *Declaration }

// Int declares an integer setting with a value between min and max inclusive.
func Int(name string, def, min, max int64, scope Scope, doc string) *IntSetting {
	parse := func(s string) (any, error) {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < min || n > max {
			return nil, fmt.Errorf("must be a whole number from %d to %d", min, max)
		}
		return n, nil
	}
	return &IntSetting{declare(&Declaration{
		Name: name, Type: "int", Default: strconv.FormatInt(def, 10), Min: strconv.FormatInt(min, 10),
		Max: strconv.FormatInt(max, 10), Scope: scope, Doc: doc, parse: parse,
	})}
}

// Get returns the setting's effective value on the given node, or the cluster-wide value if node is 0.
func (s *IntSetting) Get(r fsm.Reader, node uint32) int64 { return s.d.read(r, node).(int64) }

// Name returns the setting's name.
func (s *IntSetting) Name() string { return s.d.Name }

// Since sets the lowest cluster version that supports the setting. The default comes from the lists in versions.go.
func (s *IntSetting) Since(v log.ClusterVersion) *IntSetting {
	s.d.Since = v
	return s
}

// BoolSetting is a boolean setting.
type BoolSetting struct{ d *Declaration }

// Bool declares a boolean setting: "true" or "false".
func Bool(name string, def bool, scope Scope, doc string) *BoolSetting {
	parse := func(s string) (any, error) {
		if s != "true" && s != "false" {
			return nil, fmt.Errorf("must be true or false")
		}
		return s == "true", nil
	}
	return &BoolSetting{declare(&Declaration{
		Name: name, Type: "bool", Default: strconv.FormatBool(def), Scope: scope, Doc: doc, parse: parse,
	})}
}

// Get returns the setting's effective value on the given node, or the cluster-wide value if node is 0.
func (s *BoolSetting) Get(r fsm.Reader, node uint32) bool { return s.d.read(r, node).(bool) }

// Name returns the setting's name.
func (s *BoolSetting) Name() string { return s.d.Name }

// Since sets the lowest cluster version that supports the setting. The default comes from the lists in versions.go.
func (s *BoolSetting) Since(v log.ClusterVersion) *BoolSetting {
	s.d.Since = v
	return s
}

// DurationSetting is a setting whose value is a duration, such as "90s" or "1h30m".
type DurationSetting struct{ d *Declaration }

// Duration declares a duration setting with a value between min and max inclusive.
func Duration(name string, def, min, max time.Duration, scope Scope, doc string) *DurationSetting {
	parse := func(s string) (any, error) {
		v, err := time.ParseDuration(s)
		if err != nil || v < min || v > max {
			return nil, fmt.Errorf("must be a duration such as 90s, from %v to %v", min, max)
		}
		return v, nil
	}
	return &DurationSetting{declare(&Declaration{
		Name: name, Type: "duration", Default: def.String(), Min: min.String(), Max: max.String(),
		Scope: scope, Doc: doc, parse: parse,
	})}
}

// DefaultsToZero makes 0 the default of a released setting whose bounds exclude it. It can be stored from a cluster
// version on. No log handler may read the setting.
func (s *DurationSetting) DefaultsToZero(since log.ClusterVersion) *DurationSetting {
	d := s.d
	d.Default, d.def = time.Duration(0).String(), time.Duration(0)
	d.zeroSince, d.parseOld = since, d.parse
	d.parse = func(text string) (any, error) {
		if v, err := time.ParseDuration(text); err == nil && v == 0 {
			return v, nil
		}
		return d.parseOld(text)
	}
	return s
}

// Get returns the setting's effective value on the given node, or the cluster-wide value if node is 0.
func (s *DurationSetting) Get(r fsm.Reader, node uint32) time.Duration {
	return s.d.read(r, node).(time.Duration)
}

// Name returns the setting's name.
func (s *DurationSetting) Name() string { return s.d.Name }

// Since sets the lowest cluster version that supports the setting. The default comes from the lists in versions.go.
func (s *DurationSetting) Since(v log.ClusterVersion) *DurationSetting {
	s.d.Since = v
	return s
}

// StringSetting is a setting with a string value.
type StringSetting struct{ d *Declaration }

// String declares a string setting. The optional check function validates each value. Every node runs that function, so
// it must be deterministic and have no side effects.
func String(name, def string, check func(string) error, scope Scope, doc string) *StringSetting {
	parse := func(s string) (any, error) {
		if check != nil {
			if err := check(s); err != nil {
				return nil, err
			}
		}
		return s, nil
	}
	return &StringSetting{declare(&Declaration{
		Name: name, Type: "string", Default: def, Max: strconv.Itoa(maxValue), Scope: scope, Doc: doc, parse: parse,
	})}
}

// Long allows values of up to 64 KiB (maxLong), for example for certificates. The higher limit applies from cluster
// version 4 on.
func (s *StringSetting) Long() *StringSetting {
	s.d.longSince, s.d.Max = 4, strconv.Itoa(maxLong)
	return s
}

// Enum declares a string setting that must be one of values.
func Enum(name, def string, values []string, scope Scope, doc string) *StringSetting {
	values = slices.Clone(values)
	parse := func(s string) (any, error) {
		if !slices.Contains(values, s) {
			return nil, fmt.Errorf("must be one of %s", strings.Join(values, ", "))
		}
		return s, nil
	}
	return &StringSetting{declare(&Declaration{
		Name: name, Type: "enum", Default: def, Values: values, Scope: scope, Doc: doc, parse: parse,
	})}
}

// Get returns the setting's effective value on the given node, or the cluster-wide value if node is 0.
func (s *StringSetting) Get(r fsm.Reader, node uint32) string { return s.d.read(r, node).(string) }

// Name returns the setting's name.
func (s *StringSetting) Name() string { return s.d.Name }

// Since sets the lowest cluster version that supports the setting. The default comes from the lists in versions.go.
func (s *StringSetting) Since(v log.ClusterVersion) *StringSetting {
	s.d.Since = v
	return s
}
