// Package state stores the replicated state of CUCM synchronization: the users that came from CUCM, their last known
// attributes, and the result of the last full synchronization.
//
// Callers: package cucm proposes and reads. Invariants: only existing users have a row, which is deleted with them;
// entries are idempotent.
package state

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/feature/identity/cucm/state/syncpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// Limits of an entry.
const (
	MaxPeople = 1000 // in one entry
	MaxListed = 100  // pairs, refusals and losses that a status names
)

var (
	people        = fsm.NewTable[string, *syncpb.Person]("sync.people", fsm.ByKey(1, fsm.WithAccount, fsm.Shown)) // by JID, which the row leaves out
	about         = fsm.NewTable[string, []byte]("sync.about", fsm.Naming(fsm.AfterPeriod, fsm.Internal))
	statuses      = about.As[string, *syncpb.Status]()  // at statusKey
	confirmations = about.As[string, *syncpb.Confirm]() // at confirmedKey
)

func statusKey(source string) string    { return aboutKey("status", source) }
func confirmedKey(source string) string { return aboutKey("confirmed", source) }

func aboutKey(what, source string) string {
	if source == "" {
		return what
	}
	return what + "\x00" + source
}

// UserTable holds the Person of each synchronized user, by JID.
var UserTable = people

// Module returns the module of the synchronisation.
func Module() fsm.Module {
	return fsm.Module{
		Name:   "feature/identity/cucm/state",
		Tables: []fsm.AnyTable{people, about, lines, reach, managers, configs, profiles, dndSet},
		Handlers: map[log.Kind]fsm.Handler{log.SyncUsers: fsm.Handle(setPeople), log.SyncStatus: fsm.Handle(setStatus), log.SyncConfirm: fsm.Handle(confirm), log.SyncLines: fsm.Handle(setLines),
			log.SyncManager: fsm.Handle(setManager), log.SyncConfig: fsm.HandleEntry(setConfig), log.SyncDND: fsm.Handle(setDND)},
		UserDeleted:  forget,
		UserRenamed:  renameUser,
		UserRetained: user.KeepRow(people), // the next synchronization brings the lines back
		UserRestored: user.RestoreRow(people),
	}
}

// Person is what the call manager last said of a user.
type Person struct {
	UUID, UserID string
	Name, Email  string
	Gone         string // why the person is no user here any more; "": is one
	Source       string // call manager; "": that of the settings
	Profile      string // UUID of the assigned service profile; "": the default one
	Confirmed    bool   // with Gone: an administrator confirmed it
	URI          string // directory URI
}

// Status is what the last complete reading came to.
type Status struct {
	Source                  string // call manager; "": that of the settings
	Server, Release, Schema string
	Read, Enabled           int
	Disabled                int // users who came from the call manager and are none there now
	Pairs                   []Pair
	AllPairs                int // also those that are not listed
	Refusals                []Refusal
	AllRefusals             int
	Losses                  int      // users who would be disabled, and wait for a confirmation
	Lost                    []string // some of them
	Time                    time.Time
}

// Pair is two people whose user ids make one address, each with the call manager.
type Pair struct{ Address, User, Other, UserSource, OtherSource string }

// Refusal is somebody who cannot be a user.
type Refusal struct{ UserID, Why string }

// PeopleEntry notes what the call manager says of users, by address.
func PeopleEntry(addresses []string, said map[string]Person) *log.Entry {
	body := &syncpb.People{}
	for _, a := range addresses {
		p := said[a]
		body.People = append(body.People, &syncpb.Person{Address: a, Uuid: fsm.Text(p.UUID), Userid: fsm.Text(p.UserID), Name: fsm.Text(p.Name), Email: fsm.Text(p.Email), Gone: p.Gone, Source: p.Source,
			Profile: fsm.Text(p.Profile), Confirmed: p.Confirmed, Uri: fsm.Text(p.URI)})
	}
	return log.New(log.SyncUsers, body)
}

// StatusEntry notes what a complete reading came to; s.Time is ignored.
func StatusEntry(s Status) *log.Entry { return log.New(log.SyncStatus, s.encode()) }

// ConfirmEntry lets up to so many users be disabled, until a time.
func ConfirmEntry(source string, losses int, until time.Time) *log.Entry {
	return log.New(log.SyncConfirm, &syncpb.Confirm{Losses: uint64(losses), Until: until.UnixNano(), Source: source})
}

// Get returns what the call manager last said of a user.
func Get(r fsm.Reader, address string) (Person, bool) {
	row, ok := people.Get(r, address)
	return decode(row), ok
}

// GoneSince calls fn with all users who have been none at the call manager since before a time, in order of address, until it returns false.
func GoneSince(r fsm.Reader, before time.Time, fn func(address string, p Person, since time.Time) bool) {
	for address, row := range people.All(r) {
		if row.Gone != "" && row.Since < before.UnixNano() && !fn(address, decode(row), time.Unix(0, row.Since).UTC()) {
			return
		}
	}
}

// Each calls fn with all users who came from the call manager, in order of address.
func Each(r fsm.Reader, fn func(address string, p Person)) {
	for address, row := range people.All(r) {
		fn(address, decode(row))
	}
}

