// Package notify sends alarm notifications by webhook, email, syslog and SNMP trap.
//
// The control log's leader follows all nodes' alarms and writes raise and clear events to the log. The events are sent
// in log order to each channel that has a destination. Undelivered events stay queued.
//
// Invariants: an alarm is sent once even if many nodes report it, though a leader failure may repeat it with the same
// ID; only destinations configured by an administrator are contacted; secrets are encrypted in the log and never shown.
package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/feature/operations/notify/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/format/email"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
	"muster/monitor"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
	"muster/router/secret"
)

// Host is the node that the feature runs on.
type Host interface {
	Name() string
	HAFacts() monitor.HAFacts
	// Quorum returns which voters of the control log this node reaches.
	Quorum() monitor.Quorum
}

// Feature tells of alarms.
type Feature struct {
	r      *router.Router
	host   Host
	alarms *health.Alarms
	vault  router.Secrets
	hub    *outside.Hub
	certs  *certs.Set // nil: no client certificate
	began  time.Time
	leads  atomic.Bool
	lines  []*line
	watch  watch
	tokens email.Tokens
	alone  *Message // what was sent without a leader
	loss   quorumLoss
}

var (
	_ router.Stateful    = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature {
	f := &Feature{began: time.Now()}
	for _, name := range channels {
		f.lines = append(f.lines, &line{channel: name})
	}
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub = reg.Env().Secrets, reg.Env().Outside
	f.host = router.Part[Host](reg.Env())
	f.alarms = router.Part[*health.Alarms](reg.Env())
	f.certs = router.Part[*certs.Set](reg.Env())
	f.r = reg.Router()
	f.loss = openQuorumLoss(reg.Env().FS, reg.Env().DataDir)
	for _, l := range f.lines {
		l.system = f.hub.System(outside.Spec{Name: "alarm-" + l.channel, Test: "muster test alarm " + l.channel, OwnAlarm: true,
			Backoff: pause.Backoff{First: 5 * time.Second, Max: 10 * time.Minute}, Config: func() outside.Config { return f.config(l.channel) }})
	}
	if f.host != nil {
		reg.Schedule(router.Job{Name: "notify", Where: jobs.ControlLeader, Every: lookStep, MaxRetry: lookStep, Begin: f.lead, Step: f.look, Event: "alarms_not_noted"})
		reg.Schedule(router.Job{Name: "notify-send", Where: jobs.EveryNode, Keys: f.senders})
	}
	return nil
}

func (f *Feature) config(channel string) outside.Config {
	if f.host == nil {
		return outside.Config{}
	}
	s, what, _, _ := f.destination(context.Background(), channel) // tell logs the error
	if s == nil {
		return outside.Config{}
	}
	return outside.Config{Servers: []string{hostOf(addressOf(f.r.Live(), channel))}, Credentials: what, Timeout: sendTime, MaxAge: staleAfter}
}

// staleAfter is how long deliveries may fail before the status says that there is no recent success.
const staleAfter = 5 * time.Minute

// hostOf returns the host and port of a destination. The rest of a webhook's URL may be secret.
func hostOf(address string) string {
	if _, rest, ok := strings.Cut(address, "://"); ok {
		address = rest
	}
	host, _, _ := strings.Cut(address, "/")
	return host
}

// Tick is how often the feature looks whether there is something to do.
const Tick = 2 * pause.Grid

// senders returns the keys of the job notify-send: one for each channel, and one that detects the loss of quorum.
// Each channel's outside system has the backoff, so the steps keep their pace after a failure.
func (f *Feature) senders() map[string]router.Job {
	keys := map[string]router.Job{}
	add := func(name string, enabled func() bool, step func(context.Context) error) {
		keys[name] = router.Job{Name: name, Every: Tick, MaxRetry: Tick, Enabled: enabled, Delayed: true, OwnAlarm: true,
			Pause: func(time.Duration) time.Duration { return pause.NextTick(Tick) },
			Step:  func(ctx context.Context) (bool, error) { return false, step(ctx) }}
	}
	for _, l := range f.lines {
		enabled := func() bool { return addressOf(f.r.Live(), l.channel) != "" }
		add(l.channel, enabled, func(ctx context.Context) error { return f.tell(ctx, l) })
	}
	add("quorum", nil, func(ctx context.Context) error {
		f.lookAlone(time.Now())
		return f.recordQuorumLoss(ctx)
	})
	return keys
}

// names returns the cluster's name and id.
func (f *Feature) names() (name, id string) {
	info, _ := cluster.Get(f.r.State())
	return info.Name, info.ID
}

// secretName is where a sealed secret stands among the cluster's secrets.
func secretName(of string) string { return "notify." + of }

// privacySecret is the second one of SNMPv3.
const privacySecret = "snmp-privacy"

// addressOf returns a channel's URL or server; "" if the channel is off.
func addressOf(live *config.Live, channel string) (set string) {
	switch channel {
	case webhook:
		set = live.String(setWebhook)
	case mail:
		if set = live.String(setMailServer); live.String(setMailTo) == "" {
			set = ""
		}
	case syslog:
		set = live.String(setSyslog)
	case snmp:
		set = live.String(setSNMP)
	}
	return set
}

// destination returns a sender to what the settings say now, and what makes it differ from another; nil if there is none.
func (f *Feature) destination(ctx context.Context, channel string) (s sender, what string, secrets []string, err error) {
	live := f.r.Live().With(draft.Settings(ctx))
	authorities := live.String(setAuthorities)
	set := addressOf(live, channel)
	if set == "" {
		return nil, "", nil, nil
	}
	secret, err := draft.Secret(ctx, secretName(channel), f.vault.Open)
	if err != nil {
		return nil, "", nil, err
	}
	secrets = []string{secret}
	switch channel {
	case webhook:
		s = newWebhook(f.hub, set, secret, authorities)
	case mail:
		m := f.mailer(live, secret)
		s, set = m, fmt.Sprint(m.mailAccount, m.from, m.to)
	case syslog:
		to, _ := parseServer(set, syslogPorts)
		s = newSyslog(to, f.host.Name(), authorities, f.certs)
	case snmp:
		second, err := draft.Secret(ctx, secretName(privacySecret), f.vault.Open)
		if err != nil {
			return nil, "", nil, err
		}
		t := trapper{version: live.String(setSNMPVersion), secret: secret, user: live.String(setSNMPUser), auth: live.String(setSNMPAuth), privacy: live.String(setSNMPPrivacy),
			privacySecret: second, engine: engineOf(restore.OriginID(f.r.State())), began: f.began}
		t.server, _ = parseServer("udp://"+set, snmpPorts)
		s, set, secrets = t, fmt.Sprint(t), append(secrets, second)
	}
	return s, set + authorities + secret, secrets, nil
}

// Alarms implements health.Reporter: a channel that fails is told of by the others.
func (f *Feature) Alarms() (all []health.Alarm) {
	for _, l := range f.lines {
		if since, err := l.failing(); err != nil {
			all = append(all, alarmFailed.Of(l.channel).AlarmSince(since, textNotifyFailed.Text(l.channel, fault.Public(err), l.channel)))
		} else if err := l.refusal(); err != nil {
			all = append(all, alarmFailed.Of(l.channel).Alarm(textNotifyRefused.Text(l.channel, fault.Public(err))))
		}
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	for _, l := range f.lines {
		label := metric.Label{Name: "channel", Value: l.channel}
		all = append(all, metric.Counter("muster_notifications_sent_total", "Alarm notifications sent by this node.", float64(l.sent.Load()), label),
			metric.Counter("muster_notifications_failed_total", "Failed alarm notification attempts on this node.", float64(l.failed.Load()), label))
	}
	return all
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](channelSecrets, f.secretOwner),
		operation.New("alarm.test", operation.Administrator, "Send a test alarm from this node to the configured destinations and show each step's result.", f.test, operation.Changes),
		operation.New("alarm.history", operation.Reader, "Show the alarm history of the cluster.", f.history),
	)
}

