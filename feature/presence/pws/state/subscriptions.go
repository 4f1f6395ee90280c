package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	peers "muster/feature/identity/peers/state"
	"muster/feature/presence/pws/state/pwspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// Limits of endpoints and subscriptions.
const (
	MaxEndpoints        = 20        // of one application
	MaxURL              = 2048      // bytes
	MaxSubscriptions    = 50        // of one user session
	MaxContacts         = 5000      // of one subscription, as in Cisco IM and Presence
	maxSubscriptionSize = 512 << 10 // bytes
)

// The changes of endpoints and subscriptions; pws.proto describes them.
type (
	EndpointChange     = pwspb.SetEndpoint
	SubscriptionChange = pwspb.SetSubscription
)

// EndpointEntry registers, renews or unregisters an endpoint. Its result is read with ResultID.
// Faults: Unauthorized, NotFound, Overloaded if the application has MaxEndpoints.
func EndpointEntry(c *EndpointChange) *log.Entry { return log.New(log.PWSEndpoint, c) }

// SubscriptionEntry creates, changes or deletes a subscription; one without contacts is deleted. Its result is read with
// ResultID. Faults: Unauthorized, NotFound, Gone for an unknown endpoint, TooLarge for too many contacts,
// Overloaded if the session has MaxSubscriptions.
func SubscriptionEntry(c *SubscriptionChange) *log.Entry { return log.New(log.PWSSubscription, c) }

// ExpireEntry deletes expired endpoints and subscriptions.
func ExpireEntry() *log.Entry { return log.New(log.PWSExpire, &pwspb.Expire{}) }

// ResultID returns the ID in the result of an EndpointEntry or SubscriptionEntry.
func ResultID(value []byte) uint32 {
	if len(value) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(value)
}

// SubscriptionKey identifies a subscription. Its ID is decimal.
type SubscriptionKey struct{ User, Application, ID string }

// KeyOf returns the key of a subscription.
func KeyOf(application, user string, id uint32) SubscriptionKey {
	return SubscriptionKey{user, application, strconv.FormatUint(uint64(id), 10)}
}

// GetEndpoint returns an endpoint, which may have expired; nil if there is none.
func GetEndpoint(r fsm.Reader, id uint32) *Endpoint { return orNil(Endpoints.Get(r, id)) }

// GetSubscription returns a subscription, which may have expired; nil if there is none.
func GetSubscription(r fsm.Reader, key SubscriptionKey) *Subscription {
	return orNil(Subscriptions.Get(r, key))
}

// HasSubscription reports whether any user session of an application has a subscription with this ID.
func HasSubscription(r fsm.Reader, application string, id uint32) bool {
	for key := range Subscriptions.Keys(r) {
		if key == KeyOf(application, key.User, id) {
			return true
		}
	}
	return false
}

func setEndpoint(tx *fsm.Tx, body *EndpointChange) error {
	if err := checkSession(tx, body.Session); err != nil {
		return err
	}
	app := body.Session.Application
	refuse := func(code fault.Code, text string) error { return fault.New(code, "pws.endpoint", app, text) }
	row := GetEndpoint(tx, body.Id)
	switch {
	case body.Id == 0 && (body.Url == "" || len(body.Url) > MaxURL || body.Seconds == 0):
		return refuse(fault.BadRequest, "an endpoint needs a URL and an expiry")
	case body.Id == 0:
		row = &Endpoint{Id: 1, Application: app, Url: body.Url}
		own := 0
		for other := range Endpoints.Values(tx) {
			if other.Id == row.Id { // the lowest free ID: sample clients read only its last digit
				row.Id++
			}
			if other.Application == app {
				own++
			}
		}
		if own >= MaxEndpoints {
			return refuse(fault.Overloaded, "an application can register at most 20 endpoints")
		}
	case row == nil || row.Application != app:
		return refuse(fault.NotFound, "there is no such endpoint")
	case body.Seconds == 0:
		Endpoints.Delete(tx, row.Id)
		deleteSubscriptions(tx, func(s *Subscription) bool { return s.Endpoint == row.Id })
		return nil
	}
	row.Expires = tx.Time().Unix() + int64(body.Seconds)
	Endpoints.Put(tx, row.Id, row)
	tx.SetResult(binary.BigEndian.AppendUint32(nil, row.Id))
	return nil
}

