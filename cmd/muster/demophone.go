package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"

	"muster/cmd/internal/demo"
	"muster/internal/fault"
	"muster/internal/sip/pidf"
)

type demoPhoneCmd struct {
	Dir     string        `default:"run" help:"Directory of the demo cluster."`
	User    string        `arg:"" help:"Owner of the phone, such as alice."`
	OffHook bool          `help:"Report the phone as off-hook."`
	DND     bool          `name:"do-not-disturb" help:"Report the phone as set to do not disturb."`
	Line    string        `default:"8001" help:"Directory number of the phone."`
	Gateway string        `placeholder:"ADDRESS" help:"Act as a presence gateway (sip.gateways) on this address, such as 127.0.0.1:5090, instead of sending PUBLISH."`
	For     time.Duration `placeholder:"DURATION" help:"Stop after this duration (default: run until Ctrl-C)."`
}

// Run plays a call manager that has one phone, and says of it what call managers say, until it is interrupted.
func (c *demoPhoneCmd) Run(a *app) error {
	cluster, err := demo.Load(c.Dir)
	if err != nil {
		return err
	}
	user, domain, ok := strings.Cut(c.User, "@")
	if !ok {
		domain = cluster.Domain
	}
	m := &callManager{user: sip.Uri{Scheme: "sip", User: user, Host: domain}, line: c.Line}
	for _, n := range cluster.Nodes {
		if at := n.Addresses.Edges["sip"]; at != "" {
			m.nodes = append(m.nodes, at)
		}
	}
	if len(m.nodes) == 0 {
		return fault.New(fault.Unavailable, "demo.phone", c.Dir, "this demo cluster has no SIP listener; re-create it with muster demo run --clean")
	}
	ua, err := sipgo.NewUA(sipgo.WithUserAgent("Muster-Demo-Call-Manager"))
	if err != nil {
		return err
	}
	defer ua.Close()
	if m.client, err = sipgo.NewClient(ua, sipgo.WithClientHostname("127.0.0.1")); err != nil {
		return err
	}
	m.ua = ua
	activities, what := []string{"available"}, "has an idle phone"
	switch {
	case c.OffHook:
		activities, what = []string{"on-the-phone"}, "is on the phone"
	case c.DND:
		activities, what = []string{"dnd"}, "is set to do not disturb"
	}
	if c.Gateway != "" {
		return m.wait(a, c, activities, what)
	}
	return m.stay(a, c, activities, what)
}

func (m *callManager) stay(a *app, c *demoPhoneCmd, activities []string, what string) error {
	if err := m.publish(a.ctx, activities, demoExpires); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "%s@%s %s, as published by the CUCM simulator to %s. Ctrl-C hangs up.\n", m.user.User, m.user.Host, what, m.nodes[0])
	ctx, cancel := a.ctx, context.CancelFunc(func() {})
	if c.For > 0 {
		ctx, cancel = context.WithTimeout(ctx, c.For)
	}
	defer cancel()
	for again := time.NewTicker(demoExpires / 3); ; {
		select {
		case <-again.C:
			if err := m.publish(ctx, activities, demoExpires); err != nil && ctx.Err() == nil {
				return err
			}
		case <-ctx.Done():
			again.Stop()
			fmt.Fprintln(a.out, "hung up")
			return m.publish(context.WithoutCancel(ctx), nil, 0)
		}
	}
}

// demoExpires is for how long a publication holds; it is renewed before that.
const demoExpires = 3 * time.Minute

// callManager publishes what a phone does (RFC 3903), to whichever node answers.
type callManager struct {
	ua     *sipgo.UserAgent
	client *sipgo.Client
	nodes  []string // the one that answered last is the first
	user   sip.Uri
	line   string
	tag    string
}

// publish says the whole state each time, as call managers do. No expiry ends the publication.
func (m *callManager) publish(ctx context.Context, activities []string, expires time.Duration) error {
	var last error
	for range m.nodes {
		res, err := m.ask(ctx, activities, expires)
		switch {
		case err != nil: // that node is down: the next one knows the publication too
			last = fault.Wrap(err, fault.Unavailable, "demo.phone", m.nodes[0])
			m.nodes = append(m.nodes[1:], m.nodes[0])
		case res.StatusCode == 412 && m.tag != "" && expires > 0:
			m.tag = ""
			return m.publish(ctx, activities, expires)
		case res.StatusCode == sip.StatusNotFound:
			return fault.New(fault.NotFound, "demo.phone", m.user.User, "there is no user "+m.user.User+"@"+m.user.Host)
		case res.StatusCode != 200 && !(res.StatusCode == 412 && expires == 0):
			return fault.New(fault.NotAcceptable, "demo.phone", m.user.User, fmt.Sprintf("%s rejected the simulated phone's SIP request: %d %s", m.nodes[0], res.StatusCode, res.Reason))
		default:
			if h := res.GetHeader("SIP-ETag"); h != nil {
				m.tag = h.Value()
			}
			return nil
		}
	}
	return last
}

func (m *callManager) ask(ctx context.Context, activities []string, expires time.Duration) (*sip.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	r := sip.NewRequest(sip.PUBLISH, m.user)
	r.AppendHeader(sip.NewHeader("Event", "presence"))
	r.AppendHeader(sip.NewHeader("Expires", strconv.Itoa(int(expires/time.Second))))
	if m.tag != "" {
		r.AppendHeader(sip.NewHeader("SIP-If-Match", m.tag))
	}
	if activities != nil {
		r.AppendHeader(sip.NewHeader("Content-Type", pidf.ContentType))
		r.SetBody(m.document(activities))
	}
	r.SetDestination(m.nodes[0])
	return m.client.Do(ctx, r)
}

// document is what call managers say of a line.
func (m *callManager) document(activities []string) []byte {
	line := "sip:" + m.line + "@127.0.0.1"
	d := &pidf.Document{Entity: line, Activities: activities, Tuples: []pidf.Tuple{{ID: "cmp-" + m.line, Open: true, Activities: activities, Contact: line, Since: time.Now()}}}
	return d.Write(true)
}