// Which names a channel.
type Which struct {
	Channel string `json:"channel" label:"Alarm destination" arg:"" optional:"" enum:"webhook,mail,syslog,snmp" help:"Test only this destination."`
}

// Tested is what came of it.
type Tested struct {
	operation.Sentence
	operation.Verdict
	Steps []Step `json:"steps"`
}

func (f *Feature) test(ctx context.Context, in *Which) (*Tested, error) {
	if f.host == nil {
		return nil, fault.New(fault.Unavailable, "alarm.test", "", "alarm notifications are not available on this node")
	}
	f.tokens.Discard()
	cluster, id := f.names()
	now := time.Now()
	m := Message{ID: fmt.Sprintf("%s-test-%d", id, now.UnixNano()), State: tried, Name: "test", Severity: string(health.Warning), Since: now, At: now, Cluster: cluster,
		Nodes: []string{f.host.Name()}, Reason: textTest.Text()}
	m.Incident = m.ID
	out := &Tested{Steps: []Step{}}
	set, failed := 0, 0
	for _, l := range f.lines {
		name := l.channel
		if in.Channel != "" && in.Channel != name {
			continue
		}
		target := f.target(name)
		s, _, secrets, err := f.destination(ctx, name)
		if err == nil && s == nil {
			continue
		}
		set++
		t := &trail{channel: name, secrets: secrets, policy: f.hub.TLS()}
		if err != nil {
			err = t.did("read the secret", err)
		} else {
			limited, cancel := context.WithTimeout(outside.AsTest(ctx), sendTime)
			err = l.system.Try(limited, hostOf(addressOf(f.r.Live(), name)), func(ctx context.Context, _ string) error { return s.send(ctx, t, []Message{m.complete()}) })
			cancel()
		}
		if err != nil {
			failed++
		}
		f.recordTest(operation.Aside(ctx), name, target, err == nil)
		out.Steps = append(out.Steps, t.steps...)
	}
	switch {
	case set == 0 && in.Channel != "":
		return nil, fault.New(fault.NotFound, "alarm.test", in.Channel, "no destination is configured for "+in.Channel+": see muster settings list notify")
	case set == 0:
		return nil, fault.New(fault.NotFound, "alarm.test", "", "no alarm destination is configured: set notify.webhook, notify.mail_server and notify.mail_to, notify.syslog or notify.snmp")
	case failed > 0:
		out.Failed = true
		out.Text = fmt.Sprintf("%d of %d destinations were not reached from %s.", failed, set, f.host.Name())
	default:
		out.Text = textNotifyTestSent.Text(f.host.Name())
	}
	return out, nil
}

