// Package state stores the presence subscriptions of SIP peers, and adds reciprocal subscriptions for users migrated from a
// SIP server.
//
// Callers: feature/federation/sipfederation. Invariants: a dialog's user exists; a watcher has at most MaxDialogs with one user.
package state

import (
	"cmp"
	"slices"
	"time"

	roster "muster/feature/contacts/roster/state"
	pb "muster/feature/federation/sipfederation/state/sipfederationpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/sip/sipdomain"
	"muster/log"
)

// MaxDialogs bounds one watcher's dialogs with one user: one per device, and those that a restart left behind.
// A further one replaces the oldest.
const MaxDialogs = 8

// MaxDialogBytes bounds the stored headers of a dialog.
const MaxDialogBytes = 4 << 10

type dialogKey struct{ User, Watcher, ID string }

// Dialogs holds the inbound subscriptions.
var Dialogs = fsm.NewTable[dialogKey, *pb.Dialog]("sipfederation.dialogs", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(5)

// Module returns the module.
func Module() fsm.Module {
	return fsm.Module{
		Name:        "feature/federation/sipfederation/state",
		Tables:      []fsm.AnyTable{Dialogs, user.ArrivalTable},
		Handlers:    map[log.Kind]fsm.Handler{log.SIPDialogPut: fsm.Handle(put), log.SIPDialogDelete: fsm.Handle(remove), log.SIPUserAdopt: fsm.Handle(adopt)},
		UserDeleted: deleteUser, // also after a rename: the peer subscribed to the old address
	}
}

// PutEntry stores a dialog. Faults: NotFound, TooLarge.
func PutEntry(d *sipdomain.Dialog) *log.Entry {
	row := &pb.Dialog{CallId: fsm.Text(d.CallID), Local: fsm.Text(d.Local), Remote: fsm.Text(d.Remote), Target: fsm.Text(d.Target),
		Event: fsm.Text(d.Event), Seen: d.Seen, Began: d.Began.UnixMilli(), Expires: d.Expires.UnixMilli()}
	for _, route := range d.Routes {
		row.Routes = append(row.Routes, fsm.Text(route))
	}
	return log.New(log.SIPDialogPut, &pb.Put{Key: encodeKey(d.DialogKey), Dialog: row})
}

// DeleteEntry deletes a dialog, unless a SUBSCRIBE with a CSeq above seen has refreshed it.
func DeleteEntry(k sipdomain.DialogKey, seen uint32) *log.Entry {
	return log.New(log.SIPDialogDelete, &pb.Delete{Key: encodeKey(k), Seen: seen})
}

// AdoptEntry mirrors the holders' roster items in the roster of a user in user.ArrivalTable, and removes it from there.
func AdoptEntry(u jid.JID, holders []jid.JID) *log.Entry {
	body := &pb.Adopt{User: u.String()}
	for _, h := range holders {
		body.Holders = append(body.Holders, h.String())
	}
	return log.New(log.SIPUserAdopt, body)
}

func encodeKey(k sipdomain.DialogKey) *pb.Key {
	return &pb.Key{User: k.User.String(), Watcher: k.Watcher.String(), Id: k.ID}
}

func rowKey(k *pb.Key) dialogKey { return dialogKey{k.GetUser(), k.GetWatcher(), k.GetId()} }

// Parse returns the key with its JIDs parsed.
func (k dialogKey) Parse() sipdomain.DialogKey {
	return sipdomain.DialogKey{User: jid.MustParse(k.User), Watcher: jid.MustParse(k.Watcher), ID: k.ID}
}

// Decode converts a row of Dialogs.
func Decode(k sipdomain.DialogKey, row *pb.Dialog) *sipdomain.Dialog {
	return &sipdomain.Dialog{DialogKey: k, CallID: row.CallId, Local: row.Local, Remote: row.Remote, Target: row.Target, Routes: row.Routes,
		Event: row.Event, Seen: row.Seen, Began: time.UnixMilli(row.Began), Expires: time.UnixMilli(row.Expires)}
}

// Get returns a dialog, or nil.
func Get(r fsm.Reader, k sipdomain.DialogKey) *sipdomain.Dialog {
	if row, ok := Dialogs.Get(r, rowKey(encodeKey(k))); ok {
		return Decode(k, row)
	}
	return nil
}

func isUserJID(text string) bool {
	j, err := jid.Parse(text)
	return err == nil && j.Local != "" && j.IsBare() && j.String() == text
}

func put(tx *fsm.Tx, body *pb.Put) error {
	k := body.GetKey()
	if !isUserJID(k.GetWatcher()) || k.GetId() == "" || body.Dialog == nil {
		return fault.New(fault.BadRequest, "sipfederation.put", k.GetUser(), "malformed dialog")
	}
	key := rowKey(k)
	switch {
	case !user.Exists(tx, k.User):
		return fault.New(fault.NotFound, "sipfederation.put", k.User, "no such user")
	case len(fsm.Encode(body.Dialog))+len(k.Id) > MaxDialogBytes:
		return fault.New(fault.TooLarge, "sipfederation.put", k.User, "the dialog's headers are too long")
	}
	type other struct {
		key   dialogKey
		began int64
	}
	var others []other
	for k, row := range Dialogs.All(tx, key.User, key.Watcher) {
		if k != key {
			others = append(others, other{k, row.Began})
		} else if row.Seen > body.Dialog.Seen {
			return nil
		}
	}
	if len(others) >= MaxDialogs {
		Dialogs.Delete(tx, slices.MinFunc(others, func(a, b other) int { return cmp.Compare(a.began, b.began) }).key)
	}
	Dialogs.Put(tx, key, body.Dialog)
	return nil
}

func remove(tx *fsm.Tx, body *pb.Delete) error {
	key := rowKey(body.GetKey())
	if row, ok := Dialogs.Get(tx, key); ok && row.Seen <= body.Seen {
		Dialogs.Delete(tx, key)
	}
	return nil
}

func adopt(tx *fsm.Tx, body *pb.Adopt) error {
	if !user.ArrivalTable.Has(tx, body.User) {
		return nil // done before, or deleted since
	}
	user.ArrivalTable.Delete(tx, body.User)
	for _, holder := range body.Holders {
		if !isUserJID(holder) || holder == body.User || !user.Exists(tx, holder) {
			continue
		}
		if err := roster.Mirror(tx, jid.MustParse(body.User), jid.MustParse(holder)); err != nil {
			return err
		}
	}
	return nil
}

func deleteUser(tx *fsm.Tx, name string) error {
	Dialogs.DeleteAll(tx, name)
	if user.ArrivalTable.Has(tx, name) {
		user.ArrivalTable.Delete(tx, name)
	}
	return nil
}
