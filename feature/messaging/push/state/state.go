// Package state stores users' push service registrations (XEP-0357 and Web Push) in replicated state.
//
// Callers: the push feature proposes and reads. Invariants: only existing users have registrations, at most MaxServices
// each; enabling another evicts the oldest.
package state

import (
	"cmp"
	"slices"

	"muster/feature/messaging/push/state/pushpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of one user.
const (
	MaxServices = 20      // a client that is installed anew leaves its earlier one behind
	MaxOptions  = 4 << 10 // bytes of a form
	maxNode     = 1023    // bytes
)

type serviceKey struct{ User, Service, Node string }

// Services holds the registrations.
var Services = fsm.NewTable[serviceKey, *pushpb.Row]("push.services", fsm.ByKey(1, fsm.WithAccount, fsm.Credential))

// Module returns the module of push notifications.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/messaging/push/state",
		Tables:      []fsm.AnyTable{Services},
		Handlers:    map[log.Kind]fsm.Handler{log.PushSet: fsm.Handle(set)},
		UserDeleted: fsm.DeleteRows(Services),
		UserRevoked: revoked,
	}
}

// Service is where one client of a user can be woken.
type Service struct {
	JID      jid.JID
	Node     string
	Resource string   // of the client
	Options  []byte   // canonical form that goes with each notification; nil: none
	Browser  *Browser // nil for an XEP-0357 registration
	index    uint64
}

// EnableEntry has a client woken through a service.
func EnableEntry(u jid.JID, s Service) *log.Entry {
	return log.New(log.PushSet, &pushpb.Set{User: u.Bare().String(), Service: s.JID.String(), Node: fsm.Text(s.Node), Enable: true, Resource: s.Resource, Options: s.Options, Browser: s.Browser})
}

// DisableEntry ends that; for node "" with all nodes of the service.
func DisableEntry(u, service jid.JID, node string) *log.Entry {
	return log.New(log.PushSet, &pushpb.Set{User: u.Bare().String(), Service: service.String(), Node: fsm.Text(node)})
}

// List returns a user's XEP-0357 registrations in order of address and node.
func List(r fsm.Reader, u jid.JID) (all []Service) { return listOf(r, u, false) }

// Users returns the user of each registration.
func Users(r fsm.Reader) (all []string) {
	for key := range Services.Keys(r) {
		all = append(all, key.User)
	}
	return all
}

// Registered reports whether a user's registration still exists.
func Registered(r fsm.Reader, u jid.JID, s Service) bool {
	return Services.Has(r, s.key(u.Bare().String()))
}

func (s Service) key(user string) serviceKey { return serviceKey{user, s.JID.String(), s.Node} }

func list(r fsm.Reader, name string) []Service { return Services.Range(r, name).Map(decode) }

func set(tx *fsm.Tx, body *pushpb.Set) error {
	service, err := jid.Parse(body.Service)
	switch {
	case err != nil:
		return fault.New(fault.BadRequest, "push.set", body.Service, "that is no address of a push service")
	case !user.Exists(tx, body.User):
		return fault.New(fault.NotFound, "push.set", body.User, "there is no such user")
	case len(body.Options) > MaxOptions, len(body.Node) > maxNode:
		return fault.New(fault.TooLarge, "push.set", body.User, "the options of the push service are too long")
	}
	if !body.Enable {
		for _, s := range list(tx, body.User) {
			if s.JID == service && (body.Node == "" || s.Node == body.Node) {
				Services.Delete(tx, s.key(body.User))
			}
		}
		return nil
	}
	if tx.Version() < BrowsersSince {
		body.Browser = nil
	}
	Services.Put(tx, serviceKey{body.User, service.String(), body.Node}, &pushpb.Row{Resource: body.Resource, Options: body.Options, Browser: body.Browser, Index: tx.Index()})
	if all := list(tx, body.User); len(all) > MaxServices {
		oldest := slices.MinFunc(all, func(a, b Service) int { return cmp.Compare(a.index, b.index) })
		Services.Delete(tx, oldest.key(body.User))
	}
	return nil
}

// revoked deletes the push registrations of the clients whose login was revoked.
func revoked(tx *fsm.Tx, name string, lost fsm.Rights, keep string) {
	if lost&user.RightLogin == 0 {
		return
	}
	for _, s := range list(tx, name) {
		if keep == "" || s.Resource != keep {
			Services.Delete(tx, s.key(name))
		}
	}
}
