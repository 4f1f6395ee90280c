package user

import (
	"bytes"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A single log entry renames a user in all tables of the control log. The messages follow (pending.go).

// SinceRename is the cluster version from which users can be renamed.
const SinceRename log.ClusterVersion = 5

// RenameEntry returns the log entry that changes a user's JID. The user keeps all data, the password and rights, but
// loses sessions and tokens. The entry can fail with NotFound, BadRequest, Conflict (the new JID is taken) or
// Unavailable (messages of either JID are still being moved or purged).
func RenameEntry(from, to string) *log.Entry {
	return log.New(log.UserRename, &userpb.Rename{From: fsm.Text(from), To: fsm.Text(to)})
}

func checkRename(tx *fsm.Tx, op, from, to string) error {
	if err := CheckNotDutyJID(tx, to); err != nil {
		return err
	}

	refuse := func(code fault.Code, text string) error { return fault.New(code, op, to, text) }
	j, err := jid.Parse(to)
	switch {
	case err != nil || j.Local == "" || !j.IsBare() || j.String() != to:
		return refuse(fault.BadRequest, "the new JID must be a normalized name@domain")
	case IsReserved(tx, to):
		return refuse(fault.BadRequest, reservedText)
	case !config.IsDomain(tx, j.Domain):
		return refuse(fault.NotFound, j.Domain+" is not an IM domain of the cluster; add it with muster domain add")
	case Exists(tx, to) || RemoteTransport(tx, j) != "":
		return refuse(fault.Conflict, "the user "+to+" already exists; rename or delete that user first")
	}
	for _, name := range []string{from, to} {
		if err := checkNotRenaming(tx, op, name); err != nil {
			return err
		}
		if err := checkNotMoving(tx, op, name); err != nil {
			return err
		}
		if !MessagesSettled(tx, name) {
			return refuse(fault.Unavailable, "the messages of the deleted user "+name+" are still being purged; try again shortly")
		}
	}
	return nil
}

func (h Hooks) rename(tx *fsm.Tx, e *log.Entry, body *userpb.Rename) error {
	from, to := body.From, body.To
	row, err := load(tx, e, from)
	if err != nil {
		return err
	}
	if err := checkRename(tx, "user.rename", from, to); err != nil {
		return err
	}
	if err := h.takeOver(tx, to, true); err != nil {
		return err
	}
	if err := h.evictForLocal(tx, to); err != nil {
		return err
	}
	copyHandover(tx, from, to)
	endTenure(tx, from, &userpb.Tenure{RenamedTo: to})
	if tx.Version() >= SinceAccountIDs {
		row.Id = []byte(userOf(from, row).ID())
	}
	row.Generation = tx.Index()              // distinguishes this account from all earlier accounts that had the new JID
	Hooks{}.save(tx, to, row, AllRights, "") // revoke all credentials, so that those issued for the old JID stay invalid even if the user is renamed back
	addCount(tx, jid.MustParse(to).Domain, 1)
	cluster.MoveAssignment(tx, from, to)
	config.RenameUser(tx, from, to)
	if err := runRename(tx, from, to, h.Rename); err != nil {
		return err
	}
	if err := run(tx, from, h.Delete); err != nil {
		return err
	}
	Table.Delete(tx, from)
	addCount(tx, jid.MustParse(from).Domain, -1)
	queueRename(tx, from, to, nil)
	return h.unshelve(tx, from)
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
