package operate

import (
	"context"

	"muster/auth/names"
	"muster/edges/http/adminapi"
	rosters "muster/feature/contacts/roster"
	roster "muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/feature/operations/migration"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// PeerRosters writes the halves of imported subscriptions that belong to peer clusters.
type PeerRosters interface {
	ImportAtPeers(ctx context.Context, pairs map[int]peerPair) map[int]error
}

type peerPair = rosters.PeerPair

func (o *Operator) atPeer(name string) bool {
	j, err := jid.Parse(name)
	return err == nil && o.p.PeerRosters != nil && user.RemoteTransport(o.p.State, j) == user.PeerTransport
}

// followRenames replaces former JIDs in a row of a contact list export, which may be older than a rename. If a JID has
// had several holders, the row may describe either, so it is never written.
func (o *Operator) followRenames(p *adminapi.Pair) error {
	if !p.OneWay {
		return nil
	}
	var present [2]jid.JID
	var ambiguous string
	for i, name := range []*string{&p.User, &p.Contact} {
		j, err := bare(*name)
		if err != nil {
			continue
		}
		holders, renamed := migration.FormerHolders(o.p.State, j)
		if len(holders) > 1 || renamed && (user.Exists(o.p.State, j.String()) || len(peering.Homes(o.p.State, j.String())) > 0) {
			ambiguous = j.String()
		}
		if present[i] = j; len(holders) == 1 {
			present[i], *name = holders[0], holders[0].String()
		}
	}
	if ambiguous == "" {
		return nil
	}
	if have, _ := roster.Own(o.p.State, present[0], present[1]); have.Sub.HasTo() {
		return fault.New(fault.Conflict, "admin.contact", p.User, pairName(*p)+" are already contacts")
	}
	return fault.New(fault.NotAcceptable, "admin.contact", ambiguous, "the row is ambiguous, because "+ambiguous+
		" was renamed and the JID was reused: for the renamed user, enter the new JID; for the present holder, import a file with only the columns user and contact")
}

// resolvePair replaces the names of known users with their JIDs. Only a one-way contact can be federated.
func (o *Operator) resolvePair(ctx context.Context, p *adminapi.Pair) error {
	if err := o.followRenames(p); err != nil {
		return err
	}
	for _, name := range []*string{&p.User, &p.Contact} {
		q := names.Query{Name: *name, NoWait: name == &p.User}
		if name == &p.Contact && p.OneWay {
			q.Kind = names.Contact
		}
		j, found, err := names.Resolver{State: o.p.State, Index: o.p.Aliases}.Resolve(ctx, q)
		if err != nil { // an import takes Conflict for a contact that exists
			return fault.New(fault.BadRequest, "admin.contact", *name, fault.Public(err))
		}
		if found {
			*name = j.String()
		}
	}
	return nil
}

// pairEntries returns the entries that create a contact. A name or groups that the roster already has are retained.
func (o *Operator) pairEntries(ctx context.Context, p adminapi.Pair) ([]*log.Entry, error) {
	owner, err := o.findJID(ctx, p.User)
	if err != nil {
		return nil, err
	}
	contact, err := jid.Parse(p.Contact)
	external := err == nil && (p.OneWay || o.atPeer(p.Contact)) && contact.Local != "" && contact.IsBare() && !user.IsLocal(o.p.State, contact)
	if !external {
		if contact, err = o.findJID(ctx, p.Contact); err != nil {
			return nil, err
		}
	}
	if owner == contact {
		return nil, fault.New(fault.BadRequest, "admin.contact", owner.String(), "users cannot be their own contact")
	}
	if err := roster.CheckItem(p.Name, p.Groups); err != nil {
		return nil, err
	}
	var entries []*log.Entry
	have, _ := roster.Own(o.p.State, owner, contact)
	if have.Name == "" && len(have.Groups) == 0 && (p.Name != "" || len(p.Groups) > 0) {
		entries = append(entries, roster.SetEntry(owner, contact, p.Name, p.Groups))
	}
	to, from := !have.Sub.HasTo(), !p.OneWay && !have.Sub.HasFrom()
	if (to || from) && !external {
		return append(entries, roster.ConnectEntry(owner, contact, p.OneWay)), nil
	}
	if to {
		entries = append(entries, step(owner, contact, roster.Subscribe), step(contact, owner, roster.Subscribed))
	}
	if from {
		entries = append(entries, step(contact, owner, roster.Subscribe), step(owner, contact, roster.Subscribed))
	}
	if len(entries) == 0 {
		return nil, fault.New(fault.Conflict, "admin.contact", owner.String(), "the two users are already contacts in each other's roster")
	}
	return entries, nil
}
