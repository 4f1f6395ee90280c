package config

import (
	"maps"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/internal/security/tlspolicy"
)

// Live caches one node's settings in memory, so that hot paths can read them without I/O or locks. To keep the cache
// current, call Update from an fsm.Machine.OnApply callback. Call Reload after a snapshot has replaced the state.
type Live struct {
	r      fsm.Reader
	node   uint32
	tls    *tlspolicy.Policy
	values atomic.Pointer[map[string]any] // setting name → parsed value; settings that are absent use their default
}

// NewLive returns an in-memory cache of the given node's settings. The reader must stay usable, because Reload reads
// from it again.
func NewLive(r fsm.Reader, node uint32) *Live {
	l := &Live{r: r, node: node}
	l.tls = tlspolicy.New(l.tlsProfile, l.OrTrustStore)
	l.Reload()
	return l
}

// Reload reads all settings again.
func (l *Live) Reload() {
	values := map[string]any{}
	for key := range SettingTable.Keys(l.r) {
		if d := registry[CurrentName(key.Name)]; d != nil {
			values[d.Name] = d.read(l.r, l.node)
		}
	}
	for _, i := range implications {
		if d := registry[i.name]; d != nil {
			values[d.Name] = d.read(l.r, l.node)
		}
	}
	for _, u := range publicURLs {
		if d := registry[u.name]; d != nil {
			values[d.Name] = d.read(l.r, l.node)
		}
	}
	l.values.Store(&values)
}

// Update reloads the settings if any of the changes affects SettingTable, and reports whether it did. It must not be
// called concurrently.
func (l *Live) Update(changes []fsm.Change) bool {
	for _, c := range changes {
		if c.Table == SettingTable {
			l.Reload()
			return true
		}
	}
	return false
}

// With returns a copy of the cached settings with some values replaced, without storing anything. The map holds the
// replacements by setting name. Invalid values are ignored. If the map is empty, With returns the receiver.
func (l *Live) With(unsaved map[string]string) *Live {
	if len(unsaved) == 0 {
		return l
	}
	values := maps.Clone(*l.values.Load())
	// order: map iteration order does not matter, because each iteration writes a different key
	for name, text := range unsaved {
		if d := registry[name]; d != nil {
			if v, err := d.parse(text); err == nil {
				values[name] = v
			}
		}
	}
	out := &Live{r: l.r, node: l.node, tls: l.tls}
	out.values.Store(&values)
	return out
}

func (l *Live) value(d *Declaration) any {
	if v, ok := (*l.values.Load())[d.Name]; ok {
		return v
	}
	return d.def
}

// Int returns the current value of an integer setting.
func (l *Live) Int(s *IntSetting) int64 { return l.value(s.d).(int64) }

// Bool returns the current value of a boolean setting.
func (l *Live) Bool(s *BoolSetting) bool { return l.value(s.d).(bool) }

// Duration returns the current value of a duration setting.
func (l *Live) Duration(s *DurationSetting) time.Duration { return l.value(s.d).(time.Duration) }

// String returns the current value of a string setting. An empty CA setting yields the trust store, unless it was
// declared with AdmitsPeers.
func (l *Live) String(s *StringSetting) string {
	value := l.value(s.d).(string)
	if s.d.certificates && !s.d.admitsPeers {
		return l.OrTrustStore(value)
	}
	return value
}
