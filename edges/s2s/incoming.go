package s2s

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/internal/security/crl"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// incoming is a stream from another server.
type incoming struct {
	s      *Server
	stream *stream
	direct bool
	began  time.Time

	secure  bool
	id      string // that this server gave to the stream
	from    string // domain that the header claims; "": none
	to      string // domain of this cluster that it is for
	session *session
	bidi    bool  // the other side takes stanzas on this stream, too
	back    *back // by which it gets them; written with mu
	backed  int   // how many pairs of domains the way back has
	told    time.Time

	mu     sync.Mutex
	peer   *peer         // what is counted of the other side
	proved map[pair]bool // for whom the other server speaks, and to whom
}

// pairs returns for whom the stream speaks.
func (in *incoming) pairs() []pair {
	in.mu.Lock()
	defer in.mu.Unlock()
	var all []pair
	for p := range in.proved {
		all = append(all, p)
	}
	return all
}

func (in *incoming) leave(cond stanza.StreamCondition, text string) {
	go in.stream.end(cond, text) // the other side may not read
}

// serve handles the stream to its end.
func (in *incoming) serve(ctx context.Context) {
	err := in.negotiate(ctx)
	if err == nil {
		err = in.listen(ctx)
	}
	closed := errors.Is(err, io.EOF)
	if in.session != nil {
		in.s.left(in.session, in)
	}
	if in.back != nil {
		blamed := ctx.Err() == nil && in.back.on(in) && in.back.blame(err)
		in.back.leave(in, !blamed && !closed && in.session != nil && in.session.id != "")
	}
	var refusal *streamEnd
	switch {
	case errors.As(err, &refusal):
		in.s.count.refused.Add(1)
		in.s.n.Logger.Info("server_stream_refused", "from", in.from, "to", in.to, "condition", string(refusal.condition), "reason", refusal.text)
		in.stream.end(refusal.condition, refusal.text)
		in.hearOut()
	case closed:
		in.stream.end("", "")
	case errors.Is(err, xmltok.ErrTooLarge):
		in.s.count.overrun.Add(1)
		most := strconv.FormatInt(in.s.n.Live.Int(setStanzaBytes), 10)
		in.counted().note(time.Now(), textServerLimitedSize.Text(most))
		in.stream.end(stanza.StreamPolicyViolation, "a stanza must not exceed "+most+" bytes")
		in.hearOut()
	case fault.CodeOf(err) == fault.Internal || err == nil:
	default:
		in.stream.end(stanza.StreamConditionOf(err), "")
	}
}

// hearOut reads what still comes, so that the other side reads the last word.
func (in *incoming) hearOut() {
	deadline := time.Now().Add(partingTime)
	_ = in.stream.conn.SetReadDeadline(deadline)
	for time.Now().Before(deadline) {
		if _, err := in.stream.conn.Read(in.stream.buf); err != nil {
			return
		}
	}
}

// streamEnd is why this server ends a stream.
type streamEnd struct {
	condition stanza.StreamCondition
	text      string
}

func (e *streamEnd) Error() string { return string(e.condition) + ": " + e.text }

// negotiate brings the stream to TLS.
func (in *incoming) negotiate(ctx context.Context) error {
	if !in.direct {
		if err := in.open(); err != nil {
			return err
		}
		item, err := in.stream.element()
		if err != nil {
			return err
		}
		if item.Space != stanza.NSTLS || item.Local != "starttls" {
			return &streamEnd{stanza.StreamPolicyViolation, "TLS is required first"}
		}
		if err := in.stream.write([]byte("<proceed xmlns='" + stanza.NSTLS + "'/>")); err != nil {
			return err
		}
	}
	conn := tls.Server(in.stream.conn, in.s.n.Live.TLS().Server("s2s", in.s.serverTLS(in.to)))
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		if _, revoked := errors.AsType[*crl.RevokedError](err); revoked {
			in.s.n.Logger.Info("server_not_trusted", "domain", in.from, "reason", err.Error())
		}
		return fault.Wrap(err, fault.Internal, "server.tls", in.from) // nothing can be said
	}
	in.stream.restart(conn)
	in.secure = true
	return in.open()
}

