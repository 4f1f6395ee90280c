// Package missed sends email about the chats, mentions and calls that a user has not read while present on no device.
//
// One node's job visits all users in turn, and derives each email from the user's conversation list. Only the times of the
// newest messages that were mailed or seen are stored, in the user's PEP data, so no queue can be lost.
//
// Invariants: an email is recorded before the next one is sent, so a failure repeats at most one; nothing from before
// the setting was turned on is mailed; users' text stays text; only the account's verified email address is used.
//
// Scenario tests are in cmd/internal/scenarios/missed_email_test.go.
package missed

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"muster/feature/messaging/inbox"
	"muster/feature/presence/choices"
	"muster/feature/presence/interruption"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
)

var (
	setEnabled = config.Bool("chat.email", false, config.Cluster,
		"Email users about chats, mentions and calls that stay unread for 15 minutes while they are present on no device. It uses notify.mail_server. The mail system learns who wrote to whom and in which room, and also the text if chat.notify_text is on.")
	setRate = config.Int("chat.email_rate", 30, 1, 6000, config.Cluster,
		"Maximum number of emails about missed messages per minute, for the whole cluster. Through an Exchange Online mailbox, at most 6 are sent, which keeps part of its daily limit for alarms.")
	setAddress = config.String("chat.address", "", checkAddress, config.Cluster,
		"URL at which users open the web chat, for the links in emails, such as https://chat.example.com. Empty: the host of web.address, or else a node. The default follows cluster.public_name.")
)

var (
	alarmLag = health.DeclareAlarm(health.Condition{Name: "missed-email-lag", Scope: health.Cluster, Severity: health.Warning,
		Title: "Emails about missed messages are late", Page: "integrations/missed-email", System: "missed-email", Action: "alarm.test channel=mail",
		Effect: "Emails about missed messages are more than an hour late. None is lost, and later messages are combined with them.",
		Remedy: "Test the mail server. If it works and allows more, raise `chat.email_rate`."})
	alarmRefused = health.DeclareAlarm(health.Condition{Name: "missed-email-refused", Scope: health.Cluster, Severity: health.Warning,
		Title: "Emails about missed messages are refused", Page: "integrations/missed-email", System: "missed-email",
		Effect: "The mail server has refused ten emails about missed messages in a row. Each is tried again after an hour.",
		Remedy: "Allow the nodes, or `notify.mail_user`, to send to all users."})

	reasonLag     = phrase.New("alarm.missed-email-lag.reason", "emails about missed messages are more than an hour late; check the mail server and chat.email_rate")
	reasonRefused = phrase.New("alarm.missed-email-refused.reason", "the mail server refuses the emails about missed messages: %s")
)

func checkAddress(text string) error {
	host, secure := strings.CutPrefix(text, "https://")
	host, path, _ := strings.Cut(host, "/")
	forbidden := func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`@?#<>"\`, r) }
	if text != "" && (!secure || host == "" || strings.ContainsFunc(host, forbidden) || path != "" && path != "chat" && path != "chat/") {
		return errors.New("must be https://, a host and an optional port, such as https://chat.example.com")
	}
	return nil
}

// setting returns a setting that a later subject or an edge declares.
func setting(r fsm.Reader, name string) string {
	value, _, _ := config.Effective(r, name, 0)
	return value
}

// MailServer submits email.
type MailServer interface {
	Config() outside.Config
	// Sender returns the sender address, or which setting is missing.
	Sender() (string, error)
	// Send returns an error of the class outside.Refused if only this recipient or message was refused.
	Send(ctx context.Context, to string, message []byte) error
}

// Feature sends the emails.
type Feature struct {
	r       *router.Router
	server  MailServer
	system  *outside.System
	inbox   *inbox.Feature
	rule    *interruption.Feature
	choices choices.Store
	clients Capabilities

	late           atomic.Bool
	refusal        atomic.Pointer[string] // the last one, once refusalsForAlarm have followed each other
	sent, refused  atomic.Uint64
	withoutAddress atomic.Int64 // as of the last round
}

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// New returns the feature.
func New(server MailServer, conversations *inbox.Feature, rule *interruption.Feature, store choices.Store, clients Capabilities) *Feature {
	return &Feature{server: server, inbox: conversations, rule: rule, choices: store, clients: clients}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	if f.r.Messages() == nil {
		return nil // no message log: nothing is unread
	}
	if replacement := router.Part[MailServer](reg.Env()); replacement != nil {
		f.server = replacement
	}

	f.system = reg.Env().Outside.System(outside.Spec{Name: "missed-email", Test: "muster test alarm mail", Eager: true, Config: func() outside.Config {
		if !f.r.Live().Bool(setEnabled) {
			return outside.Config{}
		}
		return f.server.Config()
	}})
	reg.Pipeline.Observe.Add(f.presenceSent)
	reg.OnUnbind(f.noteSeen)
	reg.OnCall(callUnread, f.answerUnread)
	reg.Schedule(f.job())
	return nil
}

// Alarms implements health.Reporter. The job's own alarm covers a mail server that is unreachable or not configured.
func (f *Feature) Alarms() (all []health.Alarm) {
	if f.late.Load() {
		all = append(all, alarmLag.Alarm(reasonLag.Text()))
	}
	if reply := f.refusal.Load(); reply != nil {
		all = append(all, alarmRefused.Alarm(reasonRefused.Text(*reply)))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_missed_emails_sent_total", "Emails about missed messages that the mail server accepted.", float64(f.sent.Load())),
		metric.Counter("muster_missed_emails_refused_total", "Emails about missed messages whose recipient or content the mail server refused.", float64(f.refused.Load())),
		metric.Gauge("muster_missed_email_users_without_address", "Active users who get no email about missed messages, because their account has no usable email address.", float64(f.withoutAddress.Load())),
	}
}

// enabledAt returns when the setting was turned on. If the history no longer says, it was before its oldest change.
func enabledAt(r fsm.Reader) (at time.Time) {
	isOn := func(value *string) bool { return value != nil && *value == "true" }
	for _, change := range config.History(r) {
		if at = change.Time; change.Name == "chat.email" && !isOn(change.Before) {
			break
		}
	}
	return at
}
