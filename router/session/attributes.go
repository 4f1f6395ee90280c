package session

import (
	"maps"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/router/frame"
)

// Limits of one session's attributes.
const (
	MaxAttrs     = 4200 // enough for one attribute per recipient of the client's directed presence, plus some spare
	MaxAttrBytes = 1 << 20
)

// Names of the session attributes that this package reads.
const (
	ServiceAttr     = "place/"    // key prefix for a joined service actor (MUC room): "place/lobby@conference.example.com"
	JoinAttr        = "entering/" // key prefix that marks a pending request to join a MUC room or other service actor
	BacklogAttr     = "backlog"   // set while offline messages remain; each client acknowledgement then fetches more
	FinalStanzaAttr = "last-word" // holds a stanza to send before the stream error if the account is deleted
)

// Attrs is a bounded set of session attributes. The zero value is empty.
type Attrs struct {
	m     map[string]string
	bytes int
}

// NewAttrs copies attributes that are already known to be within the limits.
func NewAttrs(all map[string]string) (m Attrs) {
	for k, v := range all {
		_ = m.Set(k, v)
	}
	return m
}

// Get returns an attribute; "" if it is not set.
func (m *Attrs) Get(key string) string { return m.m[key] }

// Map returns a copy of all attributes.
func (m *Attrs) Map() map[string]string { return maps.Clone(m.m) }

// Keys returns the keys that begin with prefix, sorted.
func (m *Attrs) Keys(prefix string) []string {
	var keys []string
	for k := range m.m {
		if strings.HasPrefix(k, prefix) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

// Set sets an attribute, or deletes it if value is "". It returns TooLarge beyond MaxAttrs or MaxAttrBytes.
func (m *Attrs) Set(key, value string) error {
	old, had := m.m[key]
	if value == "" {
		if had {
			delete(m.m, key)
			m.bytes -= len(key) + len(old)
		}
		return nil
	}
	size := m.bytes + len(value) - len(old)
	if !had {
		size += len(key)
	}
	if size > MaxAttrBytes || !had && len(m.m) >= MaxAttrs {
		return fault.New(fault.TooLarge, "session.mark", key, "the request was refused, because this client session has reached its limit of server-side state, such as joined rooms; leave some rooms, or log in again")
	}
	if m.m == nil {
		m.m = map[string]string{}
	}
	m.m[key], m.bytes = value, size
	return nil
}

// Attr returns an attribute of the session; "" if it is not set.
func (s *Session) Attr(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attrs.Get(key)
}

// setAttr applies a frame.OpAttr.
func (s *Session) setAttr(it *frame.Item) {
	key, value := it.Key, it.Value
	if name, ok := strings.CutPrefix(key, ServiceAttr); ok && value == "" {
		s.deleteCursor(name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.attrs.Set(key, value) // the home node has already enforced the size limits
	s.t.byService.update(s, key, value)
	if name, ok := strings.CutPrefix(key, ServiceAttr); ok && value == "" {
		delete(s.positions, name)
		delete(s.positions, PresenceKey(name))
	}
	if it.N != frame.KeepRecord {
		s.recordChange(0)
	}
}
