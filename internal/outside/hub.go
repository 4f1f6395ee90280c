package outside

import (
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/security/tlspolicy"
)

// DefaultPause is how long rejected credentials are not used. It exceeds the usual 30 minutes after
// which Active Directory resets its count of failed logins.
const DefaultPause = 35 * time.Minute

// Options connect a Hub to its node. Every field is optional.
type Options struct {
	Node  string               // this node's name
	Key   []byte               // for fingerprints of credentials; secret, and the same on all nodes
	Store Store                // nil: suspensions apply to this node only
	Pause func() time.Duration // nil: DefaultPause
	Proxy func() Proxy         // nil: none
	TLS   *tlspolicy.Policy    // nil: the default profile and no CRLs
	Now   func() time.Time     // nil: time.Now. Deadlines and Wait always use package time
}

// Hub holds the outside systems of one node. It is safe for concurrent use.
type Hub struct {
	o     Options
	proxy *System

	mu      sync.Mutex
	systems map[string]*System
}

// NewHub returns a hub whose only system is the proxy.
func NewHub(o Options) *Hub {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Pause == nil {
		o.Pause = func() time.Duration { return DefaultPause }
	}
	if o.Proxy == nil {
		o.Proxy = func() Proxy { return Proxy{} }
	}
	if len(o.Key) == 0 {
		o.Key = make([]byte, 32) // FIPS mode forbids an empty HMAC key
	}
	h := &Hub{o: o, systems: map[string]*System{}}
	h.proxy = h.System(Spec{Name: ProxyName, Config: h.proxyConfig, PerNode: true})
	return h
}

// TLS returns the node's TLS policy.
func (h *Hub) TLS() *tlspolicy.Policy {
	if h == nil {
		return nil
	}
	return h.o.TLS
}

// System registers a system. Registering a name again replaces the Spec and keeps the state.
func (h *Hub) System(spec Spec) *System {
	if h == nil {
		h = NewHub(Options{})
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.systems[spec.Name]
	if s == nil {
		s = &System{hub: h, name: spec.Name}
		h.systems[spec.Name] = s
	}
	s.spec.Store(&spec)
	return s
}

// Lookup returns a registered system; nil if there is none.
func (h *Hub) Lookup(name string) *System {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.systems[name]
}

// Statuses returns the status of every configured system, by name.
func (h *Hub) Statuses() (all []Status) {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	systems := maps.Clone(h.systems)
	h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(systems)) {
		if status := systems[name].Status(); len(status.Servers) > 0 {
			all = append(all, status)
		}
	}
	return all
}
