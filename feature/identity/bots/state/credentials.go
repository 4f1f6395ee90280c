package state

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"muster/feature/identity/bots/state/botspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of credentials. Ended webhooks count until they are revoked, except toward MaxPerOwner.
const (
	MaxCredentials = 10_000 // in the cluster: lists and the alarm scan them
	MaxPerTarget   = 20
	MaxPerOwner    = 100 // so that one user cannot use up the cluster's
)

// Credential is a webhook, or a bot's token if it has no target.
type Credential = botspb.Credential

// GrantEntry stores a credential. A token replaces its bot's previous one.
func GrantEntry(c *Credential) *log.Entry { return log.New(log.BotGrant, c) }

// RevokeEntry deletes a credential.
func RevokeEntry(id string) *log.Entry {
	return log.New(log.BotRevoke, &botspb.Revoke{Id: fsm.Text(id)})
}

// Get returns a credential, or nil.
func Get(r fsm.Reader, id string) *Credential {
	if c, ok := Credentials.Get(r, id); ok {
		return c
	}
	return nil
}

// All returns every credential.
func All(r fsm.Reader) []*Credential { return slices.Collect(Credentials.Values(r)) }

// Naming returns the credentials whose account or target is a JID.
func Naming(r fsm.Reader, jid string) (all []*Credential) {
	for key := range byJID.Keys(r, jid) {
		if c := Get(r, key.ID); c != nil { // outside a handler, it may just have been revoked
			all = append(all, c)
		}
	}
	return all
}

// TokenOf returns a bot's token, or nil.
func TokenOf(r fsm.Reader, bot string) *Credential {
	for _, c := range Naming(r, bot) {
		if c.Target == "" {
			return c
		}
	}
	return nil
}

func save(tx *fsm.Tx, c *Credential) {
	Credentials.Put(tx, c.Id, c)
	for _, jid := range []string{c.Account, c.Target} {
		if jid != "" {
			byJID.Add(tx, jidKey{jid, c.Id})
		}
	}
}

func remove(tx *fsm.Tx, c *Credential) {
	Credentials.Delete(tx, c.Id)
	byJID.Delete(tx, jidKey{c.Account, c.Id})
	byJID.Delete(tx, jidKey{c.Target, c.Id})
}

// end disables a credential for good. A webhook stays listed with the reason, because its sender probably still uses it.
func end(tx *fsm.Tx, c *Credential, reason string) {
	remove(tx, c)
	if c.Target != "" {
		c.Account, c.Ended = "", reason
		save(tx, c)
	}
}

func endAll(tx *fsm.Tx, account, reason string) {
	for _, c := range Naming(tx, account) {
		if c.Account == account {
			end(tx, c, reason)
		}
	}
}

// OwnerRemoved ends the webhooks that a user created as a room's owner.
func OwnerRemoved(tx *fsm.Tx, room, owner string) {
	for _, c := range Naming(tx, room) {
		if c.ByOwner && c.Account == owner {
			end(tx, c, "its creator lost ownership of the room")
		}
	}
}

// TargetDeleted deletes the webhooks that post to a room or user.
func TargetDeleted(tx *fsm.Tx, target string) {
	for _, c := range Naming(tx, target) {
		if c.Target == target {
			remove(tx, c)
		}
	}
}

func (rooms Ownership) grant(tx *fsm.Tx, c *Credential) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "bot.grant", c.Target, text) }
	account, _ := user.Get(tx, c.Account)
	isRoom, owner := rooms(tx, c.Target, c.Account)
	if old := TokenOf(tx, c.Account); c.Target == "" && old != nil {
		remove(tx, old)
	}
	siblings := Naming(tx, c.Target)
	switch {
	case c.Id == "" || len(c.Hash) != sha256.Size || Get(tx, c.Id) != nil:
		return refuse(fault.BadRequest, "a credential requires a unique ID and a hash")
	case c.ByOwner && !owner:
		return refuse(fault.Forbidden, "only the owners of a persistent room can manage its webhooks")
	case !c.ByOwner && BotID(tx, c.Account) == 0:
		return refuse(fault.NotFound, c.Account+" is not a bot; create one with muster bot create")
	case !account.Active():
		return refuse(fault.Forbidden, "the account "+c.Account+" is disabled")
	case c.Target != "" && !isRoom && (!user.Exists(tx, c.Target) || BotID(tx, c.Target) != 0):
		return refuse(fault.NotFound, c.Target+" is neither a persistent room nor a user of this cluster")
	case Credentials.Range(tx).Count() >= MaxCredentials, c.ByOwner && len(Naming(tx, c.Account)) >= MaxPerOwner:
		return refuse(fault.TooLarge, fmt.Sprintf("the limit of %d webhooks per creator or %d per cluster is reached; revoke one first", MaxPerOwner, MaxCredentials))
	}
	count := 0
	for _, other := range siblings {
		if other.Target != c.Target {
			continue
		}
		if count++; count == MaxPerTarget {
			return refuse(fault.TooLarge, fmt.Sprintf("%s already has %d webhooks; revoke one first", c.Target, MaxPerTarget))
		}
		if other.Ended == "" && strings.EqualFold(other.Name, c.Name) {
			return refuse(fault.Conflict, "a webhook with this name already exists; revoke it or choose another name")
		}
	}
	c.Created = tx.Time().Unix()
	save(tx, c)
	return nil
}

func revoke(tx *fsm.Tx, body *botspb.Revoke) error {
	c := Get(tx, body.Id)
	if c == nil {
		return fault.New(fault.NotFound, "webhook.revoke", "", "no webhook has this ID")
	}
	remove(tx, c)
	return nil
}

// revoked is fsm.Module.Revoked.
func (rooms Ownership) revoked(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	if c.Table != Credentials {
		return none
	}
	before, _ := Credentials.Before(c)
	after, _ := Credentials.After(c)
	restored := Get(h.Restored, Credentials.KeyOf(c))
	switch isRoom, _ := rooms(h.Later, before.Target, before.Account); {
	case restored.GetAccount() == "" || after.Account != "" || h.JID(before.Account) == "":
	case restored.Target == "":
		return fsm.Revokes(restored.Account, "the bot's token was revoked", RevokeEntry(restored.Id))
	case isRoom || user.Exists(h.Later, before.Target): // else it ended with its target, which the restore brings back
		return fsm.Revokes(restored.Id, "the webhook for "+restored.Target+" was revoked", RevokeEntry(restored.Id))
	}
	return none
}
