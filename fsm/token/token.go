// Package token derives FAST login tokens (XEP-0484) and stores their revocations. With such a token, a client
// reauthenticates in one round trip. Tokens are never stored. Each is computed from the cluster secret, the user and
// client (see Owner) and the day of issue. Any node can therefore verify a token without coordination (ADR 10).
//
// Callers: the XMPP client adapter derives tokens and reads revocations. The node proposes revocations. Package
// fsm/user calls the hooks DisableUser and DeleteUser, which revoke all of a user's tokens.
//
// Invariants:
//   - A revoked token never becomes valid again.
//   - A client's row holds a cutoff day. The client's tokens issued before that day are revoked.
//   - A user's row holds a cutoff day for all of the user's clients. It also holds the generation: the log index at
//     which all of the user's tokens were last revoked.
//   - A user has at most MaxClients client rows. Beyond that, the client that has been inactive longest loses its
//     tokens.
package token

import (
	"time"

	"muster/fsm"
	"muster/fsm/token/tokenpb"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of FAST login tokens (XEP-0484) and their revocations.
const (
	MaxClients = 32 // maximum number of a user's clients that have their own record of revoked login tokens; see evictClients
	MaxDays    = 90 // maximum token lifetime in days
	MaxAhead   = 32 // how many days in the future a revocation's cutoff day may be; the cutoff is exclusive, so revoking today's tokens takes a future day
)

const day = 24 * time.Hour

var (
	clientTable = fsm.NewTable[clientKey, *tokenpb.ClientRow]("token.clients", fsm.ByKey(1, fsm.WithAccount, fsm.Credential))
	userTable   = fsm.NewTable[string, *tokenpb.UserRow]("token.users", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)) // the revocations that apply to all of a user's clients
)

type clientKey struct {
	User  string
	Agent Agent
}

// Module returns the state machine module that stores FAST token revocations.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "fsm/token",
		Tables:   []fsm.AnyTable{clientTable, userTable},
		Handlers: map[log.Kind]fsm.Handler{log.TokenRevoke: fsm.Handle(revoke)},
		Revoked:  revoked,

		UserDeleted: DeleteUser, UserDisabled: DisableUser,
		UserRenamed: func(tx *fsm.Tx, _, to string) error { return DisableUser(tx, to) }, // revokes any tokens that were issued for the new JID in the past
	}
}

// DayOf returns the day number of t: the count of whole UTC days since the Unix epoch.
func DayOf(t time.Time) uint32 { return uint32(max(t.Unix(), 0) / int64(day/time.Second)) }

// EndOf returns the time at which day number d (see DayOf) ends.
func EndOf(d uint32) time.Time { return time.Unix(int64(d+1)*int64(day/time.Second), 0).UTC() }

// Revocation invalidates the FAST login tokens that one client of a user received before a given day.
type Revocation struct {
	User   string // bare JID
	Agent  Agent
	Before uint32 // tokens issued before this day number (see DayOf) are revoked
}

// RevokeEntry returns the log entry that revokes a client's login tokens issued before the cutoff day v.Before. If a
// later cutoff day is already stored, that day stays in force, so a revocation is never undone.
func RevokeEntry(v Revocation) *log.Entry {
	return log.New(log.TokenRevoke, &tokenpb.Void{User: fsm.Text(v.User), Agent: v.Agent[:], Before: v.Before})
}

// RevokeAllEntry returns the log entry that revokes the login tokens of all of a user's clients.
func RevokeAllEntry(name string) *log.Entry {
	return log.New(log.TokenRevoke, &tokenpb.Void{User: fsm.Text(name)})
}

// Validity holds the data that decides which of a client's FAST login tokens are revoked.
type Validity struct {
	Generation uint64 // changes when all of the user's tokens are revoked
	Before     uint32 // tokens issued before this day are revoked
}

// ValidityOf returns the data needed to check whether a client's FAST login tokens are revoked. It returns the zero
// value if none were ever revoked.
func ValidityOf(r fsm.Reader, name string, agent Agent) Validity {
	all, one := userTable.Value(r, name), clientTable.Value(r, clientKey{name, agent})
	return Validity{Generation: all.Generation, Before: max(all.Before, one.Before)}
}

