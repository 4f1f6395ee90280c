package sip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/internal/sip/pidf"
	"muster/monitor/health"
)

var (
	setGatewayRate = config.Int("sip.gateway_rate", 50, 1, 5000, config.Cluster,
		"Maximum SUBSCRIBE requests per second that each node sends to presence gateways.")
)

// Lines is the feature that knows which lines users have at the call manager.
type Lines interface {
	LineOf(u jid.JID) string // "" if none is known
	OwnerOf(number string) (jid.JID, bool)
	OnLines(fn func())
}

// gatewaySource names what call managers answer among the inputs of a user's presence.
const gatewaySource = "gateway"

// Times of subscriptions at call managers.
const (
	askFor      = 2 * time.Hour // as long as call managers grant
	askTime     = 5 * time.Second
	pingEvery   = 15 * time.Second
	lookEvery   = time.Minute      // for users who came, went or moved
	refusedTime = time.Hour        // until a line is asked for again that the call manager does not show
	troubleTime = 10 * time.Minute // after an error that may pass
	staleTime   = 5 * time.Minute  // for which an answer still counts when its call manager is out of reach
	renewEvery  = 5 * time.Minute  // all lines at most, because connections end
	failingTime = 30 * time.Second // of 503 responses before the alarm, so that throttling raises none
	maxAsking   = 64               // at once
)

// gateways are the call managers that are asked, and the lines that this node asks for.
type gateways struct {
	mu      sync.Mutex
	lines   map[jid.JID]*line
	byID    map[string]*line // by the Call-ID, which only whom we asked knows
	hosts   map[string]*gatewayHost
	turns   chan stack.Flow // hands a gateway to a line that is due, at sip.gateway_rate
	look    chan struct{}   // something has changed
	named   stack.ResolvedGateways
	suspect bool // a SUBSCRIBE got no response, so the gateways are pinged at once
}

// gatewayHost is what is known of a call manager.
type gatewayHost struct {
	down    bool      // it does not answer
	unsent  error     // why the last ping could not be sent; nil if it could
	since   time.Time // when that began
	pause   time.Time // until when it wants to be left alone
	avoided time.Time // until when other gateways are preferred, after a 503 without Retry-After
	refused string    // why it refused the last subscription; "" if it did not
	failing time.Time // since when it has answered every SUBSCRIBE with 503; zero otherwise
	renewed time.Time // when all lines were due because its connection had ended
}

func newGateways() *gateways {
	return &gateways{lines: map[jid.JID]*line{}, byID: map[string]*line{}, hosts: map[string]*gatewayHost{}, turns: make(chan stack.Flow), look: make(chan struct{}, 1)}
}

func (g *gateways) takeSuspicion() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	suspect := g.suspect
	g.suspect = false
	return suspect
}

// changed has the lines looked at again.
func (g *gateways) changed() {
	select {
	case g.look <- struct{}{}:
	default: // it is due already
	}
}

// askGateways keeps the subscriptions of this node until the edge stops.
func (s *service) askGateways(run *run) {
	g := s.gateways
	looked, pinged := time.Time{}, time.Time{}
	carry := 0.0 // of a subscription, when fewer than one is due in a step
	const step, idle = 50 * time.Millisecond, 5 * time.Second
	pace := step // without call managers there is little to do
	tick := time.NewTicker(pace)
	defer tick.Stop()
	for {
		due := false
		select {
		case <-run.ctx.Done():
			s.dropLines(run)
			return
		case <-g.look:
			due = true
		case <-tick.C:
		}
		s.guard(func() {
			now := time.Now()
			all := s.callManagers(run, now)
			if due || now.Sub(looked) > lookEvery {
				looked = now
				s.lookAtLines(run, all)
			}
			if g.takeSuspicion() || now.Sub(pinged) > pingEvery {
				pinged = now
				for _, at := range all {
					run.wg.Go(func() { s.guard(func() { s.ping(run, at) }) })
				}
			}
			if next := map[bool]time.Duration{true: step, false: idle}[len(all) > 0]; next != pace {
				pace = next
				tick.Reset(pace)
			}
			for carry = min(carry+float64(s.Live.Int(setGatewayRate))*step.Seconds(), maxAsking); carry >= 1 && g.grantTurn(all, now); carry-- {
			}
		})
	}
}