func setSubscription(tx *fsm.Tx, body *SubscriptionChange) error {
	if err := checkSession(tx, body.Session); err != nil {
		return err
	}
	app, user := body.Session.Application, body.Session.User
	refuse := func(code fault.Code, text string) error { return fault.New(code, "pws.subscription", app, text) }
	row := GetSubscription(tx, KeyOf(app, user, body.Id))
	switch {
	case user == "" || body.Id == 0 && (body.Seconds == 0 || body.Endpoint == 0):
		return refuse(fault.BadRequest, "a subscription needs a user, an endpoint and an expiry")
	case body.Id == 0 && Subscriptions.Range(tx, user, app).Count() >= MaxSubscriptions:
		return refuse(fault.Overloaded, "a session can have at most 50 subscriptions")
	case body.Id == 0:
		own := GetSession(tx, app, "")
		own.LastSubscription++
		Sessions.Put(tx, sessionKey{"", app}, own)
		row = &Subscription{Id: own.LastSubscription, Application: app, User: user}
	case row == nil:
		return refuse(fault.NotFound, "there is no such subscription")
	}
	if body.Endpoint != 0 {
		if GetEndpoint(tx, body.Endpoint).GetApplication() != app {
			return refuse(fault.Gone, "there is no such endpoint")
		}
		row.Endpoint = body.Endpoint
	}
	if body.Seconds != 0 {
		row.Expires = tx.Time().Unix() + int64(body.Seconds)
	}
	before := &Subscription{Contacts: slices.Clone(row.Contacts), Identities: row.Identities}
	row.Identities = nil // they do not count toward the size limit
	slices.Sort(body.Remove)
	row.Contacts = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(append(row.Contacts, body.Add...)))), func(c string) bool {
		_, removed := slices.BinarySearch(body.Remove, c)
		return removed
	})
	key := KeyOf(app, user, row.Id)
	switch {
	case body.Delete || len(row.Contacts) == 0:
		Subscriptions.Delete(tx, key)
	case len(row.Contacts) > MaxContacts || proto.Size(row) > maxSubscriptionSize:
		return refuse(fault.TooLarge, "a subscription can have at most 5000 contacts and 512 KiB")
	default:
		if tx.Version() >= sinceIdentities {
			bindContacts(tx, row, before, body.Add)
		}
		Subscriptions.Put(tx, key, row)
	}
	tx.SetResult(binary.BigEndian.AppendUint32(nil, row.Id))
	return nil
}

// sinceIdentities is the cluster version from which a subscription stores its contacts' identities.
const sinceIdentities log.ClusterVersion = 6

// bindContacts binds added contacts, and those of unknown identity, to the accounts that have their JIDs now.
func bindContacts(r fsm.Reader, row, before *Subscription, added []string) {
	slices.Sort(added)
	for _, contact := range row.Contacts {
		identity := identityOf(before, contact)
		if _, isAdded := slices.BinarySearch(added, contact); isAdded || identity == 0 {
			identity = cmp.Or(peers.HolderIdentity(r, contact), identity)
		}
		row.Identities = append(row.Identities, identity)
	}
}

func identityOf(s *Subscription, contact string) uint64 {
	if i, ok := slices.BinarySearch(s.Contacts, contact); ok {
		return peers.At(s.Identities, i)
	}
	return 0
}

// Reassigned reports whether a contact's JID has passed to another account since it was added to a subscription.
func Reassigned(r fsm.Reader, s *Subscription, contact string) bool {
	return peers.Reassigned(r, contact, identityOf(s, contact))
}

func expire(tx *fsm.Tx, _ *pwspb.Expire) error {
	now, deleted := tx.Time().Unix(), map[uint32]bool{}
	for e := range Endpoints.Values(tx) {
		if e.Expires <= now {
			deleted[e.Id] = true
			Endpoints.Delete(tx, e.Id)
		}
	}
	deleteSubscriptions(tx, func(s *Subscription) bool { return s.Expires <= now || deleted[s.Endpoint] })
	return nil
}

func deleteSubscriptions(tx *fsm.Tx, ended func(*Subscription) bool) {
	for key, s := range Subscriptions.All(tx) {
		if ended(s) {
			Subscriptions.Delete(tx, key)
		}
	}
}
