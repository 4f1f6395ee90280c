package operate

import (
	"context"
	"maps"
	"slices"

	"muster/edges/http/adminapi"
	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

func (o *Operator) listSessions(ctx context.Context, in *adminapi.ListSessions) (adminapi.Sessions, error) {
	out, err := o.sessions(in)
	if in.Clients {
		o.nameSessions(ctx, out.Sessions)
	}
	return out, err
}

func (o *Operator) nameSessions(ctx context.Context, all []adminapi.Session) {
	var sessions []string
	for _, s := range all {
		sessions = append(sessions, s.JID)
	}

	names := o.clientNames(ctx, sessions)
	for i := range all {
		all[i].Client = names[all[i].JID]
	}
}

// clientNames returns the client software of sessions, by full JID.
func (o *Operator) clientNames(ctx context.Context, sessions []string) map[string]string {
	if o.p.ClientNames == nil {
		return nil
	}

	users := map[jid.JID]bool{}
	for _, s := range sessions {
		if j, err := jid.Parse(s); err == nil {
			users[j.Bare()] = true
		}
	}
	return o.p.ClientNames(ctx, slices.Collect(maps.Keys(users))...)
}

func (o *Operator) sessions(in *adminapi.ListSessions) (adminapi.Sessions, error) {
	out := adminapi.Sessions{Sessions: []adminapi.Session{}}
	names := o.names()
	add := func(r presencestore.Row) bool {
		if len(out.Sessions) == in.Limit {
			out.More = true
			return false
		}
		out.Sessions = append(out.Sessions, session(r, names))
		return true
	}
	if in.User != "" {
		j, err := bare(in.User)
		if err != nil {
			return out, err
		}
		for _, r := range o.p.Presence.Rows(j) {
			add(r)
		}
		return out, nil
	}
	for id := range names {
		o.p.Presence.Each(id, add)
	}
	return out, nil
}

func session(r presencestore.Row, names map[uint32]string) adminapi.Session {
	out := adminapi.Session{JID: r.User.WithResource(r.Resource).String(), Node: names[r.Node], Since: r.Since, Priority: int(r.Priority)}
	if p, err := stanza.ParsePacket(r.Presence); err == nil {
		out.Show, out.Status = said(p, "show"), said(p, "status")
	}
	return out
}

// said returns the text of an element of a presence; "" if there is none.
func said(p *stanza.Packet, name string) string {
	c, ok := p.Child(stanza.NSClient, name)
	if !ok {
		return ""
	}
	return p.Element(c).Text()
}

func (o *Operator) endSessions(ctx context.Context, in *adminapi.EndSessions) (adminapi.Done, error) {
	j, err := jid.Parse(in.Address)
	if err != nil {
		return adminapi.Done{}, err
	}
	if _, err := o.find(ctx, j.Bare().String()); err != nil {
		return adminapi.Done{}, err
	}
	return adminapi.Done{}, o.p.EndSessions(ctx, j)
}