// open answers a stream header with this server's, and with features.
func (in *incoming) open() error {
	item, err := in.stream.next()
	if err != nil {
		return err
	}
	in.id = newID()
	from, to := normalDomain(item.Attr("from")), normalDomain(item.Attr("to"))
	if err := in.stream.write(header(strings.ToLower(item.Attr("to")), strings.ToLower(item.Attr("from")), in.id)); err != nil {
		return err
	}
	switch {
	case item.Kind != xmltok.StreamOpen || item.Local != "stream" || item.Space != stanza.NSStream:
		return &streamEnd{stanza.StreamInvalidNamespace, "a stream must start with <stream:stream/>"}
	case item.Default != stanza.NSClient: // as which the decoder shows jabber:server
		return &streamEnd{stanza.StreamInvalidNamespace, "this port is for servers; clients use 5222"}
	case !in.s.fed.Ours(to):
		return &streamEnd{stanza.StreamHostUnknown, "this server does not serve " + strconv.Quote(to)}
	case from != "" && !in.s.fed.Talks(from):
		return &streamEnd{stanza.StreamPolicyViolation, "federation with " + from + " is not allowed"}
	case in.from != "" && from != "" && from != in.from:
		return &streamEnd{stanza.StreamInvalidFrom, "the domain of a connection cannot change"}
	}
	if in.to = to; from != "" {
		in.from = from
	}
	return in.stream.write(in.features())
}

func (in *incoming) features() []byte {
	b := []byte("<stream:features>")
	switch {
	case !in.secure:
		b = append(b, "<starttls xmlns='"+stanza.NSTLS+"'><required/></starttls>"...)
	case len(in.pairs()) == 0:
		if in.from != "" && in.s.judge(in.stream.peerChain(), in.from) == nil {
			b = append(b, "<mechanisms xmlns='"+stanza.NSSASL+"'><mechanism>EXTERNAL</mechanism></mechanisms>"...)
		}
		fallthrough
	default:
		if len(in.pairs()) == 0 {
			b = append(b, "<bidi xmlns='"+nsBidiOffer+"'/>"...)
		}
		b = append(b, "<limits xmlns='"+stanza.NSStreamLimits+"'><max-bytes>"+strconv.FormatInt(in.s.n.Live.Int(setStanzaBytes), 10)+
			"</max-bytes><idle-seconds>"+strconv.Itoa(int(patience/time.Second))+"</idle-seconds></limits>"...)
		b = append(b, "<dialback xmlns='"+nsOffer+"'><errors/></dialback><sm xmlns='"+stanza.NSSM+"'/>"...)
	}
	return append(b, "</stream:features>"...)
}

// listen handles what comes until the stream ends.
func (in *incoming) listen(ctx context.Context) error {
	for tolerant := false; ; {
		if !tolerant && len(in.pairs()) > 0 {
			tolerant = true
			in.stream.tolerate(nsServer, int(in.s.n.Live.Int(setStanzaBytes)))
		}
		item, err := in.stream.element()
		if err != nil {
			return err
		}
		size := item.Size
		switch {
		case item.Space == nsBidi && item.Local == "bidi":
			in.bidi = in.bidi || len(in.pairs()) == 0 // it has to be said before the login
		case item.Space == nsDialback && item.Local == "verify":
			err = in.stream.write(in.s.confirm(ctx, &item))
		case item.Space == nsDialback && item.Local == "result":
			err = in.callBack(ctx, &item)
		case item.Space == stanza.NSSASL && item.Local == "auth":
			err = in.login(&item)
		case item.Space == stanza.NSSM:
			err = in.manage(ctx, &item)
		default:
			err = in.take(ctx, &item)
		}
		if err == nil {
			err = in.s.pace(ctx, in.counted(), size)
		}
		if se := in.session; err == nil && se != nil && time.Since(in.told) > tellAfter && in.counted().slowed() {
			in.told = time.Now()
			se.progress(in.stream) // so that the other side does not take this one for dead
		}
		if err != nil {
			return err
		}
	}
}

// login takes a certificate as proof (XEP-0178).
func (in *incoming) login(item *xmltok.Item) error {
	name := in.from
	if text := textOf(item); text != "" && text != "=" {
		raw, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return in.stream.write([]byte("<failure xmlns='" + stanza.NSSASL + "'><incorrect-encoding/></failure>"))
		}
		name = normalDomain(string(raw))
	}
	if item.Attr("mechanism") != "EXTERNAL" || name == "" || name != in.from || in.s.judge(in.stream.peerChain(), name) != nil {
		return in.stream.write([]byte("<failure xmlns='" + stanza.NSSASL + "'><not-authorized/></failure>"))
	}
	if err := in.s.crowded(in, name); err != nil {
		return err
	}
	if err := in.stream.write([]byte("<success xmlns='" + stanza.NSSASL + "'/>")); err != nil {
		return err
	}
	in.prove(pair{in.to, name}, false)
	in.stream.restart(in.stream.conn)
	return in.open()
}