// Done says what was done.
type Done struct {
	operation.Sentence
}

var channelSecrets = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{
		{Key: "webhook", Name: secretName(webhook), Of: webhook, About: "token of the alarm webhook"},
		{Key: "mail", Name: secretName(mail), Of: mail, About: "SMTP password for alarm emails"},
		{Key: "snmp", Name: secretName(snmp), Of: snmp, About: "SNMPv2c community or SNMPv3 authentication password"},
		{Key: "snmp_privacy", Name: secretName(privacySecret), Of: privacySecret, About: "SNMPv3 privacy password"},
	},
	OfLabel: "Alarm destination",
	Field:   "secret", FieldLabel: "Password, token or community", FieldHelp: "Password, token or community.",
	Set: secret.Action{Operation: "alarm.secret", Help: "Set the password, token or community of an alarm destination.",
		OfHelp: "Secret to set: the webhook token, SMTP password, SNMP community or authentication password, or SNMP privacy password.",
		Done:   textNotifySecretSet.Text()},
	Delete: secret.Action{Operation: "alarm.forget", Help: "Delete the stored secret of an alarm destination.",
		OfHelp: "Secret to delete.",
		Done:   textNotifySecretDeleted.Text()},
})

func (f *Feature) secretOwner(of string) secret.Owner {
	owner := secret.Owner{Router: f.r, Check: func(value string) error { return f.checkSecret(of, value) }}
	if i := slices.Index(channels, of); i >= 0 {
		owner.System = f.lines[i].system
	}
	return owner
}

func (f *Feature) checkSecret(of, value string) error {
	if f.host == nil {
		return fault.New(fault.Unavailable, "alarm.secret", "", "this node cannot store secrets, because alarm notifications are not available on it")
	}
	if (of == snmp || of == privacySecret) && len(value) < minSNMPPassword && f.r.Live().String(setSNMPVersion) == "3" {
		return fault.New(fault.NotAcceptable, "alarm.secret", of, fmt.Sprintf("an SNMPv3 password must have at least %d characters", minSNMPPassword))
	}
	return nil
}

// Past says how much of the past.
type Past struct {
	Limit int `json:"limit" label:"Maximum number of results" help:"Maximum number of recent events (default: 100)."`
}

// Happened is an event.
type Happened struct {
	Time     time.Time `json:"time"`
	Event    string    `json:"event"`
	Alarm    string    `json:"alarm"`
	Severity string    `json:"severity"`
	Nodes    []string  `json:"nodes"`
	Reason   string    `json:"reason"`
	Number   int       `json:"number"`
	Since    time.Time `json:"since"` // when the alarm began
}

// History is what happened, the latest first.
type History struct {
	Events []Happened `json:"events"`
	operation.Overflow
}

func (f *Feature) history(_ context.Context, in *Past) (*History, error) {
	most := in.Limit
	if most <= 0 {
		most = 100
	}
	out := &History{Events: []Happened{}}
	all := state.Events(f.r.State(), 0, state.MaxEvents)
	for _, e := range slices.Backward(all) {
		if out.More = len(out.Events) == most; out.More {
			break
		}
		what := cleared
		if e.Raised {
			what = raised
		}
		out.Events = append(out.Events, Happened{e.At, what, e.Alarm.Name, e.Alarm.Severity, e.Alarm.Nodes, e.Alarm.Reason, int(e.Number), e.Alarm.Since})
	}
	return out, nil
}
