// Package ldap is the LDAP client (RFC 4511). It authenticates users who have no local password, and reads groups,
// account status and the attributes for user search and vCards.
//
// Callers: package node passes a Directory to the c2s edge and to feature/identity/directory. Invariants: passwords are sent
// only over TLS and are never stored; an empty password is never sent, because servers accept it as an anonymous bind;
// user names cannot inject into a filter or DN; an unresponsive directory delays only LDAP users, for a bounded time.
package ldap

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/outside"
	"muster/monitor/health"
)

// Limits of what log-ins ask of the directory.
const (
	maxChecks = 32               // at once, from one node
	maxWait   = 5 * time.Second  // for one of these places
	maxTime   = 20 * time.Second // for a log-in, whatever the number of servers
	maxAnswer = 32 << 20         // bytes of one message of a server; OpenLDAP returns all members of a group in one
)

func init() { ber.MaxPacketLengthBytes = maxAnswer }

// Options are what a Directory needs.
type Options struct {
	Live    *config.Live
	Secret  func() (string, error) // the password of the account that searches; "": none is set
	Alarms  *health.Alarms         // hears of servers that do not answer; nil: nobody does
	Outside *outside.Hub           // nil: failures are tracked by this Directory alone
	Logger  *slog.Logger           // nil: slog.Default

	// Dial connects to a server at "host:port"; nil: TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Epoch returns a value that changes when a user's login is revoked, which invalidates cached results; may be nil.
	Epoch func(who jid.JID) uint64
	// Observe receives the account state that a login revealed, before Check returns; may be nil.
	Observe func(ctx context.Context, who jid.JID, seen person.Account)
	// Identify returns an error if an entry whose password is correct may not be the account's; may be nil.
	Identify func(who jid.JID, seen person.Account) error
	// Confirm reports whether a cached successful login may stand in for a bind; nil: always.
	Confirm func(who jid.JID) bool
}

// Directory is a company's directory as the settings describe it. While they name no server it does nothing.
type Directory struct {
	o      Options
	system *outside.System
	places chan struct{}
	memory memory
	cards  cards

	reading reading
	groups  groupCache

	listing  chan struct{} // held while accounts is used
	accounts accountList

	mu      sync.Mutex
	current *plan
}

// New returns the directory.
func New(o Options) *Directory {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Dial == nil {
		o.Dial = dialTCP
	}
	d := &Directory{o: o, places: make(chan struct{}, maxChecks), memory: newMemory(), reading: reading{places: make(chan struct{}, maxReads)}}
	d.groups.turn = make(chan struct{}, 1)
	d.listing = make(chan struct{}, 1)
	d.system = o.Outside.System(d.spec())
	return d
}

// Person is what the directory tells of somebody; either may be empty.
type Person struct {
	Name, Email string
	account     person.Account
}

// plan returns what the settings say now.
func (d *Directory) plan() *plan {
	text := textOf(d.o.Live)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || d.current.text != text {
		if d.current != nil {
			for _, s := range d.current.servers {
				s.close()
			}
		}
		d.current = d.planOf(d.o.Live, text)
		d.memory.forget()
		d.cards.forget()
	}
	return d.current
}

// Reconnect drops the pooled connections, so that the next search has the search account's current rights.
func (d *Directory) Reconnect() {
	for _, s := range d.plan().servers {
		s.close()
	}
}

// Serves reports whether people of that IM domain are in the directory.
func (d *Directory) Serves(domain string) bool {
	return d.o.Live.String(setServers) != "" && d.plan().serves(domain)
}

// Check asks whether the password is who's. Faults: Unauthorized if not (the text is for administrators), Gone for
// a password that has expired, Forbidden for somebody who may not log in, Unavailable or Overloaded if nobody can say now.
func (d *Directory) Check(ctx context.Context, who jid.JID, password string) (Person, error) {
	if password == "" {
		return Person{}, fault.New(fault.Unauthorized, "directory.check", who.String(), "the password is empty")
	}
	p := d.plan()
	var epoch uint64
	if d.o.Epoch != nil {
		epoch = d.o.Epoch(who)
	}
	tag := d.memory.tag(who, epoch, password)
	if person, err, ok := d.memory.recall(tag); ok && (err != nil || d.o.Confirm == nil || d.o.Confirm(who)) {
		return person, err
	}
	ctx, cancel := context.WithTimeout(ctx, maxTime)
	defer cancel()
	waiting := time.NewTimer(maxWait)
	defer waiting.Stop()
	select {
	case d.places <- struct{}{}:
		defer func() { <-d.places }()
	case <-waiting.C:
		return Person{}, fault.New(fault.Overloaded, "directory.check", who.String(), "too many concurrent logins: try again in a moment")
	}
	name, person, err := d.find(ctx, p, who)
	if err == nil {
		err = d.ask(ctx, p, nil, func(l *link) error { return l.Bind(name, password) })
		err = p.judge(who, err)
		seen := d.observe(ctx, p, who, person.account, err)
		if err == nil && d.o.Identify != nil {
			err = d.o.Identify(who, seen)
		}
	}
	if err != nil && !fault.Is(err, fault.Unauthorized) && !fault.Is(err, fault.Gone) && !fault.Is(err, fault.Forbidden) {
		d.o.Logger.Warn("directory_failed", "account", who.String(), "error", err)
	}
	d.memory.keep(tag, person, err, d.o.Live.Duration(setRemember))
	return person, err
}

