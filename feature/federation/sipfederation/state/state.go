// Package state stores the presence subscriptions of SIP peers, and adds reciprocal subscriptions for users migrated from a
// SIP server.
//
// Callers: feature/federation/sipfederation. Invariants: a dialog's user exists; a watcher has at most MaxDialogs with one user.
package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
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

// Dialogs holds the inbound subscriptions.
var Dialogs = fsm.NewTable[[]byte, []byte]("sipfederation.dialogs", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(5) // user, watcher, ID → Dialog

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

func rowKey(k *pb.Key) []byte { return append(fsm.Prefix(k.GetUser(), k.GetWatcher()), k.GetId()...) }

// KeyOf decodes a key of Dialogs.
func KeyOf(key []byte) sipdomain.DialogKey {
	parts := strings.SplitN(string(key), "\x00", 3)
	return sipdomain.DialogKey{User: jid.MustParse(parts[0]), Watcher: jid.MustParse(parts[1]), ID: parts[2]}
}

// Decode decodes a row of Dialogs.
func Decode(k sipdomain.DialogKey, value []byte) *sipdomain.Dialog {
	var row pb.Dialog
	fsm.Decode(Dialogs, value, &row)
	return &sipdomain.Dialog{DialogKey: k, CallID: row.CallId, Local: row.Local, Remote: row.Remote, Target: row.Target, Routes: row.Routes,
		Event: row.Event, Seen: row.Seen, Began: time.UnixMilli(row.Began), Expires: time.UnixMilli(row.Expires)}
}

// Get returns a dialog, or nil.
func Get(r fsm.Reader, k sipdomain.DialogKey) *sipdomain.Dialog {
	if value, ok := r.Get(Dialogs, rowKey(encodeKey(k))); ok {
		return Decode(k, value)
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
	key, value := rowKey(k), fsm.Encode(body.Dialog)
	switch {
	case !user.Exists(tx, k.User):
		return fault.New(fault.NotFound, "sipfederation.put", k.User, "no such user")
	case len(value)+len(k.Id) > MaxDialogBytes:
		return fault.New(fault.TooLarge, "sipfederation.put", k.User, "the dialog's headers are too long")
	}
	type other struct {
		key   []byte
		began int64
	}
	var others []other
	stale := false
	tx.Scan(Dialogs, fsm.Prefix(k.User, k.Watcher), nil, func(k, v []byte) bool {
		var row pb.Dialog
		if fsm.Decode(Dialogs, v, &row); bytes.Equal(k, key) {
			stale = row.Seen > body.Dialog.Seen
		} else {
			others = append(others, other{slices.Clone(k), row.Began})
		}
		return true
	})
	if stale {
		return nil
	}
	if len(others) >= MaxDialogs {
		tx.Delete(Dialogs, slices.MinFunc(others, func(a, b other) int { return cmp.Compare(a.began, b.began) }).key)
	}
	tx.Put(Dialogs, key, value)
	return nil
}

func remove(tx *fsm.Tx, body *pb.Delete) error {
	key := rowKey(body.GetKey())
	if value, ok := tx.Get(Dialogs, key); ok && Decode(sipdomain.DialogKey{}, value).Seen <= body.Seen {
		tx.Delete(Dialogs, key)
	}
	return nil
}

func adopt(tx *fsm.Tx, body *pb.Adopt) error {
	if _, arriving := tx.Get(user.ArrivalTable, []byte(body.User)); !arriving {
		return nil // done before, or deleted since
	}
	tx.Delete(user.ArrivalTable, []byte(body.User))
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
	var keys [][]byte
	tx.Scan(Dialogs, fsm.Prefix(name), nil, func(k, _ []byte) bool {
		keys = append(keys, slices.Clone(k))
		return true
	})
	for _, k := range keys {
		tx.Delete(Dialogs, k)
	}
	if _, arriving := tx.Get(user.ArrivalTable, []byte(name)); arriving {
		tx.Delete(user.ArrivalTable, []byte(name))
	}
	return nil
}
