// Package state stores the announcements that also reach offline users, and the last one that each user has received.
//
// Callers: the announcements feature proposes and reads. Invariants: an announcement is stored once; IDs only grow; a
// user has at most one row, whose ID never decreases.
package state

import (
	"encoding/binary"
	"slices"
	"strconv"
	"time"

	pb "muster/feature/messaging/announcements/state/announcementspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// These limits let all announcements fit into a session's queue at login.
const (
	MaxActive = 20     // unexpired announcements
	maxBytes  = 16_000 // of a subject and body together
)

// Table holds the announcements by ID.
var Table = fsm.NewTable[uint64, *pb.Announcement]("announcements.items", fsm.Impersonal).Since(7)

var (
	received   = fsm.NewTable[string, uint64]("announcements.received", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(7) // user → ID
	counters   = fsm.NewTable[string, uint64]("announcements.counters", fsm.Impersonal).Since(7)                              // lastID → ID; and recipients
	recipients = counters.As[uint64, uint64]()                                                                                // ID → number of recipients
)

const lastID = "last"

var (
	errSize      = fault.Declare("announcement.size", fault.BadRequest, "the announcement is empty or too long")
	errDuplicate = fault.Declare("announcement.duplicate", fault.Conflict, "the same announcement is already stored; withdraw it to send it again")
	errLimit     = fault.Declare("announcement.limit", fault.Conflict, "the limit of %s unexpired announcements is reached; withdraw one first")
	errUnknown   = fault.Declare("announcement.unknown", fault.NotFound, "no stored announcement has this ID; it may have expired")
)

// Module returns the module of announcements.
func Module() fsm.Module {
	return fsm.Module{
		Name:     "feature/messaging/announcements/state",
		Tables:   []fsm.AnyTable{Table, received, counters},
		Handlers: map[log.Kind]fsm.Handler{log.AnnouncementPut: fsm.Handle(put), log.AnnouncementRemove: fsm.Handle(remove), log.AnnouncementDelivered: fsm.Handle(delivered)},
		UserDeleted: func(tx *fsm.Tx, name string) error {
			if Received(tx, name) != 0 {
				received.Delete(tx, name)
			}
			return nil
		},
		UserRenamed: fsm.MoveRows(received),
	}
}

// Announcement is a message to all users.
type Announcement struct {
	ID               uint64
	Subject, Body    string
	Created, Expires time.Time
}

// Recipient is an account, as distinct from other holders of its JID.
type Recipient struct {
	Name    string
	Created int64 // Unix nanoseconds
}

// RecipientOf returns the account that has a JID now.
func RecipientOf(r fsm.Reader, name string) (Recipient, bool) {
	u, ok := user.Get(r, name)
	return Recipient{name, u.Created.UnixNano()}, ok
}

// Receipt says that a user has all announcements up to an ID.
type Receipt struct {
	Recipient
	ID uint64
}

// PutEntry stores an announcement under the next ID, which IDOf reads from the result.
func PutEntry(a Announcement) *log.Entry {
	return log.New(log.AnnouncementPut, &pb.Announcement{Subject: fsm.Text(a.Subject), Body: fsm.Text(a.Body), Created: a.Created.Unix(), Expires: a.Expires.Unix()})
}

// IDOf returns the ID in the result of an accepted PutEntry.
func IDOf(res fsm.Result) uint64 { return binary.BigEndian.Uint64(res.Value) }

// RemoveEntry deletes an announcement. Fault NotFound if there is none with the ID.
func RemoveEntry(id uint64) *log.Entry { return log.New(log.AnnouncementRemove, &pb.Remove{Id: id}) }

// DeliveredEntry records receipts. Repeated ones and those of deleted accounts have no effect.
func DeliveredEntry(receipts ...Receipt) *log.Entry {
	var body pb.Delivered
	for _, r := range receipts {
		body.Receipts = append(body.Receipts, &pb.Receipt{User: r.Name, Account: r.Created, Id: r.ID})
	}
	return log.New(log.AnnouncementDelivered, &body)
}

// All returns the stored announcements, oldest first, including expired ones.
func All(r fsm.Reader) (all []Announcement) {
	for id, row := range Table.All(r) {
		all = append(all, Announcement{id, row.Subject, row.Body, time.Unix(row.Created, 0).UTC(), time.Unix(row.Expires, 0).UTC()})
	}
	return all
}

// Active returns the announcements that have not expired, oldest first.
func Active(r fsm.Reader, now time.Time) []Announcement {
	return slices.DeleteFunc(All(r), func(a Announcement) bool { return !a.Expires.After(now) })
}

// Received returns the ID of the last announcement that a user has received, or 0.
func Received(r fsm.Reader, name string) uint64 { return received.Value(r, name) }

// Recipients returns how many users have received an announcement.
func Recipients(r fsm.Reader, id uint64) uint64 { return recipients.Value(r, id) }

func put(tx *fsm.Tx, body *pb.Announcement) error {
	active := Active(tx, tx.Time())
	switch {
	case body.Body == "" || len(body.Subject)+len(body.Body) > maxBytes:
		return errSize.New("")
	case slices.ContainsFunc(active, func(a Announcement) bool { return a.Subject == body.Subject && a.Body == body.Body }):
		return errDuplicate.New("")
	case len(active) >= MaxActive:
		return errLimit.New("", strconv.Itoa(MaxActive))
	}
	id := counters.Value(tx, lastID) + 1
	counters.Put(tx, lastID, id)
	Table.Put(tx, id, body)
	tx.SetResult(binary.BigEndian.AppendUint64(nil, id))
	return nil
}

func remove(tx *fsm.Tx, body *pb.Remove) error {
	if !Table.Has(tx, body.Id) {
		return errUnknown.New(strconv.FormatUint(body.Id, 10))
	}
	Table.Delete(tx, body.Id)
	recipients.Delete(tx, body.Id)
	return nil
}

func delivered(tx *fsm.Tx, body *pb.Delivered) error {
	all, last := All(tx), counters.Value(tx, lastID)
	gained := make([]uint64, len(all))
	for _, r := range body.Receipts {
		before := Received(tx, r.User)
		if holder, ok := RecipientOf(tx, r.User); !ok || holder.Created != r.Account || r.Id <= before || r.Id > last {
			continue
		}
		received.Put(tx, r.User, r.Id)
		for i, a := range all {
			if before < a.ID && a.ID <= r.Id {
				gained[i]++
			}
		}
	}
	for i, a := range all {
		if gained[i] > 0 {
			recipients.Put(tx, a.ID, Recipients(tx, a.ID)+gained[i])
		}
	}
	return nil
}