// find returns the name with which a person logs in to the directory.
func (d *Directory) find(ctx context.Context, p *plan, who jid.JID) (name string, person Person, err error) {
	if p.untrusting != nil {
		return "", person, p.untrusting
	}
	if p.pattern != "" {
		name, ok := p.bindName(who)
		if !ok {
			return "", person, unknown(who)
		}
		return name, person, nil
	}
	var found *ldap.SearchResult
	var v visibility // the bind settles what the search leaves open, except for the ID
	err = d.ask(ctx, p, d.login(p), func(l *link) (err error) {
		found, err = p.searchUsers(l, p.search(who))
		if err == nil && len(found.Entries) == 1 && !hasID(found.Entries[0]) {
			v.schema, err = p.readSchema(l)
		}
		return err
	})
	return p.choose(who, found, v, err)
}

// choose takes the one person that a search is to find.
func (p *plan) choose(who jid.JID, found *ldap.SearchResult, v visibility, err error) (string, Person, error) {
	switch {
	case ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded) || err == nil && len(found.Entries) > 1:
		return "", Person{}, fault.New(fault.Unavailable, "directory.find", who.String(), "several LDAP entries match this user name: ask your administrator")
	case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
		return "", Person{}, &fault.Error{Code: fault.Unavailable, Op: "directory.find", Subject: who.String(), Text: unusable, Err: err}
	case fault.Is(err, fault.Internal): // not one of ours
		return "", Person{}, &fault.Error{Code: fault.Unavailable, Op: "directory.find", Subject: who.String(), Text: unusable, Err: err}
	case err != nil:
		return "", Person{}, err
	case len(found.Entries) == 0 || found.Entries[0].DN == "" || !p.same(found.Entries[0], who):
		return "", Person{}, unknown(who)
	}
	e := found.Entries[0]
	person := Person{Name: e.GetEqualFoldAttributeValue("displayName"), Email: e.GetEqualFoldAttributeValue("mail"), account: p.accountOf(e, v)}
	if person.Name == "" {
		person.Name = e.GetEqualFoldAttributeValue("cn")
	}
	return e.DN, person, nil
}

func unknown(who jid.JID) error {
	return fault.New(fault.Unauthorized, "directory.find", who.String(), "no such user in the LDAP directory")
}

// reasons are what Active Directory says in a refusal, as "data 52e". It says the ones with a code only to who knows the password.
var reasons = map[string]struct {
	code fault.Code
	text string
}{
	"525": {fault.Unauthorized, "no such user in the LDAP directory"},
	"52e": {fault.Unauthorized, "wrong password (rejected by LDAP)"},
	"530": {fault.Forbidden, "your directory account does not allow logins at this time"},
	"531": {fault.Forbidden, "your directory account does not allow logins from this computer"},
	"532": {fault.Gone, "your password has expired: change it in your organization's directory"},
	"533": {fault.Forbidden, "your directory account is disabled"},
	"701": {fault.Forbidden, "your directory account has expired"},
	"773": {fault.Gone, "your password must be changed in your organization's directory before you can log in"},
	"775": {fault.Unauthorized, "your directory account is locked after too many wrong passwords"},
}

// judge says what the directory's answer to a password means.
func (p *plan) judge(who jid.JID, err error) error {
	switch {
	case err == nil || !fault.Is(err, fault.Internal): // right, or a fault of our own
		return err
	case ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials):
		if _, rest, ok := strings.Cut(err.Error(), " data "); ok {
			code, _, _ := strings.Cut(rest, ",")
			if r, ok := reasons[strings.TrimSpace(code)]; ok {
				return fault.New(r.code, "directory.check", who.String(), r.text)
			}
		}
		return fault.New(fault.Unauthorized, "directory.check", who.String(), "wrong password (rejected by LDAP)")
	case ldap.IsErrorWithCode(err, ldap.LDAPResultUnwillingToPerform) && strings.Contains(err.Error(), "Account inactivated"):
		// nsAccountLock at 389 Directory Server. It does not prove the password, so the client must not learn the reason.
		return fault.New(fault.Unauthorized, "directory.check", who.String(), reasons["533"].text)
	case ldap.IsErrorWithCode(err, ldap.LDAPResultInappropriateAuthentication), // the entry has no password
		p.pattern != "" && ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInvalidDNSyntax): // after a search, the entry is known to exist
		return unknown(who)
	}
	return &fault.Error{Code: fault.Unavailable, Op: "directory.check", Subject: who.String(), Text: unusable, Err: err}
}
