package sasl

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"net"
	"slices"
	"time"

	"muster/fsm/token"
	"muster/internal/fault"
	"muster/internal/jid"
)

// A login for a JID without a local account is verified by a peer cluster, which also applies its lockout.
// That cluster keeps no state: it gets the client's messages so far and replays them. The best outcome is a
// Redirect, so a forwarded login never opens a session, and no verifier leaves its cluster.

// Forwarder passes logins to peer clusters.
type Forwarder interface {
	// Verifier returns the peer cluster that verifies the logins of a JID without a local account; "" for this
	// cluster. listed is false if no cluster is known to have the account.
	Verifier(user jid.JID) (cluster string, listed bool)
	// Forward returns a cluster's response to the last message. Faults: NotSupported if its release cannot
	// verify forwarded logins, others if it is unreachable.
	Forward(ctx context.Context, cluster string, login Forwarded) (Response, error)
}

// Forwarded is a login in progress. It is part of the peering protocol.
type Forwarded struct {
	User      string            `json:"user"` // bare JID
	Mechanism string            `json:"mechanism"`
	Messages  [][]byte          `json:"messages"`
	Nonce     string            `json:"nonce"`    // the server's part of the SCRAM nonce
	Bindings  map[string][]byte `json:"bindings"` // channel binding data of the client's connection, by type
	Agent     token.Agent       `json:"agent"`
	Address   string            `json:"address"` // the client's IP address
	Client    string            `json:"client"`
}

// Response is the part of a Step that returns from a peer cluster. It is part of the peering protocol.
type Response struct {
	Challenge []byte    `json:"challenge,omitempty"`
	Failure   Condition `json:"failure,omitempty"`
	Text      string    `json:"text,omitempty"`
	Reason    string    `json:"reason,omitempty"`
	DelayMS   int64     `json:"delay_ms,omitempty"`
	Redirect  *Redirect `json:"redirect,omitempty"`
}

// Redirect names the cluster at which an authenticated user must log in. Each address is a host and port,
// or empty if the cluster advertises none. It is part of the peering protocol.
type Redirect struct {
	Cluster   string `json:"cluster"`
	StartTLS  string `json:"starttls"`
	DirectTLS string `json:"direct_tls"`
	HTTPS     string `json:"https"`
	SAML      bool   `json:"saml"` // the cluster has SAML enabled
}

// Error returns the text for a client that cannot follow the redirect.
func (r *Redirect) Error() string {
	host, _, err := net.SplitHostPort(cmp.Or(r.StartTLS, r.HTTPS))
	if err != nil {
		host = "one of its nodes"
	}
	return "the account is on the cluster " + r.Cluster + ": connect to " + host
}

// PeerUnavailable is the text for a login that needs an unreachable peer cluster. It does not name the cluster.
const PeerUnavailable = "the login cannot be verified now: try again in a moment"

// errForward stops the local handling of a message.
var errForward = fault.New(fault.Unavailable, "sasl.forward", "", PeerUnavailable)

// forwarding is the state of an exchange that involves a peer cluster.
type forwarding struct {
	cluster  string // that verifies the login; "": this one
	active   bool   // all messages go there; otherwise only a password that LDAP has rejected
	messages [][]byte
	nonce    string
	user     jid.JID // not zero: this exchange replays a login that a peer cluster forwarded
}

func (f *forwarding) replays() bool { return !f.user.IsZero() }

// route returns errForward if a peer cluster verifies the user's login.
func (e *Exchange) route(user jid.JID) error {
	f := &e.forwarding
	if e.exists || e.a.o.Forwarder == nil || f.replays() {
		return nil
	}
	var listed bool
	f.cluster, listed = e.a.o.Forwarder.Verifier(user)
	firstLogin := !listed && e.mechanism.name == "PLAIN" && e.elsewhere() // LDAP may create the account here
	if f.active = f.cluster != "" && !firstLogin; f.active {
		return errForward
	}
	return nil
}

// dispatch handles a client message here, or at the peer cluster that route selects.
func (e *Exchange) dispatch(ctx context.Context, handle handler, msg []byte) (local Step) {
	f := &e.forwarding
	if !f.active {
		if local = handle(e, ctx, msg); !f.active && (f.cluster == "" || local.Failure != NotAuthorized) {
			return local
		}
	}
	r, err := e.forward(ctx, msg)
	switch {
	case !f.active && r.Failure == NotAuthorized:
		return local
	case err != nil:
		return Step{Failure: TemporaryAuthFailure, Text: PeerUnavailable, Reason: fault.Public(err)}
	case r.Redirect != nil:
		return Step{Failure: TemporaryAuthFailure, Text: r.Redirect.Error(), Redirect: r.Redirect}
	case r.Failure != "" && !slices.Contains(forwardedConditions, r.Failure): // it becomes an XML element name
		r.Failure = TemporaryAuthFailure
	}
	return Step{Data: r.Challenge, Failure: r.Failure, Text: r.Text, Reason: r.Reason, Delay: time.Duration(r.DelayMS) * time.Millisecond}
}

var forwardedConditions = []Condition{AccountDisabled, CredentialsExpired, InvalidAuthzid, InvalidMechanism, MalformedRequest, NotAuthorized}

func (e *Exchange) forward(ctx context.Context, msg []byte) (Response, error) {
	f, p := &e.forwarding, e.peer
	f.messages, f.nonce = append(f.messages, bytes.Clone(msg)), cmp.Or(f.nonce, rand.Text())
	login := Forwarded{User: e.name, Mechanism: e.mechanism.name, Messages: f.messages, Nonce: f.nonce,
		Bindings: map[string][]byte{}, Agent: p.Agent, Address: p.Address, Client: p.Client}
	for _, kind := range p.Kinds {
		login.Bindings[kind], _ = p.Binding(kind)
	}
	if p.Wait != nil {
		p.Wait()
	}
	return e.a.o.Forwarder.Forward(ctx, f.cluster, login)
}

// scramNonce returns the server's part of the SCRAM nonce.
func (e *Exchange) scramNonce() string {
	if e.forwarding.replays() {
		return e.forwarding.nonce
	}
	return rand.Text()
}

// Peer describes the client's connection to the forwarding cluster.
func (f Forwarded) Peer(domain string) Peer {
	return Peer{Domain: domain, Address: f.Address, Client: f.Client, Agent: f.Agent, Kinds: slices.Sorted(maps.Keys(f.Bindings)),
		Binding: func(kind string) ([]byte, bool) { return f.Bindings[kind], len(f.Bindings[kind]) > 0 }}
}

// Replay verifies a user's login that a peer cluster forwarded. The peer chose the nonce, so the result must not open a session.
func (a *Authenticator) Replay(ctx context.Context, user jid.JID, login Forwarded) Step {
	e := a.New(login.Peer(user.Domain))
	e.forwarding = forwarding{user: user, nonce: login.Nonce}
	s := e.Begin(ctx, login.Mechanism, nil)
	for _, msg := range login.Messages {
		if s.Done || s.Failure != "" {
			break
		}
		s = e.Continue(ctx, msg)
	}
	return s
}
