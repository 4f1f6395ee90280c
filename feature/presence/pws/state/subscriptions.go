package state

import (
	"bytes"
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

func endpointKey(id uint32) []byte { return binary.BigEndian.AppendUint32(nil, id) }

// SubscriptionKey returns a subscription's key in SubscriptionTable.
func SubscriptionKey(application, user string, id uint32) string {
	return string(fsm.Key(user, application, strconv.FormatUint(uint64(id), 10)))
}

// GetEndpoint returns an endpoint, which may have expired; nil if there is none.
func GetEndpoint(r fsm.Reader, id uint32) *Endpoint {
	if e := (&Endpoint{}); fsm.Load(r, EndpointTable, endpointKey(id), e) {
		return e
	}
	return nil
}

// Endpoints returns all endpoints in order of ID.
func Endpoints(r fsm.Reader) (all []*Endpoint) {
	for _, e := range fsm.Rows[Endpoint](r, EndpointTable, nil) {
		all = append(all, e)
	}
	return all
}

// GetSubscription returns the subscription with a SubscriptionKey, which may have expired; nil if there is none.
func GetSubscription(r fsm.Reader, key string) *Subscription {
	if s := (&Subscription{}); fsm.Load(r, SubscriptionTable, []byte(key), s) {
		return s
	}
	return nil
}

// EachSubscription calls fn for all subscriptions in order of user, until it returns false.
func EachSubscription(r fsm.Reader, fn func(*Subscription) bool) {
	r.Scan(SubscriptionTable, nil, nil, func(_, v []byte) bool {
		s := &Subscription{}
		fsm.Decode(SubscriptionTable, v, s)
		return fn(s)
	})
}

// HasSubscription reports whether any user session of an application has a subscription with this ID.
func HasSubscription(r fsm.Reader, application string, id uint32) (found bool) {
	suffix := []byte(SubscriptionKey(application, "", id))
	r.Scan(SubscriptionTable, nil, nil, func(k, _ []byte) bool {
		found = bytes.HasSuffix(k, suffix)
		return !found
	})
	return found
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
		for _, other := range Endpoints(tx) {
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
		tx.Delete(EndpointTable, endpointKey(row.Id))
		deleteSubscriptions(tx, func(s *Subscription) bool { return s.Endpoint == row.Id })
		return nil
	}
	row.Expires = tx.Time().Unix() + int64(body.Seconds)
	tx.Save(EndpointTable, endpointKey(row.Id), row)
	tx.SetResult(endpointKey(row.Id))
	return nil
}

func setSubscription(tx *fsm.Tx, body *SubscriptionChange) error {
	if err := checkSession(tx, body.Session); err != nil {
		return err
	}
	app, user := body.Session.Application, body.Session.User
	refuse := func(code fault.Code, text string) error { return fault.New(code, "pws.subscription", app, text) }
	row := GetSubscription(tx, SubscriptionKey(app, user, body.Id))
	switch {
	case user == "" || body.Id == 0 && (body.Seconds == 0 || body.Endpoint == 0):
		return refuse(fault.BadRequest, "a subscription needs a user, an endpoint and an expiry")
	case body.Id == 0 && len(fsm.Keys(tx, SubscriptionTable, fsm.Prefix(user, app))) >= MaxSubscriptions:
		return refuse(fault.Overloaded, "a session can have at most 50 subscriptions")
	case body.Id == 0:
		own := GetSession(tx, app, "")
		own.LastSubscription++
		tx.Save(SessionTable, fsm.Key("", app), own)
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
	key := []byte(SubscriptionKey(app, user, row.Id))
	switch {
	case body.Delete || len(row.Contacts) == 0:
		tx.Delete(SubscriptionTable, key)
	case len(row.Contacts) > MaxContacts || proto.Size(row) > maxSubscriptionSize:
		return refuse(fault.TooLarge, "a subscription can have at most 5000 contacts and 512 KiB")
	default:
		if tx.Version() >= sinceIdentities {
			bindContacts(tx, row, before, body.Add)
		}
		tx.Save(SubscriptionTable, key, row)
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

func expire(tx *fsm.Tx, e *log.Entry) error {
	if err := e.Unmarshal(&pwspb.Expire{}); err != nil {
		return err
	}
	now, deleted := tx.Time().Unix(), map[uint32]bool{}
	for _, e := range Endpoints(tx) {
		if e.Expires <= now {
			deleted[e.Id] = true
			tx.Delete(EndpointTable, endpointKey(e.Id))
		}
	}
	deleteSubscriptions(tx, func(s *Subscription) bool { return s.Expires <= now || deleted[s.Endpoint] })
	return nil
}

func deleteSubscriptions(tx *fsm.Tx, ended func(*Subscription) bool) {
	var keys []string
	EachSubscription(tx, func(s *Subscription) bool {
		if ended(s) {
			keys = append(keys, SubscriptionKey(s.Application, s.User, s.Id))
		}
		return true
	})
	for _, key := range keys {
		tx.Delete(SubscriptionTable, []byte(key))
	}
}
