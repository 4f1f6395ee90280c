// Package integrations manages the cluster-wide state of connections to external systems (package outside): the
// outbound proxy settings, the replicated suspensions, and the status, alarms and metrics of every registered system.
//
// Callers: package node builds its outside.Hub with NewHub. Invariant: the proxy password is encrypted before it is
// written to the log, and appears in no output.
package integrations

import (
	"context"
	"time"

	"muster/feature/operations/integrations/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
)

const secretProxy = "outbound.proxy"

var (
	setProxy = config.String("outbound.proxy", "", outside.CheckProxyURL, config.Node,
		"HTTP proxy for requests to CUCM (AXL), calendar servers, S3 and webhooks: http://proxy.example.com:3128. Empty: connect directly.")
	setProxyUser = config.String("outbound.proxy_user", "", nil, config.Cluster,
		"User name for Basic authentication at outbound.proxy. Set its password with muster secret set proxy. Empty: no authentication.")
	setBypass = config.String("outbound.proxy_bypass", "", outside.CheckBypass, config.Node,
		"Destinations that are reached without outbound.proxy: domains (with their subdomains), IP addresses and CIDR ranges, such as corp.example.com,10.0.0.0/8. Empty: none.").List(config.Commas)
	setPause = config.Duration("outbound.credentials_pause", outside.DefaultPause, time.Minute, 24*time.Hour, config.Cluster,
		"Pause in login attempts after an external system, such as LDAP or CUCM, rejects a service account's password. Changing the credentials ends the pause. Keep it above the reset interval of your account lockout policy.")
)

// Feature reports on the outside systems.
type Feature struct {
	router *router.Router
	hub    *outside.Hub
	alarms *health.Alarms // nil without a node
}

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.hub = reg.Env().Outside
	f.router = reg.Router()
	f.alarms = router.Part[*health.Alarms](reg.Env())
	reg.OnCallNode(askStatus, f.answerStatus)
	reg.OnCallNode(askResume, f.answerResume)
	return nil
}

// NewHub returns a hub that follows the settings and stores its suspensions in the control log.
func NewHub(o outside.Options, r fsm.Reader, live *config.Live, vault router.Secrets, propose func(context.Context, ...*log.Entry) error) *outside.Hub {
	o.Store, o.TLS = store{r, propose}, live.TLS()
	o.Pause = func() time.Duration { return live.Duration(setPause) }
	o.Proxy = func() outside.Proxy {
		p := outside.Proxy{URL: live.String(setProxy), User: live.String(setProxyUser), Bypass: live.String(setBypass)}
		if p.URL != "" && p.User != "" {
			p.Password, _ = vault.Open(secretProxy) // without it, the proxy's 407 names the remedy
		}
		return p
	}
	return outside.NewHub(o)
}

type store struct {
	r       fsm.Reader
	propose func(context.Context, ...*log.Entry) error
}

// Load implements outside.Store.
func (s store) Load(system string) outside.Suspension { return state.Get(s.r, system) }

// Save implements outside.Store. It fails without a quorum.
func (s store) Save(ctx context.Context, system string, record outside.Suspension) error {
	return s.propose(ctx, state.SuspendEntry(system, record))
}
