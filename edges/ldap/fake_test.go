package ldap

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/internal/testutil/loopback"
)

// fake is a directory of a few people. It says yes to an empty password, as Active Directory does.
type fake struct {
	t      *testing.T
	config *tls.Config
	port   string

	mu     sync.Mutex
	people []fakePerson
	binds  []string // names and passwords that were tried
	direct bool     // TLS from the first byte
	most   int      // entries of one search; 0: no limit
	mute   bool     // it takes connections, and says nothing
	result int      // if set, the result code of every bind and search
	conns  []net.Conn

	scoped         bool // a subtree search finds only entries under its base
	valuesPerRange int  // of the attribute member; 0: all at once
}

type fakePerson struct {
	dn, password string
	refusal      string            // what is said instead of yes
	attributes   map[string]string // by name
}

// newFake starts one on the loopback interface, with a certificate that is valid until then.
func newFake(t *testing.T, until time.Time, people ...fakePerson) (f *fake, authority string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cert := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "directory"}, NotBefore: until.Add(-48 * time.Hour), NotAfter: until,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	l, err := loopback.Of(t).Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	f = &fake{t: t, people: people, port: port, config: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}}
	t.Cleanup(func() { l.Close(); f.drop() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			f.mu.Lock()
			f.conns = append(f.conns, c)
			f.mu.Unlock()
			go f.serve(c)
		}
	}()
	return f, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// drop breaks all connections.
func (f *fake) drop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, c := range f.conns {
		c.Close()
	}
	f.conns = nil
}

func (f *fake) silence(on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mute = on
}

// tried returns how often somebody's password was checked.
func (f *fake) tried(dn string) (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.binds {
		if strings.HasPrefix(b, dn+"\x00") {
			n++
		}
	}
	return n
}

func (f *fake) serve(c net.Conn) {
	defer func() { c.Close() }()
	f.mu.Lock()
	if f.direct {
		c = tls.Server(c, f.config)
	}
	f.mu.Unlock()
	for {
		p, err := ber.ReadPacket(c)
		f.mu.Lock()
		mute := f.mute
		f.mu.Unlock()
		if err != nil || len(p.Children) < 2 {
			return
		}
		if mute {
			continue
		}
		id, op := p.Children[0].Value.(int64), p.Children[1]
		switch op.Tag {
		case ldap.ApplicationExtendedRequest:
			f.answer(c, id, ldap.ApplicationExtendedResponse, 0, "")
			c = tls.Server(c, f.config)
		case ldap.ApplicationBindRequest:
			code, text := f.bind(op.Children[1].Value.(string), op.Children[2].Data.String())
			f.answer(c, id, ldap.ApplicationBindResponse, code, text)
		case ldap.ApplicationSearchRequest:
			f.search(c, id, op)
		default:
			return
		}
	}
}

func (f *fake) answer(c net.Conn, id int64, tag ber.Tag, code int, text string) {
	r := ber.Encode(ber.ClassApplication, ber.TypeConstructed, tag, nil, "")
	r.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, int64(code), ""))
	r.AppendChild(ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, "", ""))
	r.AppendChild(ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, text, ""))
	f.send(c, id, r)
}

func (f *fake) send(c net.Conn, id int64, r *ber.Packet) {
	p := ber.Encode(ber.ClassUniversal, ber.TypeConstructed, ber.TagSequence, nil, "")
	p.AppendChild(ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagInteger, id, ""))
	p.AppendChild(r)
	_, _ = c.Write(p.Bytes()) // a client that has gone needs no answer
}

func (f *fake) bind(dn, password string) (int, string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.binds = append(f.binds, dn+"\x00"+password)
	if f.result != 0 {
		return f.result, ""
	}
	for _, p := range f.people {
		if p.dn == dn && (p.password == password || password == "") {
			if p.refusal != "" {
				return ldap.LDAPResultInvalidCredentials, p.refusal
			}
			return 0, ""
		}
	}
	return ldap.LDAPResultInvalidCredentials, ""
}

