package node

import (
	"context"
	"slices"

	"muster/edges/ldap"
	"muster/feature/directory"
	peeringstate "muster/feature/peering/state"
	"muster/feature/scheme"
	schemestate "muster/feature/scheme/state"
	"muster/feature/search"
	"muster/feature/vcard"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/auth/sasl"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/person"
	"muster/replication/pki"
)

// people are those of the company's directory, as the client edge and the administrators' operations need them.
type people struct {
	n *Node
	*ldap.Directory
}

var (
	_ sasl.Elsewhere   = people{}
	_ directory.Client = people{}
	_ search.Directory = people{}
	_ vcard.Directory  = people{}
)

// openDirectory makes the directory that the settings describe.
func (n *Node) openDirectory() {
	o := ldap.Options{Live: n.live, Secret: n.directorySecret, Alarms: n.alarms, Outside: n.outside, Logger: n.logger, Epoch: func(who jid.JID) uint64 {
		u, _ := user.Get(n.machine, who.String())
		return uint64(u.Created.Unix())<<24 + u.Epochs.Login // also differs for a new account with the same name
	}}
	for _, f := range partsAs[*directory.Feature](n) {
		o.Observe = f.Observe
	}
	n.people = people{n, ldap.New(o)}
	for _, f := range n.o.Features {
		switch f := f.(type) {
		case *directory.Feature:
			f.Use(n.people)
			f.UseAccounts(n.people)
		case *scheme.Feature:
			f.Use(n.people)
		case *search.Feature:
			f.Use(n.people)
		case *vcard.Feature:
			f.Use(n.people)
		}
	}
}

// directorySecret returns the password of the account that searches; "" if none is set.
func (n *Node) directorySecret() (string, error) {
	sealed, ok := cluster.Secret(n.machine, directory.SecretName)
	if !ok {
		return "", nil
	}
	plain, err := pki.Open(n.identity.ClusterKey, sealed, directory.SecretName)
	return string(plain), err
}

// Seal implements directory.Client.
func (p people) Seal(name, secret string) ([]byte, error) {
	return pki.Seal(p.n.identity.ClusterKey, []byte(secret), name)
}

// Examine implements directory.Client.
func (p people) Examine(ctx context.Context, who jid.JID, password string) []directory.Step {
	steps := []directory.Step{}
	d := p.Directory
	if draft.In(ctx) {
		d = ldap.New(ldap.Options{Live: p.n.live.With(draft.Settings(ctx)), Logger: p.n.logger,
			Secret: func() (string, error) { return draft.Secret(ctx, directory.SecretName, vault{p.n}.Open) }})
	}
	for _, s := range d.Examine(ctx, who, password) {
		steps = append(steps, directory.Step{Server: s.Server, Step: s.Step, OK: s.OK, Milliseconds: s.Took.Milliseconds(), Result: s.Result})
	}
	return steps
}

// Check implements sasl.Elsewhere. Who has no account gets one, if the settings allow it.
func (p people) Check(ctx context.Context, who jid.JID, password string) error {
	person, err := p.Directory.Check(ctx, who, password)
	if err != nil || user.Exists(p.n.machine, who.String()) {
		return err
	}
	if user.RemoteTransport(p.n.machine, who) != "" { // peers often share one LDAP directory
		return fault.New(fault.Forbidden, "directory.account", who.String(), "your account is on another cluster: connect to that cluster's servers")
	}
	if !p.n.live.Bool(ldap.MakeAccounts) {
		return fault.New(fault.Forbidden, "directory.account", who.String(), "your password is correct, but you have no account on this server: ask your administrator for one")
	}
	// The JID may be meant for an account that is not renamed yet, here or on a peer.
	if schemestate.Changing(p.n.machine) || peeringstate.SchemesDiffer(p.n.machine) {
		return fault.New(fault.Unavailable, "directory.account", who.String(), "the IM address scheme is being changed, so no account can be created now: try again later")
	}
	u := user.User{Name: who.String(), IM: true, Presence: true, DisplayName: person.Name, Email: person.Email}
	if len(u.DisplayName) > user.MaxDisplayName {
		u.DisplayName = ""
	}
	if len(u.Email) > user.MaxEmail {
		u.Email = ""
	}
	e := user.CreateEntry(u)
	e.Actor, e.Surface = u.Name, "xmpp"
	if _, err = p.n.propose(ctx, e); err != nil && !fault.Is(err, fault.Conflict) { // Conflict: another client of the same person was faster
		return err
	}
	p.ObserveCreated(ctx, who, person)
	return nil
}

// followed reports whether changes in LDAP revoke the access of a domain's users.
func (p people) followed(domain string) bool {
	return slices.ContainsFunc(partsAs[*directory.Feature](p.n), func(f *directory.Feature) bool { return f.Follows(domain) })
}

// Find implements search.Directory: who has no account can be written to if the first log-in makes one.
func (p people) Find(ctx context.Context, domain string, terms map[string]string, most int) ([]person.Card, error) {
	found, err := p.Directory.Find(ctx, domain, terms, most)
	if !p.n.live.Bool(ldap.MakeAccounts) {
		found = slices.DeleteFunc(found, func(c person.Card) bool { return !user.Exists(p.n.machine, c.Who.String()) })
	}
	return found, err
}

// Card implements vcard.Directory.
func (p people) Card(ctx context.Context, who jid.JID) (person.Card, bool) {
	card, err := p.Directory.Card(ctx, who)
	return card, err == nil
}

// ReadGroups implements directory.Client.
func (p people) ReadGroups(ctx context.Context, domains []string, anew bool, tell func(people, groups int)) ([]directory.Group, error) {
	found, err := p.Directory.ReadGroups(ctx, domains, anew, tell)
	all := make([]directory.Group, len(found))
	for i, g := range found {
		all[i] = directory.Group{ID: g.ID, Name: g.Name, People: g.People, TooMany: g.TooMany}
	}
	return all, err
}
