package pws

import (
	"context"
	"hash/fnv"
	"slices"
	"time"

	"muster/feature/presence/pws/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
)

func seconds(d time.Duration) uint32 { return uint32(d / time.Second) }

func (f *Feature) checkEndpoint(s pwsapi.Session, id uint32) error {
	switch e := state.GetEndpoint(f.router.State(), id); {
	case e == nil || expired(e.Expires):
		return pwsapi.NoEndpoint.Err("the endpoint does not exist or has expired")
	case e.Application != s.Application:
		return pwsapi.ForeignEndpoint.Err("the endpoint belongs to another application")
	}
	return nil
}

// SetEndpoint registers an endpoint if id is 0. Otherwise it renews that one, or unregisters it if lifetime is 0.
func (f *Feature) SetEndpoint(ctx context.Context, s pwsapi.Session, id uint32, url string, lifetime time.Duration) (uint32, error) {
	err := f.checkEndpoint(s, id)
	if id == 0 {
		err = f.callbacks.checkURL(url)
	}
	if err != nil {
		return 0, err
	}
	return f.propose(ctx, state.EndpointEntry(&state.EndpointChange{Session: sessionRow(s), Id: id, Url: url, Seconds: seconds(lifetime)}),
		map[fault.Code]pwsapi.Code{fault.NotFound: pwsapi.NoEndpoint, fault.Overloaded: pwsapi.NoFreeEndpoint})
}

func (f *Feature) subscription(s pwsapi.Session, id uint32) (*state.Subscription, error) {
	r := f.router.State()
	row := state.GetSubscription(r, state.KeyOf(s.Application, s.User.String(), id))
	switch {
	case row == nil && state.HasSubscription(r, s.Application, id):
		return nil, pwsapi.ForeignSubscription.Err("the subscription belongs to another user")
	case row == nil || expired(row.Expires) || f.checkEndpoint(s, row.Endpoint) != nil:
		return nil, pwsapi.NoSubscription.Err("the subscription does not exist or has expired")
	}
	return row, nil
}

var subscriptionCodes = map[fault.Code]pwsapi.Code{
	fault.NotFound: pwsapi.NoSubscription, fault.Gone: pwsapi.NoEndpoint, fault.TooLarge: pwsapi.ContactCount, fault.Overloaded: pwsapi.NoFreeSubscription,
}

func names(contacts []jid.JID) []string {
	all := make([]string, len(contacts))
	for i, c := range contacts {
		all[i] = c.String()
	}
	return all
}

// Subscribe creates a subscription, or renews one and adds contacts to it. It returns its ID.
func (f *Feature) Subscribe(ctx context.Context, s pwsapi.Session, q pwsapi.Subscription) (uint32, error) {
	if q.ID != 0 {
		if _, err := f.subscription(s, q.ID); err != nil {
			return 0, err
		}
	}
	if q.ID == 0 || q.Endpoint != 0 {
		if err := f.checkEndpoint(s, q.Endpoint); err != nil {
			return 0, err
		}
	}
	return f.propose(ctx, state.SubscriptionEntry(&state.SubscriptionChange{
		Session: sessionRow(s), Id: q.ID, Endpoint: q.Endpoint, Seconds: seconds(q.Lifetime), Add: names(q.Contacts)}), subscriptionCodes)
}

// Unsubscribe removes contacts from a subscription, or deletes it if none are given or none remain.
func (f *Feature) Unsubscribe(ctx context.Context, s pwsapi.Session, id uint32, contacts []jid.JID) error {
	row, err := f.subscription(s, id)
	if err != nil {
		return err
	}
	remove := names(contacts)
	for _, c := range remove {
		if _, ok := slices.BinarySearch(row.Contacts, c); !ok {
			return pwsapi.NotSubscribed.Err(c + " is not in the subscription")
		}
	}
	_, err = f.propose(ctx, state.SubscriptionEntry(&state.SubscriptionChange{Session: sessionRow(s), Id: id, Remove: remove, Delete: len(remove) == 0}), subscriptionCodes)
	return err
}

// The node that serves a read may be a moment behind the user's home node, which will not notify again for a change that it
// has handed out. The read therefore waits this long, at most, until it sees what the home node saw.
const (
	catchUpTimeout = 500 * time.Millisecond
	catchUpStep    = 5 * time.Millisecond
)

// Read returns the contacts of a subscription whose presence changed since the last read, or all if none did.
// It allows the next callback.
func (f *Feature) Read(ctx context.Context, s pwsapi.Session, id uint32) (all []pwsapi.Presence, err error) {
	row, err := f.subscription(s, id)
	if err != nil {
		return nil, err
	}
	changed, err := f.router.Call(ctx, s.User, askRead, state.Subscriptions.EncodeKey(state.KeyOf(row.Application, row.User, id)))
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(catchUpTimeout)
	for _, contact := range contactsOf(row) {
		want, ok := changed[contactHash(contact)]
		if !ok && len(changed) > 0 {
			continue
		}
		p := f.subscribedPresence(row, s.User, contact)
		for ok && fingerprint(p) != want && time.Now().Before(deadline) {
			time.Sleep(catchUpStep)
			p = f.subscribedPresence(row, s.User, contact)
		}
		all = append(all, p)
	}
	return all, nil
}

func contactHash(contact jid.JID) uint64 {
	h := fnv.New64a()
	h.Write([]byte(contact.String()))
	return h.Sum64()
}

func contactsOf(row *state.Subscription) (all []jid.JID) {
	for _, name := range row.GetContacts() {
		if contact, err := jid.Parse(name); err == nil {
			all = append(all, contact)
		}
	}
	return all
}
