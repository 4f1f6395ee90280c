package tlspolicy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"os"
	"slices"
	"sync/atomic"

	"muster/internal/security/certs"
)

// credential is what the node presents to a server that asks for a certificate.
type credential int

const (
	suitableCertificate credential = iota // one for client authentication, or else the server certificate
	serverCertificate
	noCertificate
)

func (l Link) certificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if l.asked != nil {
		*l.asked = true
	}

	own := l.Identity.Certificate()
	switch {
	case l.Domain != "":
		return l.Identity.For(l.Domain), nil
	case l.presents == noCertificate:
		return &tls.Certificate{}, nil
	case l.presents == serverCertificate || certs.ForClients(own.Leaf):
		return own, nil
	}

	for _, other := range l.Identity.ClientSubstitutes(own.Leaf) {
		if request.SupportsCertificate(other) == nil {
			return other, nil
		}
	}
	return own, nil
}

// Fallback finds the client certificate that a server accepts. A server may ignore the key usage, or refuse an optional
// certificate, and its request does not say which. The zero value is ready for use.
type Fallback struct {
	AnonymousFirst bool // present a certificate only if the server insists

	accepted atomic.Pointer[acceptance]
}

// acceptance is the choice with which the last exchange succeeded.
type acceptance struct {
	address string
	choices []credential // so that a client certificate is tried as soon as there is one
	index   int
}

// Try repeats a whole exchange with each choice, because in TLS 1.3 a refusal arrives after the handshake. It begins
// with the choice that worked last. exhausted says that several choices all failed; err is then the first failure.
func (f *Fallback) Try(ctx context.Context, address string, l Link, exchange func(Link) error) (exhausted bool, err error) {
	if l.Identity == nil {
		return false, exchange(l)
	}

	choices, start := f.choices(l.Identity), 0
	if last := f.accepted.Load(); last != nil && last.address == address && slices.Equal(last.choices, choices) {
		start = last.index
	}

	var first error
	for i := range choices {
		index := (start + i) % len(choices)
		l.presents, l.asked = choices[index], new(false)

		err := exchange(l)
		if err == nil {
			f.accepted.Store(&acceptance{address, choices, index})
			return false, nil
		}
		if !*l.asked || ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return false, err
		}
		first = cmp.Or(first, err)
	}
	return len(choices) > 1, first
}

func (f *Fallback) choices(identity *certs.Set) []credential {
	own := identity.Certificate().Leaf
	unsuitable := !certs.ForClients(own)

	all := []credential{suitableCertificate}
	if unsuitable && len(identity.ClientSubstitutes(own)) > 0 {
		all = append(all, serverCertificate)
	}

	if f.AnonymousFirst {
		return slices.Insert(all, 0, noCertificate)
	}
	if unsuitable {
		return append(all, noCertificate)
	}
	return all
}
