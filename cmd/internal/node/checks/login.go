package checks

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/network/xmppclient"
	"muster/monitor/health"
)

var errNoPort = fault.New(fault.Unavailable, "system.check-login", "", "no running node advertises an XMPP client port, so the login cannot be tested; check muster node list and muster services")

// loginTimeout limits one login with its message.
const loginTimeout = 5 * time.Second

var (
	ruleLogin = health.Declare(health.Condition{Name: "login", Group: health.Network, Severity: health.Critical, Scope: health.Node, Page: nodePage,
		Passed: "%s: login and message delivery work at %s", Title: "%s: the login check failed at %s",
		Effect: "This user cannot log in or receive messages at this address.",
		Remedy: "Resolve the cause of the failed step. If SASL failed, check the password and the account's lockouts."})
	ruleLoginSkipped = health.Declare(health.Condition{Name: "login-skipped", Group: health.Network, Severity: health.Skipped,
		Title: "%s: no login was attempted at %s, to avoid an account lockout"})
)

// Login logs in at each XMPP port of each node, and sends a message to that session. The logins are sequential, so
// that a wrong password costs one failed attempt and the user has at most one additional session.
func Login(s *adminapi.Snapshot, user jid.JID, password string) health.Check {
	return health.Check{Name: "login", Run: func(ctx context.Context) (all []health.Result, _ error) {
		accepted, rejected := false, false
		for _, n := range s.Nodes {
			for _, listener := range []string{cluster.ClientListener, cluster.DirectListener} {
				address := n.Listeners[listener]
				switch {
				case address == "" || n.Witness || !n.Up: // a node that is down has its own result
					continue
				case ctx.Err() != nil:
					return all, ctx.Err()
				case rejected && !accepted:
					all = append(all, ruleLoginSkipped.Result(false, n.Name, address))
					continue
				}
				err := login(ctx, xmppclient.Options{Address: address, DirectTLS: listener == cluster.DirectListener,
					TLS: trust(s, user.Domain), User: user.String(), Password: password})
				failure, _ := errors.AsType[*xmppclient.StepError](err)
				accepted, rejected = accepted || err == nil, failure != nil && failure.Step == xmppclient.StepSASL
				all = append(all, ruleLogin.Result(err == nil, n.Name, address).Because(health.Reason(err)))
			}
		}
		if all == nil {
			return nil, errNoPort
		}
		return all, nil
	}}
}

// login sends no presence, so contacts see nothing and the user's offline messages stay queued.
func login(ctx context.Context, o xmppclient.Options) error {
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	c, err := xmppclient.Login(ctx, o)
	if err != nil {
		return err
	}
	defer c.Logout(ctx)
	id := rand.Text()
	// A headline with these hints (XEP-0334) is not archived, queued, copied or pushed.
	err = c.Send(ctx, xmppclient.Stanza{Kind: "message", Type: "headline", ID: id, To: c.JID(),
		Extra: "<no-store xmlns='urn:xmpp:hints'/><no-copy xmlns='urn:xmpp:hints'/>"})
	for err == nil {
		var got xmppclient.Stanza
		if got, err = c.Receive(ctx); err == nil && got.ID == id {
			if got.Type != "error" {
				return nil
			}
			err = got.Error
		}
	}
	return fmt.Errorf("message: %w", err)
}

// trust accepts a certificate for the domain that a node reports as its own, or that the system's CAs verify.
func trust(s *adminapi.Snapshot, domain string) *tls.Config {
	return &tls.Config{ServerName: domain,
		InsecureSkipVerify: true, // VerifyConnection does it
		VerifyConnection: func(state tls.ConnectionState) error {
			leaf := state.PeerCertificates[0]
			sum := sha256.Sum256(leaf.Raw)
			o := x509.VerifyOptions{DNSName: domain, Intermediates: x509.NewCertPool()}
			for _, c := range state.PeerCertificates[1:] {
				o.Intermediates.AddCert(c)
			}
			for _, f := range s.Figures {
				if slices.ContainsFunc(f.Certificates, func(c adminapi.Certificate) bool { return c.Fingerprint == hex.EncodeToString(sum[:]) }) {
					o.Roots = x509.NewCertPool()
					o.Roots.AddCert(leaf)
				}
			}
			_, err := leaf.Verify(o)
			return err
		}}
}