// DisableUser revokes all of a user's FAST login tokens. Package fsm/user calls it when the account is disabled (see
// user.Hooks).
func DisableUser(tx *fsm.Tx, name string) error {
	clientTable.DeleteAll(tx, name)
	userTable.Put(tx, name, &tokenpb.UserRow{Generation: tx.Index()})
	return nil
}

// DeleteUser deletes the records of a user's revoked login tokens. It is a hook for user.Hooks. The old tokens do not
// work for a later account with the same JID, because each token also depends on the account's password and creation
// time.
func DeleteUser(tx *fsm.Tx, name string) error {
	clientTable.DeleteAll(tx, name)
	userTable.Delete(tx, name)
	return nil
}

// revoke is the handler of RevokeEntry.
func revoke(tx *fsm.Tx, body *tokenpb.Void) error {
	today := DayOf(tx.Time())
	all := len(body.Agent) == 0 && tx.Version() >= log.RevokeTokens
	switch {
	case len(body.Agent) != len(Agent{}) && !all:
		return fault.New(fault.BadRequest, "token.void", body.User, "a client is named by a UUID")
	case body.Before > today+MaxAhead:
		return fault.New(fault.NotAcceptable, "token.void", body.User, "that day is too far ahead")
	case !user.Exists(tx, body.User):
		return fault.New(fault.NotFound, "token.void", body.User, "no such user")
	case all:
		clientTable.DeleteAll(tx, body.User)
		userTable.Put(tx, body.User, &tokenpb.UserRow{Generation: tx.Index(), Before: today})
		return nil
	}
	agent := Agent(body.Agent)
	if body.Before <= ValidityOf(tx, body.User, agent).Before {
		return nil
	}
	key := clientKey{body.User, agent}
	if !clientTable.Has(tx, key) {
		evictClients(tx, body.User, today)
	}
	clientTable.Put(tx, key, &tokenpb.ClientRow{Before: body.Before})
	return nil
}

// evictClients makes room for one more row in a user's per-client revocations (see MaxClients). Each row holds a cutoff
// day: the client's login tokens issued before that day are revoked.
//
// evictClients first deletes the rows whose revoked tokens have expired anyway. If that is not enough, it deletes the
// row with the oldest cutoff, which belongs to the longest inactive client. That cutoff then applies to all of the
// user's clients, so that no revoked token becomes valid again.
func evictClients(tx *fsm.Tx, name string, today uint32) {
	lowest, left := uint32(0), 0
	for key, client := range clientTable.All(tx, name) {
		if client.Before+MaxDays < today {
			clientTable.Delete(tx, key)
			continue
		}
		left++
		if lowest == 0 || client.Before < lowest {
			lowest = client.Before
		}
	}
	if left < MaxClients {
		return
	}

	row := userTable.Value(tx, name)
	row.Before = max(row.Before, lowest)
	userTable.Put(tx, name, row)
	for key, client := range clientTable.All(tx, name) {
		if client.Before <= row.Before {
			clientTable.Delete(tx, key)
		}
	}
}

// revoked is fsm.Module.Revoked.
func revoked(h fsm.History, c fsm.Change) fsm.Revocation {
	if c.After == nil {
		return fsm.Revocation{}
	}
	if c.Table == userTable {
		return revokedAll(h, c)
	}
	key := clientTable.KeyOf(c)
	name := h.JID(key.User)
	if name == "" {
		return fsm.Revocation{}
	}
	row, _ := clientTable.After(c)
	return fsm.Revokes(name, "a FAST token was revoked", RevokeEntry(Revocation{name, key.Agent, row.Before}))
}

// revokedAll repeats a RevokeAllEntry, which alone sets a new generation together with a cutoff day.
func revokedAll(h fsm.History, c fsm.Change) fsm.Revocation {
	before, _ := userTable.Before(c)
	after, _ := userTable.After(c)
	name := h.JID(userTable.KeyOf(c))
	if name == "" || after.Generation == before.Generation || after.Before == 0 {
		return fsm.Revocation{}
	}
	return fsm.Revokes(name, "all FAST tokens were revoked", RevokeAllEntry(name))
}