func (in *incoming) prove(p pair, viaDNS bool) {
	counted := in.s.peer(p.remote)
	in.mu.Lock()
	if len(in.proved) == 0 {
		in.peer = counted
	}
	known := in.proved[p]
	in.proved[p] = true
	in.mu.Unlock()
	if !known {
		in.s.grantDomain(in.stream, p.remote, viaDNS)
		in.s.n.Live.TLS().Identify(in.stream.socket.RemoteAddr().String(), p.remote)
	}
	in.stream.wait = patience
	in.s.seen(p.remote)
}

// retry lets the next stanza for a server try to reach it, though the last one could not a moment ago.
func (s *Server) retry(domain string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, l := range s.links {
		if key.remote == domain {
			l.mu.Lock()
			l.retry = time.Time{}
			l.mu.Unlock()
		}
	}
}

// seen has what waits for a server on any node go to it that has just shown that it is there.
func (s *Server) seen(domain string) {
	s.retry(domain)
	s.work.Go(func() {
		defer panics.Recover(s.n.Logger, "server_panic", nil, "where", "seen")
		s.fed.Seen(domain)
	})
}

// counted returns what counts the other side's stanzas.
func (in *incoming) counted() *peer {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.peer
}

// maxProved is how many domains one stream may speak for.
const maxProved = 100

// callBack checks a dialback key (XEP-0220), beside what else comes.
func (in *incoming) callBack(ctx context.Context, item *xmltok.Item) error {
	theirs, ours := strings.ToLower(item.Attr("from")), strings.ToLower(item.Attr("to")) // the answer repeats their spelling
	from, to, key := normalDomain(theirs), normalDomain(ours), textOf(item)
	answer := func(typ string) error { return in.stream.write(dialback("result", ours, theirs, "", typ, "")) }
	switch {
	case !in.s.fed.Ours(to):
		return &streamEnd{stanza.StreamHostUnknown, "this server does not serve " + strconv.Quote(to)}
	case !in.s.fed.Talks(from):
		return &streamEnd{stanza.StreamPolicyViolation, "federation with " + from + " is not allowed"}
	case len(in.pairs()) >= maxProved:
		return &streamEnd{stanza.StreamPolicyViolation, "too many domains on one stream"}
	}
	if err := in.s.crowded(in, from); err != nil {
		return err
	}
	bad := in.s.judge(in.stream.peerChain(), from)
	if bad == nil {
		in.prove(pair{to, from}, false) // the certificate says it already
		return answer("valid")
	}
	if in.s.n.Live.String(setTrust) == trustCertificate {
		in.s.n.Logger.Info("server_not_trusted", "domain", from, "reason", fault.Public(bad))
		return answer("invalid")
	}
	id := in.id
	in.s.work.Go(func() {
		defer panics.Recover(in.s.n.Logger, "server_panic", nil, "where", "dialback")
		chain, err := in.s.verify(ctx, ours, theirs, id, key)
		if err != nil {
			in.s.n.Logger.Info("server_not_believed", "domain", from, "error", err)
			_ = answer("invalid")
			return
		}
		in.s.n.Live.TLS().CloseIfRevoked(in.stream.secured(), chain) // the stream itself may have no certificate
		in.prove(pair{to, from}, true)
		_ = answer("valid")
	})
	return nil
}

// take hands a stanza on, in its sender's turn.
func (in *incoming) take(ctx context.Context, item *xmltok.Item) error {
	p, refusal := parseStanza(item)
	switch {
	case p == nil:
		return &streamEnd{stanza.StreamUnsupportedStanzaType, "the element is not a stanza"}
	case p.From.IsZero() || p.To.IsZero():
		return &streamEnd{stanza.StreamImproperAddressing, "an s2s stanza requires both from and to"}
	}
	in.mu.Lock()
	known := in.proved[pair{p.To.Domain, p.From.Domain}]
	if !known { // who has proved the domain for one of ours has done it for all
		for have := range in.proved {
			known = known || have.remote == p.From.Domain
		}
	}
	in.mu.Unlock()
	if !known {
		return &streamEnd{stanza.StreamInvalidFrom, "this stream is not authenticated for " + p.From.Domain}
	}
	if !in.s.fed.Ours(p.To.Domain) {
		return &streamEnd{stanza.StreamHostUnknown, "this server does not serve " + strconv.Quote(p.To.Domain)}
	}
	in.s.count.in.Add(1)
	if in.session == nil {
		in.join(newSession(in.s))
	}
	in.returns(ctx)
	if refusal != nil {
		in.session.refuse(p, refusal)
		return nil
	}
	return in.session.take(ctx, stanza.StripForgedRemote(p, in.s.fed.Ours))
}