// lookAtLines follows who lives here, and has which line.
func (s *service) lookAtLines(run *run, all []stack.Flow) {
	if isolated, _ := s.Router.Isolated(); isolated {
		return
	}
	wanted := map[jid.JID]string{}
	if len(all) > 0 {
		for name := range user.Table.Keys(s.State) {
			u, err := jid.Parse(name)
			if err != nil {
				continue
			}
			if home, ok := s.Router.HomeOf(u); ok && home.Node == s.ID {
				if account, ok := user.Get(s.State, u.String()); ok && account.Presence && !account.Duty {
					wanted[u] = s.lines.LineOf(u)
				}
			}
		}
	}
	g := s.gateways
	g.mu.Lock()
	var over []*line
	for u, l := range g.lines {
		if number, ok := wanted[u]; !ok || number != l.number {
			over = append(over, l)
			g.remove(l)
		}
	}
	for u, number := range wanted {
		if g.lines[u] == nil {
			g.lines[u] = s.newLine(run, u, number)
		}
	}
	for at, h := range g.hosts {
		if !slices.ContainsFunc(all, func(f stack.Flow) bool { return f.Source == at }) {
			g.lost(h, at, time.Now()) // it is no longer pinged, so its failure would go unnoticed
			delete(g.hosts, at)
		}
	}
	g.mu.Unlock()
	for _, l := range over {
		l.unsubscribe(l.Close())
		if home, ok := s.Router.HomeOf(l.user); ok && home.Node == s.ID { // else the next home's answers replace these
			s.report(l.user, nil, 0)
		}
	}
}

func (g *gateways) remove(l *line) {
	l.ended = true
	delete(g.lines, l.user)
	delete(g.byID, l.callID)
}

// dropLines ends the subscriptions of a node that stops. Those who go on with them begin their own.
func (s *service) dropLines(*run) {
	g := s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.lines {
		g.remove(l)
	}
}

// grantTurn lets one line send its SUBSCRIBE, and reports whether one was waiting and a gateway is available.
func (g *gateways) grantTurn(all []stack.Flow, now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	at, ok := g.choose(all, now)
	if !ok {
		return false
	}
	select {
	case g.turns <- at:
		return true
	default:
		return false
	}
}

// choose returns the first available gateway, preferring those without a recent 503. The caller holds mu.
func (g *gateways) choose(all []stack.Flow, now time.Time) (at stack.Flow, ok bool) {
	for _, f := range all {
		switch h := g.host(f.Source); {
		case h.down || now.Before(h.pause):
		case now.After(h.avoided):
			return f, true
		case !ok:
			at, ok = f, true
		}
	}
	return at, ok
}

func (g *gateways) host(at string) *gatewayHost {
	h := g.hosts[at]
	if h == nil {
		h = &gatewayHost{}
		g.hosts[at] = h
	}
	return h
}

// inUse reports whether any line subscribes at a gateway. The caller holds mu.
func (g *gateways) inUse(at string) bool {
	for _, l := range g.lines {
		if l.at == at {
			return true
		}
	}
	return false
}

// lost notes that a call manager does not answer. Its subscriptions begin anew, at the next one or when it is back.
func (g *gateways) lost(h *gatewayHost, at string, now time.Time) {
	if h.down {
		return
	}
	h.down, h.since = true, now
	for _, l := range g.lines {
		if l.at == at {
			l.at = ""
			l.RefreshBy(now)
		}
	}
}

// disconnected follows the end of a connection. A call manager that was started anew has forgotten who subscribed, and is asked
// for all lines again; one that only closes its connections often is not asked each time.
func (s *service) disconnected(run *run, transport string, at netip.AddrPort) {
	g, now := s.gateways, time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	for source, h := range g.hosts {
		if !run.client.LeadsTo(transport, source, at) {
			continue
		}
		due := h.renewed.Add(renewEvery)
		if !now.Before(due) {
			due, h.renewed = now, now
		}
		for _, l := range g.lines {
			if l.at == source {
				l.RefreshBy(due)
			}
		}
	}
}

