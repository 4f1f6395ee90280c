package notify

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"muster/feature/operations/notify/state"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// The channels by which alarms are told.
const (
	webhook = "webhook"
	mail    = "mail"
	syslog  = "syslog"
	snmp    = "snmp"
)

var channels = []string{webhook, mail, syslog, snmp}

// sendTime is how long one attempt may take as a whole.
const sendTime = 30 * time.Second

// Message is what receivers are told of an alarm.
type Message struct {
	ID       string    `json:"id"`       // the same if a message comes twice
	Incident string    `json:"incident"` // the same for an alarm and its end
	State    string    `json:"state"`    // "raised", "cleared" or "test"
	Name     string    `json:"name"`
	Severity string    `json:"severity"`
	Reason   string    `json:"reason"`
	Since    time.Time `json:"since"`
	At       time.Time `json:"at"`
	Cluster  string    `json:"cluster"`
	Nodes    []string  `json:"nodes"` // that report it
	Text     string    `json:"text"`  // all of it in a line, for people

	number uint32
}

// The states of an alarm.
const (
	raised  = "raised"
	cleared = "cleared"
	tried   = "test"
)

func (f *Feature) message(e state.Event) Message {
	cluster, clusterID := f.names()
	m := Message{ID: fmt.Sprintf("%s-%d", clusterID, e.Number), Incident: fmt.Sprintf("%s-%d", clusterID, e.Incident), State: cleared,
		Name: e.Alarm.Name, Severity: e.Alarm.Severity, Reason: e.Alarm.Reason, Since: e.Alarm.Since, At: e.At, Cluster: cluster, Nodes: e.Alarm.Nodes, number: uint32(e.Incident)}
	if e.Raised {
		m.State = raised
	}
	return m.complete()
}

// complete writes the line for people.
func (m Message) complete() Message {
	m.Text = m.title() + ": " + m.Reason
	if m.State == cleared {
		m.Text = fmt.Sprintf("%s. It lasted %v. It was: %s", m.title(), max(m.At.Sub(m.Since), 0).Round(time.Second), m.Reason)
	}
	return m
}

// title is the line without the reason.
func (m Message) title() string {
	if m.State == tried {
		return m.Cluster + ": test alarm"
	}
	word := m.Severity
	if m.State != raised {
		word = m.State
	}
	return fmt.Sprintf("%s: %s: %s", m.Cluster, word, m.Name)
}

// sender tells messages to one destination, as the settings have it now.
type sender interface {
	// send delivers the messages and notes each step. After an error of class outside.Refused they must not be sent again.
	send(ctx context.Context, t *trail, all []Message) error
}

// one is a sender for which each message is one.
type one func(ctx context.Context, t *trail, m Message) error

func (fn one) send(ctx context.Context, t *trail, all []Message) error {
	var refused error
	for _, m := range all {
		if err := fn(ctx, t, m); outside.ClassOf(err) == outside.Refused {
			refused = err
		} else if err != nil {
			return err
		}
	}
	return refused
}

// Step is one step on the way to a destination.
type Step struct {
	Channel string `json:"channel"`
	Step    string `json:"step"`
	Result  string `json:"result"`
}

// trail notes the steps of an attempt, without secrets.
type trail struct {
	channel string
	secrets []string
	steps   []Step
	policy  *tlspolicy.Policy
}

// did notes a step and returns its error, if any, with its class and without secrets.
func (t *trail) did(what string, err error) error {
	result := "done"
	if err != nil {
		why := err.Error()
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
			why = "timed out waiting for a response; check the receiver and any firewall or proxy"
		}

		result = "FAILED: " + t.clean(why)
		cleaned := &fault.Error{Code: fault.Unavailable, Op: "notify." + t.channel, Text: t.clean(what + ": " + why)}
		if class := outside.ClassOf(err); class == outside.Temporary {
			err = outside.After(outside.RetryAfter(err), cleaned)
		} else {
			err = class.Mark(cleaned)
		}
	}
	t.steps = append(t.steps, Step{t.channel, t.clean(what), result})
	return err
}

func (t *trail) clean(text string) string {
	for _, s := range t.secrets {
		if s != "" {
			text = strings.ReplaceAll(text, s, "…")
		}
	}
	return text
}

// dial connects to a server, for TLS from the first byte if secure is set.
func dial(ctx context.Context, t *trail, network string, to server, secure *tlspolicy.Link) (net.Conn, error) {
	address := net.JoinHostPort(to.host, to.port)
	c, err := sockets.Dial(ctx, network, address)
	if of := (*net.OpError)(nil); errors.As(err, &of) { // the step names the address
		err = of.Err
	}
	if err := t.did("connect to "+address, err); err != nil {
		return nil, err
	}
	if end, ok := ctx.Deadline(); ok {
		_ = c.SetDeadline(end) // what follows fails soon enough by itself
	}
	if secure == nil {
		return c, nil
	}
	s, err := t.policy.Connect(ctx, c, *secure)
	if err := t.did("encrypt with TLS as "+secure.Host, err); err != nil {
		_ = c.Close()
		return nil, err
	}
	return s, nil
}

// trust is how a receiver's certificate is checked.
func trust(host, authorities string) *tlspolicy.Link {
	return &tlspolicy.Link{Host: host, CAs: authorities}
}
