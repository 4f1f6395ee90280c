package composed

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/reach"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router/presencestore"
)

// presence.trace takes what a watcher is sent from the code that delivers presence. Only the reasons are its own.

// Delivery is the feature that sends XMPP presence.
type Delivery interface {
	// RowsSent returns the rows of a local contact that a session with an active privacy list, or 0, is sent.
	RowsSent(contact, client jid.JID, active uint64) []presencestore.Row
}

// UseDelivery connects presence.trace to XMPP presence. Call it before the router starts.
func (f *Feature) UseDelivery(d Delivery) { f.delivery = d }

func (f *Feature) trace(ctx context.Context, in *composedapi.Pair) (*composedapi.Traced, error) {
	watcher, contact, err := f.pair(in)
	if err != nil {
		return nil, err
	}

	t := tracer{f, contact, f.clientNames(ctx, watcher, contact), operation.CallerOf(ctx).May(operation.Compliance)}
	actual := f.explained(contact, f.Inputs(contact), t.names)
	out := &composedapi.Traced{Watcher: watcher.String(), Contact: actual.User, Composed: actual.State, Direct: Offline, Inputs: actual.Inputs}
	if v := f.ViewOf(contact, watcher); v.Authorized && !f.Ignores(watcher, contact) {
		out.Direct = StateShown(v.Document)
	}

	for _, row := range f.router.PresenceStore().Rows(watcher) {
		if row.Session != 0 && !isPhoneResource(row.Resource) {
			out.Sessions = append(out.Sessions, t.session(watcher.WithResource(row.Resource), reach.ParseTag(row.Tag()).Active))
		}
	}

	lost := f.disconnected(ctx, contact, t.names)
	switch isolated, _ := f.router.Isolated(); {
	case isolated:
		out.Text = textPartitioned.Text()
	case len(lost) > 0:
		out.Text = textConnectionLost.Text(strings.Join(lost, ", "))
	case !f.router.IsLocal(watcher):
		out.Text = textRemoteWatcher.Text()
	case len(out.Sessions) == 0:
		out.Text = textWatcherOffline.Text()
	}
	if len(out.Sessions) == 0 {
		out.Sessions = []composedapi.Watching{t.session(watcher, 0)}
	}
	return out, nil
}

// pair resolves the input. Only the watcher may be on another server.
func (f *Feature) pair(in *composedapi.Pair) (watcher, contact jid.JID, err error) {
	remote := func(j jid.JID) bool { return j.Local != "" && f.router.IsRemote(j) }

	watcher, err = f.user(in.Watcher)
	if err != nil && !remote(watcher) {
		return watcher, contact, err
	}

	contact, err = f.user(in.Contact)
	switch {
	case remote(contact), contact.Local != "" && !f.router.IsLocalDomain(contact.Domain):
		err = fault.New(fault.NotFound, "presence.trace", in.Contact, textRemoteContact.Text(in.Contact))
	case err == nil && contact == watcher:
		err = fault.New(fault.BadRequest, "presence.trace", in.Contact, textSameUser.Text())
	}
	return watcher.Bare(), contact, err
}

// tracer traces the presence of one contact.
type tracer struct {
	*Feature
	contact    jid.JID
	names      clientNames
	seesPolicy bool // the caller may see walls, blocks and privacy lists
}

func (t tracer) session(client jid.JID, active uint64) composedapi.Watching {
	out := composedapi.Watching{Client: cmp.Or(t.names[client.String()], client.Resource), Sent: []string{}}
	rows := t.delivery.RowsSent(t.contact, client, active)
	states := map[State]bool{}
	for _, row := range rows {
		in := clientInput(row)
		states[in.State] = true

		sent := cmp.Or(t.names.of(t.contact, row.Resource), row.Resource) + ": " + string(in.State)
		if in.Note != "" {
			sent += fmt.Sprintf(" %.200q", in.Note)
		}
		if len(rows) > 1 || row.Priority != 0 { // most clients display the resource with the highest
			sent += fmt.Sprintf(" (priority %d)", row.Priority)
		}
		out.Sent = append(out.Sent, sent)
	}

	// Phones, calendars and overrides reach XMPP clients only through the account's own resource.
	account := slices.ContainsFunc(rows, func(row presencestore.Row) bool { return row.Session == 0 })
	seen := t.Compose(t.names.rename(t.contact, t.inputsOf(t.contact, rows, account)))
	switch {
	case len(rows) == 0 && t.Of(t.contact).State != Offline:
		seen.Why = textNotForXMPP.Text()
	case len(rows) == 0:
		seen.Why = t.Of(t.contact).Why
	case len(states) > 1 && !account:
		seen.Why = textClientsDiffer.Text(seen.Why)
	}

	out.State = seen.State
	out.Why = cmp.Or(t.policy(client, active), t.subscription(client.Bare()), seen.Why)
	return out
}