// ping finds out whether a call manager answers.
func (s *service) ping(run *run, at stack.Flow) {
	host, _ := stack.SplitTarget(at.Source)
	d := dialog.Start("<sip:presence@"+s.domain()+">", "<sip:"+wire.Bracketed(host)+">")
	res, unsent := s.try(s.aim(run, d.Next(sip.OPTIONS, nil), at), askTime)
	if run.ctx.Err() != nil {
		return
	}
	g, now := s.gateways, time.Now()
	g.mu.Lock()
	h := g.host(at.Source)
	h.unsent = unsent
	var stale []jid.JID // what was said of them may not be so any more
	if res != nil {
		h.down = false
		if !h.failing.IsZero() && res.StatusCode != sip.StatusServiceUnavailable && !g.inUse(at.Source) { // no SUBSCRIBE would show its recovery
			h.failing = time.Time{}
		}
	} else if !h.down {
		for _, l := range g.lines {
			if l.at == at.Source {
				stale = append(stale, l.user)
			}
		}
		g.lost(h, at.Source, now)
	}
	g.mu.Unlock()
	for _, u := range stale {
		s.report(u, nil, staleTime)
	}
}

// report hands on what a call manager says. Without a document, what it said last holds for that time.
func (s *service) report(u jid.JID, d *pidf.Document, expires time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	if err := s.presence.Report(ctx, u, gatewaySource, d, expires); err != nil {
		s.Logger.Debug("sip_report_lost", "user", u, "error", err)
	}
}

// Alarms implements health.Reporter.
func (s *service) Alarms() (all []health.Alarm) {
	all = append(s.control.Alarms(), s.phone.Alarms()...)
	if s.Live.Bool(stack.SetGatewayTLS) && s.Live.String(stack.SetGateways) != "" && s.Addresses[keyTLS] == "" && s.Addresses[keyMutual] == "" {
		all = append(all, alarmGatewayTLS.Alarm(textSipGatewayTls.Text()))
	}
	return append(all, s.gateways.alarms()...)
}

func (g *gateways) alarms() (all []health.Alarm) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for at, h := range g.hosts {
		switch {
		case h.down && h.unsent != nil:
			all = append(all, alarmGateway.Of(at).AlarmSince(h.since, textSipGatewayUnreachable.Text(at, h.unsent.Error())))
		case h.down:
			all = append(all, alarmGateway.Of(at).AlarmSince(h.since, textSipGatewaySilent.Text(at)))
		case !h.failing.IsZero() && time.Since(h.failing) >= failingTime:
			all = append(all, alarmGateway.Of(at).AlarmSince(h.failing, textSipGatewayUnavailable.Text(at)))
		case h.refused != "":
			all = append(all, alarmGateway.Of(at).Alarm(textSipGatewayRejected.Text(at, h.refused)))
		}
	}
	return all
}

// gatewayMetrics counts the subscriptions of this node at call managers.
func (s *service) gatewayMetrics() []metric.Sample {
	g := s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	held, unknown := 0, 0
	for _, l := range g.lines {
		if l.Established() {
			held++
		}
		if l.unknown {
			unknown++
		}
	}
	return []metric.Sample{
		{Name: "muster_sip_gateway_subscriptions", Help: "Line state subscriptions from this node to presence gateways.", Value: float64(held)},
		{Name: "muster_sip_gateway_unknown", Help: "Users of this node for whom the presence gateway has no line.", Value: float64(unknown)},
	}
}

// callManagers returns whom to ask. Names are looked up beside that; what was known of them holds meanwhile.
func (s *service) callManagers(run *run, now time.Time) []stack.Flow {
	text, secure, g := s.Live.String(stack.SetGateways), s.Live.Bool(stack.SetGatewayTLS), s.gateways
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.named.Text != text || g.named.Secure != secure {
		g.named = stack.ResolvedGateways{Text: text, Secure: secure}
	}
	if g.named.Looking || now.Before(g.named.Until) {
		return g.named.All
	}
	entries := stack.GatewaysOf(text, secure)
	if g.named.All == nil && !slices.ContainsFunc(entries, func(e stack.Gateway) bool { return e.Service }) {
		for _, e := range entries { // usable before DNS answers
			g.named.All = append(g.named.All, e.Flow)
		}
	}
	g.named.Looking = true
	run.wg.Go(func() {
		s.guard(func() {
			all, answered := stack.ResolveGateways(run.ctx, entries, net.DefaultResolver)
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.named.Text != text || g.named.Secure != secure {
				return
			}
			if !answered && len(g.named.All) > 0 {
				all = g.named.All
			}
			if !slices.EqualFunc(all, g.named.All, func(a, b stack.Flow) bool { return a.Transport == b.Transport && a.Source == b.Source }) {
				g.changed()
			}
			g.named = stack.ResolvedGateways{Text: text, Secure: secure, All: all, Until: time.Now().Add(stack.DNSCacheTime)}
		})
	})
	return g.named.All
}
