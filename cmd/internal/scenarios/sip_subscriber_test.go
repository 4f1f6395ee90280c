package scenarios_test

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/fsm/config"
	"muster/internal/jid"
)

// scriptedNotifier is a TCP server that passes each resource's SUBSCRIBE requests, and the responses to its NOTIFY
// requests, to that resource's test case.
type scriptedNotifier struct {
	address   string
	resources map[string]chan streamMessage // by user part
}

type streamMessage struct {
	sipMessage
	conn net.Conn
}

func (m streamMessage) to() string {
	if to := m.headers["to"]; strings.Contains(to, ";tag=") {
		return to
	}
	return m.headers["to"] + ";tag=peer;epid=0a1b"
}

func (m streamMessage) reply(status string, headers ...string) {
	fmt.Fprintf(m.conn, "SIP/2.0 %s\r\nVia: %s\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: %s\r\n%s\r\n\r\n",
		status, m.headers["via"], m.headers["from"], m.to(), m.headers["call-id"], m.headers["cseq"], strings.Join(append(headers, "Content-Length: 0"), "\r\n"))
}

func newScriptedNotifier(t *testing.T, resources []string) *scriptedNotifier {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	n := &scriptedNotifier{ln.Addr().String(), map[string]chan streamMessage{}}
	for _, name := range resources {
		n.resources[name] = make(chan streamMessage, 64)
	}
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go n.serve(c)
		}
	}()
	return n
}

func (n *scriptedNotifier) serve(c net.Conn) {
	defer c.Close()
	in := bufio.NewReader(c)
	for m, err := readSIP(in); err == nil; m, err = readSIP(in) {
		party := m.headers["to"]
		if strings.HasPrefix(m.first, "SIP/") {
			party = m.headers["from"]
		}
		if name, _, _ := strings.Cut(strings.TrimPrefix(party, "<sip:"), "@"); n.resources[name] != nil {
			n.resources[name] <- streamMessage{m, c}
		} else {
			streamMessage{m, c}.reply("200 OK")
		}
	}
}

// notifierCase is the notifier's side of one subscription.
type notifierCase struct {
	*testing.T
	inbox chan streamMessage
	first streamMessage   // the initial SUBSCRIBE
	early []streamMessage // requests that overtook a response
	seq   int
}

func (c *notifierCase) receive() streamMessage {
	c.Helper()
	select {
	case m := <-c.inbox:
		return m
	case <-time.After(sipPatience):
		c.Fatal("no SIP message arrives")
		return streamMessage{}
	}
}

// subscribe returns the next SUBSCRIBE, which must refresh the first dialog or else be an initial request.
func (c *notifierCase) subscribe(refresh bool, parts ...string) (m streamMessage) {
	c.Helper()
	if len(c.early) > 0 {
		m, c.early = c.early[0], c.early[1:]
	} else {
		m = c.receive()
	}
	if strings.Contains(m.headers["to"], ";tag=peer;epid=0a1b") != refresh || refresh && m.headers["call-id"] != c.first.headers["call-id"] {
		c.Fatalf("want a refresh: %t, got %+v", refresh, m.sipMessage)
	}
	wantIn(c.T, fmt.Sprint(m.first, m.headers), parts...)
	return m
}

func (c *notifierCase) notify(status, state string, headers ...string) {
	c.Helper()
	c.seq++
	h := c.first.headers
	fmt.Fprintf(c.first.conn, "NOTIFY %s SIP/2.0\r\nVia: SIP/2.0/TCP 127.0.0.1;branch=z9hG4bK%s\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: %d NOTIFY\r\nEvent: %s\r\nSubscription-State: %s\r\n%s\r\n\r\n",
		strings.Trim(h["contact"], "<>"), rand.Text(), c.first.to(), h["from"], h["call-id"], c.seq, h["event"], state, strings.Join(append(headers, "Content-Length: 0"), "\r\n"))
	m := c.receive()
	for ; !strings.HasPrefix(m.first, "SIP/"); m = c.receive() {
		c.early = append(c.early, m)
	}
	if !strings.HasPrefix(m.status(), status) {
		c.Fatalf("NOTIFY with %s gets %s, want %s", state, m.status(), status)
	}
}

// resubscribesAfter requires a new subscription, no sooner than wait after the cause.
func (c *notifierCase) resubscribesAfter(wait time.Duration, cause func()) {
	c.Helper()
	start := time.Now().Add(-time.Millisecond) // subscriptions round their times
	cause()
	if c.subscribe(false).reply("200 OK"); time.Since(start) < wait {
		c.Errorf("subscribed again after %v, want at least %v", time.Since(start), wait)
	}
}