// search answers with the people whom the filter fits, or the one with the DN that is asked for.
func (f *fake) search(c net.Conn, id int64, op *ber.Packet) {
	base, scope := op.Children[0].Value.(string), op.Children[1].Value.(int64)
	f.mu.Lock()
	people, most, sent, result := slices.Clone(f.people), f.most, 0, f.result
	f.mu.Unlock()
	if strings.HasSuffix(base, "dc=child,dc=corp") {
		result = ldap.LDAPResultReferral
	}
	if result != 0 {
		f.answer(c, id, ldap.ApplicationSearchResultDone, result, "")
		return
	}
	if strings.HasPrefix(base, "ou=nope,") {
		f.answer(c, id, ldap.ApplicationSearchResultDone, ldap.LDAPResultNoSuchObject, "")
		return
	}
	for _, p := range people {
		if scope == ldap.ScopeBaseObject && folded(p.dn) != folded(base) || len(p.attributes) == 0 || !fits(op.Children[6], p.attributes) {
			continue
		}
		if f.scoped && !isUnder(folded(p.dn), []string{base}) {
			continue
		}
		if sent++; most > 0 && sent > most {
			f.answer(c, id, ldap.ApplicationSearchResultDone, ldap.LDAPResultSizeLimitExceeded, "")
			return
		}
		list := ber.Encode(ber.ClassUniversal, ber.TypeConstructed, ber.TagSequence, nil, "")
		for _, name := range slices.Sorted(maps.Keys(p.attributes)) {
			value := p.attributes[name]
			if name == "member" && f.valuesPerRange > 0 {
				name, value = f.rangeOf(op.Children[7], value)
			}
			a := ber.Encode(ber.ClassUniversal, ber.TypeConstructed, ber.TagSequence, nil, "")
			a.AppendChild(ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, name, ""))
			set := ber.Encode(ber.ClassUniversal, ber.TypeConstructed, ber.TagSet, nil, "")
			for v := range strings.SplitSeq(value, "\n") {
				set.AppendChild(ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, v, ""))
			}
			a.AppendChild(set)
			list.AppendChild(a)
		}
		r := ber.Encode(ber.ClassApplication, ber.TypeConstructed, ldap.ApplicationSearchResultEntry, nil, "")
		r.AppendChild(ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, p.dn, ""))
		r.AppendChild(list)
		f.send(c, id, r)
	}
	f.answer(c, id, ldap.ApplicationSearchResultDone, 0, "")
}

// rangeOf returns the part of the attribute member that a request asks for, as in [MS-ADTS] section 3.1.1.3.1.3.3.
func (f *fake) rangeOf(requested *ber.Packet, value string) (name, part string) {
	first, values := 0, strings.Split(value, "\n")
	for _, a := range requested.Children {
		_, _ = fmt.Sscanf(a.Value.(string), "member;range=%d-", &first)
	}
	if end := first + f.valuesPerRange; end < len(values) {
		return fmt.Sprintf("member;range=%d-%d", first, end-1), strings.Join(values[first:end], "\n")
	}
	return fmt.Sprintf("member;range=%d-*", first), strings.Join(values[first:], "\n")
}

// fits evaluates a filter as directories do. Classes are not kept here: everybody is of each.
func fits(filter *ber.Packet, attributes map[string]string) bool {
	value := func(name string) string {
		for a, v := range attributes {
			if strings.EqualFold(a, name) {
				return strings.ToLower(v)
			}
		}
		return ""
	}
	switch filter.Tag {
	case ldap.FilterAnd:
		return !slices.ContainsFunc(filter.Children, func(p *ber.Packet) bool { return !fits(p, attributes) })
	case ldap.FilterOr:
		return slices.ContainsFunc(filter.Children, func(p *ber.Packet) bool { return fits(p, attributes) })
	case ldap.FilterNot:
		return !fits(filter.Children[0], attributes)
	case ldap.FilterEqualityMatch:
		name := filter.Children[0].Value.(string)
		return strings.HasPrefix(name, "object") || slices.Contains(strings.Split(value(name), "\n"), strings.ToLower(filter.Children[1].Value.(string)))
	case ldap.FilterSubstrings:
		part := filter.Children[1].Children[0]
		text, in := strings.ToLower(part.Data.String()), value(filter.Children[0].Value.(string))
		if part.Tag == ldap.FilterSubstringsInitial {
			return strings.HasPrefix(in, text)
		}
		return strings.Contains(in, text)
	case ldap.FilterPresent:
		name := filter.Data.String()
		return strings.HasPrefix(name, "object") || value(name) != ""
	}
	return false // the rules of Active Directory, for instance
}
