package demo

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/internal/fault"
	"muster/internal/network/xmppclient"
)

// Timeouts of a colleague's client. They only end a hang: a killed node closes its connections at once.
const (
	requestTime = 30 * time.Second // for a login, a reply, or a message to reach the archive
	logoutTime  = 2 * time.Second
)

// errNotArchived means that the server neither refused nor archived a message, as when archive.default is never.
var errNotArchived = errors.New("the message did not appear in the archive")

// session is a user's XMPP connection. One goroutine uses it, and it reads only while one of its methods waits.
type session struct {
	client *xmppclient.Client
	user   string // bare JID

	// observe, if set, sees every received stanza. Its error ends the current wait.
	observe func(context.Context, xmppclient.Stanza) error
}

// clientTLS trusts the cluster's CA.
func (c *Cluster) clientTLS() (*tls.Config, error) {
	ca, err := os.ReadFile(c.CA)
	if err != nil {
		return nil, fault.Wrap(err, fault.NotFound, "demo.login", c.CA)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca) // without a certificate, the handshake fails
	return &tls.Config{RootCAs: roots, ServerName: c.Domain, MinVersion: tls.VersionTLS12}, nil
}

// login connects a user to a node. The resource is always the same, so the new session replaces one that was lost with
// its node, and the server recognizes retransmitted messages.
func (c *Cluster) login(ctx context.Context, who person, node int) (*session, error) {
	user := who.jid(c.Domain)
	i := slices.IndexFunc(c.Users, func(u localcluster.User) bool { return u.JID == user })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "demo.login", user, localcluster.File(c.Dir)+" has no password for "+user)
	}

	config, err := c.clientTLS()
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	client, err := xmppclient.Login(ctx, xmppclient.Options{
		Address:   c.Nodes[node].Addresses.ClientTLS,
		DirectTLS: true,
		TLS:       config,
		User:      user,
		Password:  c.Users[i].Password,
		Resource:  "desk",
		IQReplies: true,
	})
	if err != nil {
		return nil, err
	}
	return &session{client: client, user: user}, nil
}

func (s *session) logout(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), logoutTime)
	defer cancel()
	s.client.Logout(ctx)
}

// receive returns the next stanza. It gives up when limit ends, which unlike the end of ctx leaves the session usable.
func (s *session) receive(ctx, limit context.Context) (xmppclient.Stanza, error) {
	in, err := s.client.Receive(limit)
	if err == nil && s.observe != nil {
		err = s.observe(ctx, in)
	}
	return in, err
}

// await receives stanzas until one is the wanted one. If that is an error stanza, it returns its stanza.Error.
func (s *session) await(ctx context.Context, timeout time.Duration, wanted func(xmppclient.Stanza) bool) (xmppclient.Stanza, error) {
	limit, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		in, err := s.receive(ctx, limit)
		switch {
		case err != nil:
			return in, err
		case !wanted(in):
		case in.Type == "error":
			return in, in.Error
		default:
			return in, nil
		}
	}
}

// idle receives stanzas for a while.
func (s *session) idle(ctx context.Context, d time.Duration) error {
	_, err := s.await(ctx, d, func(xmppclient.Stanza) bool { return false })
	if ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// request sends an IQ. It returns the result, and the archived messages that preceded it.
func (s *session) request(ctx context.Context, kind, to, payload string) (result xmppclient.Elements, archived []message, err error) {
	id := rand.Text()
	if err := s.client.Send(ctx, xmppclient.Stanza{Kind: "iq", Type: kind, ID: id, To: to, Extra: payload}); err != nil {
		return nil, nil, err
	}

	reply, err := s.await(ctx, requestTime, func(in xmppclient.Stanza) bool {
		if found := in.Children.Find(nsMAM, "result"); found.Exists() {
			archived = append(archived, archivedMessage(found))
		}
		return in.Kind == "iq" && in.ID == id
	})
	return reply.Children, archived, err
}

// archive returns all messages in the archive of the user or of a room, oldest first.
func (s *session) archive(ctx context.Context, owner string) (all []message, err error) {
	for after := ""; ; {
		result, page, err := s.request(ctx, "set", owner, markup("<query xmlns='%s'><set xmlns='%s'><max>100</max>", nsMAM, nsRSM)+after+"</set></query>")
		if err != nil {
			return nil, err
		}

		all = append(all, page...)
		if len(page) == 0 || result.Find(nsMAM, "fin").Attr("complete") == "true" {
			return all, nil
		}
		after = markup("<after>%s</after>", page[len(page)-1].archiveID)
	}
}

// join joins a room. Its history covers messages that the node's copy of the archive may still lack.
func (s *session) join(ctx context.Context, room, nick string) error {
	occupant := room + "/" + nick
	if err := s.client.Send(ctx, xmppclient.Stanza{Kind: "presence", To: occupant, Extra: markup("<x xmlns='%s'/>", nsMUC)}); err != nil {
		return err
	}

	_, err := s.await(ctx, requestTime, func(in xmppclient.Stanza) bool {
		return in.Kind == "presence" && in.From == occupant && in.Type != "unavailable"
	})
	return err
}

// post sends a message, and returns it when it is committed: when the room reflects it, or the user's archive has it.
func (s *session) post(ctx context.Context, out xmppclient.Stanza) (message, error) {
	if err := s.client.Send(ctx, out); err != nil {
		return message{}, err
	}

	if out.Type == "groupchat" {
		in, err := s.await(ctx, requestTime, func(in xmppclient.Stanza) bool { return in.Kind == "message" && in.ID == out.ID })
		return liveMessage(in, s.user), err
	}
	return s.awaitArchived(ctx, out.ID)
}

// awaitArchived polls the end of the user's archive for a message, and fails if the message bounces.
func (s *session) awaitArchived(ctx context.Context, id string) (message, error) {
	observe := s.observe
	defer func() { s.observe = observe }()
	s.observe = func(ctx context.Context, in xmppclient.Stanza) error {
		if in.Type == "error" && in.ID == id {
			return in.Error
		}
		if observe != nil {
			return observe(ctx, in)
		}
		return nil
	}

	for end := time.Now().Add(requestTime); time.Now().Before(end); {
		_, latest, err := s.request(ctx, "set", s.user, markup("<query xmlns='%s'><set xmlns='%s'><max>50</max><before/></set></query>", nsMAM, nsRSM))
		if err != nil {
			return message{}, err
		}
		if m, found := withID(latest, id); found {
			return m, nil
		}

		if err := s.idle(ctx, lookStep); err != nil {
			return message{}, err
		}
	}
	return message{}, errNotArchived
}

func withID(all []message, id string) (message, bool) {
	i := slices.IndexFunc(all, func(m message) bool { return m.ID == id })
	if i < 0 {
		return message{}, false
	}
	return all[i], true
}