// subscriberCases are named scripts. A script ends when no further SUBSCRIBE may follow soon.
func subscriberCases() map[string]func(c *notifierCase) {
	cases := map[string]func(c *notifierCase){
		"423": func(c *notifierCase) {
			c.first.reply("423 Interval Too Brief", "Min-Expires: 10800")
			c.subscribe(false, "expires:10800").reply("200 OK")
		},
		"503 with Retry-After": func(c *notifierCase) {
			c.resubscribesAfter(2*time.Second, func() { c.first.reply("503 Service Unavailable", "Retry-After: 2") })
		},
	}
	const later = -1
	for reason, wait := range map[string]time.Duration{"deactivated": 0, "timeout": 0, "unheard-of": 0, "probation;retry-after=2": 2 * time.Second,
		"giveup;retry-after=2": 2 * time.Second, "rejected": later, "noresource": later, "invariant": later} {
		cases[reason] = func(c *notifierCase) {
			c.first.reply("200 OK")
			if terminate := func() { c.notify("200", "terminated;reason="+reason) }; wait == later {
				terminate()
			} else {
				c.resubscribesAfter(wait, terminate)
			}
			c.notify("481", "active")
		}
	}
	return cases
}

// subscriberUses start a cluster and return the function that makes it subscribe to a number at the notifier.
var subscriberUses = map[string]func(t *testing.T, notifier string) (subscribe func(number string)){
	"presence gateway": func(t *testing.T, notifier string) func(string) {
		o := &callOffice{office: newOffice(t, 1)}
		o.must(config.SetEntry("sip.gateways", notifier, 0))
		return func(number string) {
			o.addUser("u"+number, false)
			o.line("u"+number, number)
		}
	},
	"line monitor": func(t *testing.T, notifier string) func(string) {
		o := newCallOffice(t, 1, "dialog_events=true", "trunks="+notifier)
		return func(number string) {
			o.addUser("u"+number, false)
			o.line("u"+number, number)
			o.session(1, "u"+number, number)
		}
	},
	"federation": func(t *testing.T, notifier string) func(string) {
		g, alice := federatedOverTCP(t, notifier)
		g.sees(alice, "<presence", sipAlice)
		return func(number string) {
			g.must(roster.SubscriptionEntry(roster.Request{From: jid.MustParse(sipAlice), To: jid.MustParse(number + "@" + sipPartner), Type: roster.Subscribe}))
		}
	},
}

// federatedOverTCP returns a cluster with routes to the partner's servers, and alice online.
func federatedOverTCP(t *testing.T, servers ...string) (*sipRig, *client) {
	g := newSIPRig(t, 1)
	const route = sipPartner + "=tcp://"
	g.set("routes", route+strings.Join(servers, " "+route))
	g.set("peer_networks", sipPartner+"=127.0.0.1")
	g.set("domains", sipPartner+"=simple")
	alice := g.login("alice/desk")
	alice.send("<presence/>")
	return g, alice
}

// TestSIPSubscribers runs every use of the RFC 6665 subscriber against the same notifiers.
func TestSIPSubscribers(t *testing.T) {
	t.Parallel()
	runSubscriberCases(t, subscriberCases())
}

func runSubscriberCases(t *testing.T, cases map[string]func(c *notifierCase)) {
	numbers := map[string]string{}
	for name := range cases {
		numbers[name] = strconv.Itoa(8100 + len(numbers))
	}
	for use, start := range subscriberUses {
		t.Run(use, func(t *testing.T) {
			t.Parallel()
			notifier := newScriptedNotifier(t, slices.Collect(maps.Values(numbers)))
			subscribe := start(t, notifier.address)
			var all sync.WaitGroup // the cases wait for their refreshes together
			defer all.Wait()
			for name, script := range cases {
				all.Go(func() {
					t.Run(name, func(t *testing.T) {
						c := &notifierCase{T: t, inbox: notifier.resources[numbers[name]]}
						c.first = c.subscribe(false)
						if script(c); len(c.early) > 0 {
							t.Errorf("unexpected %+v", c.early[0].sipMessage)
						}
					})
				})
				subscribe(numbers[name])
			}
			all.Wait()
			for name, number := range numbers {
				if inbox := notifier.resources[number]; len(inbox) > 0 {
					t.Errorf("%s: unexpected %+v", name, (<-inbox).sipMessage)
				}
			}
		})
	}
}
