// Package state stores bot accounts, their tokens and incoming webhooks in the control log.
//
// Callers: the bots feature proposes and reads; the rooms' handlers report removed owners and destroyed rooms.
//
// Invariants: an existing account never becomes a bot; only the hash of a secret is stored; a credential ends in the
// entry that removes the right behind it, and never works again.
package state

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"

	"muster/feature/identity/bots/state/botspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Since is the cluster version that introduces bots.
const Since = 6

// Suffix ends the local part of every bot's JID, so that no client shows a bot under a user's name.
const Suffix = "-bot"

// Tables of this module.
var (
	accounts    = fsm.NewTable[string, *botspb.BotRow]("bots.accounts", fsm.ByKey(1, fsm.WithAccount, fsm.Credential)).Since(Since)
	Credentials = fsm.NewTable[string, *Credential]("bots.credentials", fsm.Naming(fsm.WithAccount, fsm.Credential)).Since(Since) // by ID
	byJID       = fsm.NewTable[jidKey, fsm.None]("bots.jids", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(Since)
)

// jidKey lists a credential under its account or its target.
type jidKey struct{ JID, ID string }

// Ownership reports whether a persistent room exists, and whether a user is one of its owners.
type Ownership func(r fsm.Reader, room, user string) (exists, owner bool)

// Module returns the module of bots.
func Module(rooms Ownership) fsm.Module {
	return fsm.Module{
		Name:         "feature/identity/bots/state",
		Tables:       []fsm.AnyTable{accounts, Credentials, byJID},
		Handlers:     map[log.Kind]fsm.Handler{log.BotCreate: fsm.Handle(create), log.BotGrant: fsm.Handle(rooms.grant), log.BotRevoke: fsm.Handle(revoke), log.BotUsage: fsm.Handle(report)},
		UserDeleted:  userDeleted,
		UserRevoked:  userRevoked,
		UserRenamed:  userRenamed,
		UserRetained: user.KeepRow(accounts),
		UserRestored: userRestored,
		Revoked:      rooms.revoked,
	}
}

// CreateEntry creates a bot and its account. random has 32 bytes.
func CreateEntry(jid, name string, random []byte) *log.Entry {
	return log.New(log.BotCreate, &botspb.Create{Jid: fsm.Text(jid), Name: fsm.Text(name), Random: random})
}

// BotID returns a bot's permanent ID, or 0 if the JID is not a bot's.
func BotID(r fsm.Reader, jid string) uint64 { return accounts.Value(r, jid).Id }

// salt marks the verifiers of a bot, which match no password. Export files contain it, so it never changes.
const salt = "bot account salt"

// WasBot reports whether an exported account was a bot.
func WasBot(u user.User) bool { return string(u.SHA256.Salt) == salt && checkJID(u.Name) == nil }

// Bots returns the JIDs of all bots.
func Bots(r fsm.Reader) []string { return slices.Collect(accounts.Keys(r)) }

// InUse reports whether the cluster has a bot or a webhook.
func InUse(r fsm.Reader) bool { return !accounts.Range(r).Empty() || !Credentials.Range(r).Empty() }

func checkJID(jid string) error {
	if !strings.Contains(jid, Suffix+"@") {
		return fault.New(fault.BadRequest, "bot.create", jid, "a bot's user name must end in -bot, as in alerts-bot@example.com")
	}
	return nil
}

func create(tx *fsm.Tx, body *botspb.Create) error {
	if err := checkJID(body.Jid); err != nil {
		return err
	}
	if len(body.Random) != sha256.Size {
		return fault.New(fault.BadRequest, "bot.create", body.Jid, "malformed password verifier")
	}
	// Without verifiers, the LDAP directory would decide who logs in to the account.
	unusable := func(size int) user.Verifier {
		return user.Verifier{Iterations: 4096, Salt: []byte(salt), StoredKey: body.Random[:size], ServerKey: body.Random[:size]}
	}
	account := user.User{Name: body.Jid, DisplayName: body.Name, IM: true, SHA256: unusable(32), SHA1: unusable(20)}
	for _, m := range tx.Modules() {
		if createUser := m.Handlers[log.UserCreate]; createUser != nil {
			if err := createUser(tx, user.CreateEntry(account)); err != nil {
				return err
			}
		}
	}
	accounts.Put(tx, body.Jid, &botspb.BotRow{Id: tx.Number(), PasswordKey: account.PasswordKey()})
	return nil
}

func userDeleted(tx *fsm.Tx, name string) error {
	if BotID(tx, name) != 0 {
		accounts.Delete(tx, name)
	}
	TargetDeleted(tx, name)
	endAll(tx, name, "its account was deleted or moved to another cluster")
	return nil
}

func userRestored(tx *fsm.Tx, alias, name string) error {
	for _, k := range user.TakeKept(tx, alias, accounts.Name()) {
		if err := checkJID(name); err != nil {
			return err
		}
		accounts.Bytes().Put(tx, []byte(name), k.Value)
	}
	return nil
}

func userRevoked(tx *fsm.Tx, name string, lost fsm.Rights, _ string) {
	if row, ok := accounts.Get(tx, name); ok {
		if u, _ := user.Get(tx, name); !bytes.Equal(u.PasswordKey(), row.PasswordKey) {
			accounts.Delete(tx, name)
			lost = user.AllRights
		}
	}
	if lost&user.RightLogin != 0 {
		endAll(tx, name, "its account was disabled, moved or given a new password")
	}
}

func userRenamed(tx *fsm.Tx, from, to string) error {
	if BotID(tx, from) != 0 {
		if err := checkJID(to); err != nil {
			return err
		}
		accounts.Move(tx, from, to)
	}
	for _, c := range Naming(tx, from) {
		remove(tx, c)
		if c.Account == from {
			c.Account = to
		}
		if c.Target == from {
			c.Target = to
		}
		save(tx, c)
	}
	return nil
}
