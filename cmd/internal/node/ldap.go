package node

import (
	"context"
	"slices"
	"time"

	"muster/auth"
	"muster/auth/sasl"
	"muster/edges/ldap"
	"muster/feature/contacts/search"
	"muster/feature/contacts/vcard"
	"muster/feature/identity/directory"
	"muster/feature/identity/scheme"
	"muster/fsm/user"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/router"
)

// people is the LDAP directory, as logins and features need it.
type people struct {
	n      *Node
	policy accountPolicy // nil: LDAP users need an account already
	*ldap.Directory
}

// accountPolicy decides what a user's LDAP entry means for the account.
type accountPolicy interface {
	Provision(ctx context.Context, who jid.JID, name, email string) error
	PrepareRegistration(ctx context.Context, name string) error
	Observe(ctx context.Context, who jid.JID, seen person.Account)
	Identify(who jid.JID, seen person.Account) error
	ConfirmAccount(name string) error
	Addressable(who jid.JID) bool
	Follows(domain string) bool
}

// ldapStatus is the feature that checks LDAP entries. The auth service has the same methods, but is no feature.
type ldapStatus interface {
	router.Feature
	auth.LDAPStatus
}

var (
	_ sasl.Elsewhere          = people{}
	_ directory.Client        = people{}
	_ directory.AccountReader = people{}
	_ directory.AccountLister = people{}
	_ directory.UserReader    = people{}
	_ directory.Connections   = people{}
	_ directory.Explorer      = people{}
	_ scheme.Directory        = people{}
	_ search.Directory        = people{}
	_ vcard.Directory         = people{}
)

// openDirectory makes the directory that the settings describe.
func (n *Node) openDirectory() {
	secret := func() (string, error) { return vault{n}.Open(directory.SecretName) }
	o := ldap.Options{Live: n.live, Secret: secret, Alarms: n.alarms, Outside: n.outside, Logger: n.logger, Epoch: func(who jid.JID) uint64 {
		u, _ := user.Get(n.machine, who.String())
		return u.Incarnation()/uint64(time.Second)<<24 + u.Epochs.Login // also differs for a new account with the same name
	}}
	policy := part[accountPolicy](n)
	if policy != nil {
		o.Observe = policy.Observe
		o.Identify = policy.Identify
		o.Confirm = func(who jid.JID) bool { // without an account, nothing would revoke the cached login
			return user.Exists(n.machine, who.String()) && policy.ConfirmAccount(who.String()) == nil
		}
	}
	n.people = people{n, policy, ldap.New(o)}
}

// unsaved returns a client with the unsaved values of the context, and with connections of its own.
func (p people) unsaved(ctx context.Context) *ldap.Directory {
	return ldap.New(ldap.Options{Live: p.n.live.With(draft.Settings(ctx)), Logger: p.n.logger,
		Secret: func() (string, error) { return draft.Secret(ctx, directory.SecretName, vault{p.n}.Open) }})
}

// Examine implements directory.Client.
func (p people) Examine(ctx context.Context, who jid.JID, password string) []operation.Step {
	d := p.Directory
	if draft.In(ctx) {
		d = p.unsaved(ctx)
	}
	return append([]operation.Step{}, d.Examine(ctx, who, password)...)
}

// Recognize implements directory.Explorer.
func (p people) Recognize(ctx context.Context) (person.Directory, error) {
	return p.unsaved(ctx).Recognize(ctx)
}

// TryUsers implements directory.Explorer.
func (p people) TryUsers(ctx context.Context, domains []string) ([]person.Entry, error) {
	d := p.unsaved(ctx)
	defer d.Reconnect()
	return d.ReadUsers(ctx, domains)
}

// TryGroups implements directory.Explorer.
func (p people) TryGroups(ctx context.Context, domains []string) ([]person.Group, error) {
	d := p.unsaved(ctx)
	defer d.Reconnect()
	return d.ReadGroups(ctx, domains, true, func(int, int) {})
}

// Check implements sasl.Elsewhere. Who has no account gets one, if the settings allow it.
func (p people) Check(ctx context.Context, who jid.JID, password string) error {
	person, err := p.Directory.Check(ctx, who, password)
	if err != nil || user.Exists(p.n.machine, who.String()) {
		return err
	}
	if p.policy == nil {
		return fault.New(fault.Forbidden, "directory.account", who.String(), "you have no account on this server")
	}
	if err := p.policy.Provision(ctx, who, person.Name, person.Email); err != nil {
		return err
	}
	p.ObserveCreated(ctx, who, person)
	return nil
}

// followed reports whether changes in LDAP revoke the access of a domain's users.
func (p people) followed(domain string) bool {
	return p.policy != nil && p.policy.Follows(domain)
}

// Find implements search.Directory.
func (p people) Find(ctx context.Context, domain string, terms map[string]string, most int) ([]person.Card, error) {
	found, err := p.Directory.Find(ctx, domain, terms, most)
	return slices.DeleteFunc(found, func(c person.Card) bool { return p.policy != nil && !p.policy.Addressable(c.Who) }), err
}

// Card implements vcard.Directory.
func (p people) Card(ctx context.Context, who jid.JID) (person.Card, bool) {
	card, err := p.Directory.Card(ctx, who)
	return card, err == nil
}
