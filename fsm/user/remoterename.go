package user

import (
	"encoding/binary"
	"slices"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/jid"
	"muster/log"
)

// renameCursors stores, for each peer cluster, the sequence number of its last user rename that this cluster has
// applied.
var renameCursors = fsm.NewTable("user.rename-cursors").Since(SinceRename) // peer cluster ID → sequence number of the last applied rename

// RemoteRename is the rename or the deletion of a peer cluster's user.
type RemoteRename struct {
	Position uint64   // sequence number, which increases with each rename in the peer cluster
	From, To string   // old and new bare JID; To is empty if the user was deleted; if both are empty, only the sequence number is recorded
	Contacts []string // local users who may have the old JID in their rosters or archives
}

// RemoteRenamesEntry returns the log entry that updates this cluster after a peer cluster has renamed or deleted users.
// A rename replaces the JID in this cluster's rosters, lists, MUC rooms and messages. A deletion removes the user's
// subscriptions, affiliations and other rights here. Local accounts are not affected.
//
// Each item is applied once, in order. The entry stops early at a JID whose messages are still being moved or purged.
// RenameCursor reports how far it got.
func RemoteRenamesEntry(peer string, renames []RemoteRename) *log.Entry {
	body := &userpb.RemoteRenames{Peer: peer}
	for _, r := range renames {
		body.Renames = append(body.Renames, &userpb.Rename{From: r.From, To: r.To, Index: r.Position, Contacts: r.Contacts})
	}
	return log.New(log.UserRemoteRenames, body)
}

// RenameCursor returns the sequence number of the last user rename from the given peer cluster that this cluster has
// applied.
func RenameCursor(r fsm.Reader, peer string) uint64 {
	if b, ok := r.Get(renameCursors, []byte(peer)); ok {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// IsAccountJID reports whether name is a normalized name@domain.
func IsAccountJID(name string) bool {
	j, err := jid.Parse(name)
	return err == nil && j.Local != "" && j.IsBare() && j.String() == name
}

func (h Hooks) remoteRenames(tx *fsm.Tx, e *log.Entry) error {
	var body userpb.RemoteRenames
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	for _, r := range body.Renames {
		if r.Index <= RenameCursor(tx, body.Peer) {
			continue
		}
		r.Contacts = slices.DeleteFunc(r.Contacts, func(name string) bool { return !Exists(tx, name) })
		if Exists(tx, r.From) && isShelved(tx, r.From) {
			if err := h.followShelved(tx, r.From, r.To); err != nil {
				return err
			}
		} else if IsAccountJID(r.From) && r.To == "" && !Exists(tx, r.From) {
			if err := h.deleteContact(tx, r.From, r.Contacts); err != nil {
				return err
			}
		} else if IsAccountJID(r.From) && IsAccountJID(r.To) && r.From != r.To && !Exists(tx, r.From) && !Exists(tx, r.To) {
			if !MessagesSettled(tx, r.From) || !MessagesSettled(tx, r.To) {
				break
			}
			if err := h.renameContact(tx, r); err != nil {
				return err
			}
		} else if IsAccountJID(r.From) && !Exists(tx, r.From) && becomesDuplicate(tx, r.To) {
			putHandover(tx, r.From, tx.Time().UnixNano(), false)
			if err := h.shelveRenamed(tx, r.From, r.To); err != nil {
				return err
			}
		}
		tx.Put(renameCursors, []byte(body.Peer), binary.BigEndian.AppendUint64(nil, r.Index))
	}
	return nil
}

func (h Hooks) renameContact(tx *fsm.Tx, r *userpb.Rename) error {
	if err := h.vacate(tx, r.From, r.To); err != nil {
		return err
	}
	copyHandover(tx, r.From, r.To)
	for _, fn := range h.RenameContact {
		if err := fn(tx, r.From, r.To, r.Contacts); err != nil {
			return err
		}
	}
	tx.Move(departed, []byte(r.From), []byte(r.To))
	pending := &userpb.Rename{From: r.From, To: r.To, Index: tx.Index(), Time: tx.Time().UnixNano(), Contacts: r.Contacts}
	tx.Save(RenameTable, []byte(r.From), pending)
	tx.Save(RenameTable, []byte(r.To), pending)
	release(tx, r.From)
	return nil
}

func (h Hooks) deleteContact(tx *fsm.Tx, name string, contacts []string) error {
	for _, fn := range h.DeleteContact {
		if err := fn(tx, name, contacts); err != nil {
			return err
		}
	}
	config.RemoveUser(tx, name)
	if !IsPlaceholder(name) {
		putHandover(tx, name, tx.Time().UnixNano(), false)
	}
	return nil
}
