package operate

import (
	"context"

	"muster/edges/http/adminapi"
	roster "muster/feature/roster/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// pairEntries returns the entries that create a contact. A name or groups that the roster already has are retained.
func (o *Operator) pairEntries(ctx context.Context, p adminapi.Pair) ([]*log.Entry, error) {
	u, err := o.find(ctx, p.User)
	if err != nil {
		return nil, err
	}
	owner := jid.MustParse(u.Name)
	contact, err := jid.Parse(p.Contact)
	external := err == nil && p.OneWay && contact.Local != "" && contact.IsBare() && !user.IsLocal(o.p.State, contact)
	if !external {
		c, err := o.find(ctx, p.Contact)
		if err != nil {
			return nil, err
		}
		contact = jid.MustParse(c.Name)
	}
	if owner == contact {
		return nil, fault.New(fault.BadRequest, "admin.contact", u.Name, "users cannot be their own contact")
	}
	if err := roster.CheckItem(p.Name, p.Groups); err != nil {
		return nil, err
	}
	var entries []*log.Entry
	have, _ := roster.Own(o.p.State, owner, contact)
	if have.Name == "" && len(have.Groups) == 0 && (p.Name != "" || len(p.Groups) > 0) {
		entries = append(entries, roster.SetEntry(owner, contact, p.Name, p.Groups))
	}
	if !have.Sub.HasTo() {
		entries = append(entries, step(owner, contact, roster.Subscribe), step(contact, owner, roster.Subscribed))
	}
	if !p.OneWay && !have.Sub.HasFrom() {
		entries = append(entries, step(contact, owner, roster.Subscribe), step(owner, contact, roster.Subscribed))
	}
	if len(entries) == 0 {
		return nil, fault.New(fault.Conflict, "admin.contact", u.Name, "they are already contacts")
	}
	return entries, nil
}
