package user

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A single log entry renames a user in all tables of the control log. The user's messages are in the separate message
// log, so the rename stays pending until that log's leader has moved them. Until then, neither the old nor the new JID
// can be given to an account or renamed again.

// SinceRename is the cluster version from which users can be renamed.
const SinceRename log.ClusterVersion = 5

// RenameTable lists the renamed users whose messages have not yet been moved to the new JID. Each rename is stored
// twice: under the old JID and under the new JID.
var RenameTable = fsm.NewTable("user.renames").Since(SinceRename)

// Rename describes a user rename whose messages have not yet been moved to the new JID.
type Rename struct {
	From, To string // old and new bare JID
	Index    uint64 // log index of the rename entry
	Time     time.Time
	Contacts []string // if the renamed user belongs to a peer cluster, the local users who may have the old JID in their rosters or archives; otherwise empty

	MessageIndex uint64 // for RenamedEntry: the message log's index after the messages were moved
}

// RenameEntry returns the log entry that changes a user's JID. The user keeps all data, the password and rights, but
// loses sessions and tokens. The entry can fail with NotFound, BadRequest, Conflict (the new JID is taken) or
// Unavailable (messages of either JID are still being moved or purged).
func RenameEntry(from, to string) *log.Entry {
	return log.New(log.UserRename, &userpb.Rename{From: fsm.Text(from), To: fsm.Text(to)})
}

// RenamedEntry returns the log entry that marks a user's rename as complete. Propose it once the user's messages have
// been moved to the new JID.
func RenamedEntry(r Rename) *log.Entry {
	return log.New(log.UserRenamed, &userpb.Rename{From: r.From, To: r.To, Index: r.Index, MessageIndex: r.MessageIndex})
}

// PendingRename looks up an unfinished user rename by the old or the new JID. A rename is unfinished until the user's
// messages have been moved to the new JID.
func PendingRename(r fsm.Reader, name string) (Rename, bool) {
	b, ok := r.Get(RenameTable, []byte(name))
	if !ok {
		return Rename{}, false
	}
	return decodeRename(b), true
}

// PendingRenames returns all pending renames, oldest first.
func PendingRenames(r fsm.Reader) (all []Rename) {
	r.Scan(RenameTable, nil, nil, func(k, v []byte) bool {
		if one := decodeRename(v); one.From == string(k) {
			all = append(all, one)
		}
		return true
	})
	slices.SortStableFunc(all, func(a, b Rename) int { return a.Time.Compare(b.Time) })
	return all
}

func decodeRename(b []byte) Rename {
	var row userpb.Rename
	fsm.Decode(RenameTable, b, &row)
	return Rename{From: row.From, To: row.To, Index: row.Index, Time: time.Unix(0, row.Time).UTC(), Contacts: row.Contacts}
}

// MessagesSettled reports whether a JID is free of unfinished work on its stored messages. Such work results from a
// rename, an account deletion or a move between clusters. A user can be renamed only if both the old and the new JID
// are free.
func MessagesSettled(r fsm.Reader, name string) bool {
	_, renaming := r.Get(RenameTable, []byte(name))
	_, purging := r.Get(tombstones, []byte(name))
	return !renaming && !purging && !Moving(r, name)
}

func checkNotRenaming(r fsm.Reader, op, name string) error {
	if p, ok := PendingRename(r, name); ok {
		return fault.New(fault.Unavailable, op, name, "the messages of "+p.From+" are still being moved to "+p.To+"; try again shortly")
	}
	return nil
}

func checkRename(tx *fsm.Tx, from, to string) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "user.rename", to, text) }
	j, err := jid.Parse(to)
	switch {
	case err != nil || j.Local == "" || !j.IsBare() || j.String() != to:
		return refuse(fault.BadRequest, "the new JID must be a normalized name@domain")
	case !config.IsDomain(tx, j.Domain):
		return refuse(fault.NotFound, j.Domain+" is not an IM domain of the cluster; add it with muster domain add")
	case Exists(tx, to) || RemoteTransport(tx, j) != "":
		return refuse(fault.Conflict, "the user "+to+" already exists; rename or delete that user first")
	}
	for _, name := range []string{from, to} {
		if err := checkNotRenaming(tx, "user.rename", name); err != nil {
			return err
		}
		if err := checkNotMoving(tx, "user.rename", name); err != nil {
			return err
		}
		if !MessagesSettled(tx, name) {
			return refuse(fault.Unavailable, "the messages of the deleted user "+name+" are still being purged; try again shortly")
		}
	}
	return nil
}

func (h Hooks) rename(tx *fsm.Tx, e *log.Entry) error {
	var body userpb.Rename
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	from, to := body.From, body.To
	row, err := load(tx, e, from)
	if err != nil {
		return err
	}
	if err := checkRename(tx, from, to); err != nil {
		return err
	}
	if err := h.takeOver(tx, to, true); err != nil {
		return err
	}
	copyHandover(tx, from, to)
	endTenure(tx, from)
	keepID(tx, row, from, to)
	row.Generation = tx.Index()              // distinguishes this account from all earlier accounts that had the new JID
	Hooks{}.save(tx, to, row, AllRights, "") // revoke all credentials, so that those issued for the old JID stay invalid even if the user is renamed back
	addCount(tx, jid.MustParse(to).Domain, 1)
	cluster.MoveAssignment(tx, from, to)
	config.RenameUser(tx, from, to)
	for _, fn := range h.Rename {
		if err := fn(tx, from, to); err != nil {
			return err
		}
	}
	if err := run(tx, from, h.Delete); err != nil {
		return err
	}
	tx.Delete(Table, []byte(from))
	addCount(tx, jid.MustParse(from).Domain, -1)
	pending := &userpb.Rename{From: from, To: to, Index: tx.Index(), Time: tx.Time().UnixNano()}
	tx.Save(RenameTable, []byte(from), pending)
	tx.Save(RenameTable, []byte(to), pending)
	release(tx, from)
	return h.unshelve(tx, from)
}

func renamed(tx *fsm.Tx, e *log.Entry) error {
	var body userpb.Rename
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	if p, ok := PendingRename(tx, body.From); ok && p.Index == body.Index {
		tx.Delete(RenameTable, []byte(p.From))
		tx.Delete(RenameTable, []byte(p.To))
		settleRelease(tx, p.From, p.Index, body.MessageIndex)
	}
	return nil
}

// RenameJID applies a user's rename to one JID, keeping the resource. For example, renaming a@x to b@x turns a@x/phone
// into b@x/phone. Any other user's JID is returned unchanged.
func RenameJID(j, from, to string) string {
	if rest, ok := strings.CutPrefix(j, from); ok && (rest == "" || rest[0] == '/') {
		return to + rest
	}
	return j
}

// RenameInStanza applies RenameJID to the "from" and "to" attributes of a stanza in canonical XML form. Child elements
// are unchanged.
func RenameInStanza(xml []byte, from, to string) []byte {
	var out []byte
	rest := xml
	for {
		open := bytes.IndexAny(rest, `"'>`)
		if open < 0 || rest[open] == '>' {
			break
		}
		size := bytes.IndexByte(rest[open+1:], rest[open])
		if size < 0 {
			break
		}
		name, value := rest[:open], string(rest[open+1:open+1+size])
		if bytes.HasSuffix(name, []byte(" from=")) || bytes.HasSuffix(name, []byte(" to=")) {
			value = RenameJID(value, from, to)
		}
		out = append(append(append(out, rest[:open+1]...), value...), rest[open])
		rest = rest[open+size+2:]
	}
	return append(out, rest...)
}