// Next returns the first matching user from a JID on. After the last user, it continues with the first.
func Next(r fsm.Reader, address string, matches func(Person) bool) (Person, bool) {
	for _, from := range []string{address, ""} {
		for row := range people.Range(r).From(from).Values() {
			if p := decode(row); matches(p) {
				return p, true
			}
		}
	}
	return Person{}, false
}

func decode(row *syncpb.Person) Person {
	return Person{row.Uuid, row.Userid, row.Name, row.Email, row.Gone, row.Source, row.Profile, row.Confirmed, row.Uri}
}

// GetStatus returns what the last complete reading of a call manager came to; false if there was none.
func GetStatus(r fsm.Reader, source string) (s Status, ok bool) {
	row, ok := statuses.Get(r, statusKey(source))
	if !ok {
		return s, false
	}
	s = Status{Source: source, Server: row.Server, Release: row.Release, Schema: row.Schema, Read: int(row.Read), Enabled: int(row.Enabled), Disabled: int(row.Disabled), AllPairs: int(row.AllPairs),
		AllRefusals: int(row.AllRefusals), Losses: int(row.Losses), Lost: row.Lost, Time: time.Unix(0, row.Time).UTC()}
	for _, p := range row.Pairs {
		s.Pairs = append(s.Pairs, Pair{p.Address, p.User, p.Other, p.UserSource, p.OtherSource})
	}
	for _, f := range row.Refusals {
		s.Refusals = append(s.Refusals, Refusal{f.Userid, f.Why})
	}
	return s, true
}

func (s Status) encode() *syncpb.Status {
	row := &syncpb.Status{Source: s.Source, Server: fsm.Text(s.Server), Release: fsm.Text(s.Release), Schema: s.Schema, Read: uint64(s.Read), Enabled: uint64(s.Enabled), Disabled: uint64(s.Disabled),
		AllPairs: uint64(s.AllPairs), AllRefusals: uint64(s.AllRefusals), Losses: uint64(s.Losses), Lost: s.Lost}
	for _, p := range s.Pairs {
		row.Pairs = append(row.Pairs, &syncpb.Pair{Address: p.Address, User: fsm.Text(p.User), Other: fsm.Text(p.Other), UserSource: p.UserSource, OtherSource: p.OtherSource})
	}
	for _, f := range s.Refusals {
		row.Refusals = append(row.Refusals, &syncpb.Refusal{Userid: fsm.Text(f.UserID), Why: fsm.Text(f.Why)})
	}
	return row
}

// Same reports whether two readings came to the same, whenever that was.
func (s Status) Same(other Status) bool { return proto.Equal(s.encode(), other.encode()) }

// Confirmed returns how many users may be disabled now, though they are many.
func Confirmed(r fsm.Reader, source string, now time.Time) int {
	row := confirmations.Value(r, confirmedKey(source))
	if now.UnixNano() > row.Until {
		return 0
	}
	return int(row.Losses)
}

func forget(tx *fsm.Tx, name string) error {
	people.Delete(tx, name)
	putLines(tx, name, nil)
	return nil
}

func renameUser(tx *fsm.Tx, from, to string) error {
	if had, ok := lines.Get(tx, from); ok {
		putLines(tx, to, had.Lines)
	}
	tx.MovePrefix(people, from, to)
	return nil
}

// RecentlyGone counts the users of a CUCM cluster who were disabled after a time and after the last confirmed deletion.
func RecentlyGone(r fsm.Reader, source string, after time.Time) (n int) {
	var unconfirmed []int64
	start := after.UnixNano()
	for row := range people.Values(r) {
		switch {
		case row.Source != source || row.Gone == "":
		case row.Confirmed:
			start = max(start, row.Since)
		default:
			unconfirmed = append(unconfirmed, row.Since)
		}
	}
	for _, since := range unconfirmed {
		if since > start {
			n++
		}
	}
	return n
}

func setPeople(tx *fsm.Tx, body *syncpb.People) error {
	if len(body.People) > MaxPeople {
		return fault.New(fault.TooLarge, "sync.people", "", "too many people in one entry")
	}
	for _, p := range body.People {
		if !user.Exists(tx, p.Address) {
			continue // deleted meanwhile
		}
		address := p.Address
		p.Address, p.Since = "", 0
		if p.Gone != "" {
			p.Since = tx.Time().UnixNano()
			if was := people.Value(tx, address); was.Gone != "" {
				p.Since = was.Since
			}
		}
		people.Put(tx, address, p)
	}
	return nil
}

func setStatus(tx *fsm.Tx, body *syncpb.Status) error {
	if max(len(body.Pairs), len(body.Refusals), len(body.Lost)) > MaxListed {
		return fault.New(fault.TooLarge, "sync.status", "", "the lists are too long")
	}
	if strings.Contains(body.Source, "\x00") {
		return badSource(body.Source)
	}
	if body.Losses == 0 {
		about.Delete(tx, confirmedKey(body.Source))
	}
	body.Time = tx.Time().UnixNano()
	statuses.Put(tx, statusKey(body.Source), body)
	return nil
}

func confirm(tx *fsm.Tx, body *syncpb.Confirm) error {
	if strings.Contains(body.Source, "\x00") {
		return badSource(body.Source)
	}
	confirmations.Put(tx, confirmedKey(body.Source), body)
	return nil
}
