package user

import (
	"cmp"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// DeletedRetention is the setting for how long a deletion can be undone.
var DeletedRetention = config.Duration("account.deleted_retention", 30*24*time.Hour, 0, 3650*24*time.Hour, config.Cluster,
	"Period for which a deleted user can be restored with all data. A change applies to later deletions. 0: erase the data at once.")

// DeletedTable lists the accounts that can be restored.
var DeletedTable = fsm.NewTable[string, *userpb.Deleted]("user.deleted", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceAccountIDs) // by alias

// Deleted is a deleted account that can be restored.
type Deleted struct {
	User
	Alias         string
	Time, Expires time.Time
}

var (
	errNotDeleted   = fault.Declare("user.not-deleted", fault.NotFound, "no such deleted user")
	errRestoreTaken = fault.Declare("user.restore-taken", fault.Conflict, "%s belongs to another account; restore the user under a different JID (--as), or rename or delete that account first")
)

// DeleteEntry returns the log entry that deletes a user. The account can be restored for DeletedRetention.
func DeleteEntry(r fsm.Reader, name string) *log.Entry {
	return log.New(log.UserDelete, &userpb.Delete{Name: fsm.Text(name), Retention: int64(DeletedRetention.Get(r, 0))})
}

// EraseEntry returns the log entry that deletes a user, or a deleted account by its alias, with all data in the control
// log. The messages are in a separate log and are purged later (see Tombstone).
func EraseEntry(name string) *log.Entry {
	return log.New(log.UserDelete, &userpb.Delete{Name: fsm.Text(name)})
}

// PurgeEntry is EraseEntry at an administrator's explicit request (see Tombstone.Final).
func PurgeEntry(name string) *log.Entry {
	return log.New(log.UserDelete, &userpb.Delete{Name: fsm.Text(name), Final: true})
}

// RestoreEntry returns the log entry that brings a deleted account back, under its JID unless to is set. Its credentials
// stay revoked, except for the password. The entry fails like RenameEntry.
func RestoreEntry(alias, to string) *log.Entry {
	return log.New(log.UserRestore, &userpb.Rename{From: fsm.Text(alias), To: fsm.Text(to)})
}

// GetDeleted returns a deleted account by its alias.
func GetDeleted(r fsm.Reader, alias string) (Deleted, bool) {
	row, ok := DeletedTable.Get(r, alias)
	if !ok {
		return Deleted{}, false
	}
	return decodeDeleted(alias, row), true
}

// ScanDeleted calls fn for the deleted accounts in order of alias, until it returns false.
func ScanDeleted(r fsm.Reader, fn func(Deleted) bool) {
	for alias, row := range DeletedTable.All(r) {
		if !fn(decodeDeleted(alias, row)) {
			return
		}
	}
}

// DeletedWith returns the deleted accounts that had a JID, latest first.
func DeletedWith(r fsm.Reader, name string) (all []Deleted) {
	for t := range tenuresOf(r, name) {
		if d, ok := GetDeleted(r, t.next()); ok && !slices.ContainsFunc(all, func(other Deleted) bool { return other.Alias == d.Alias }) {
			all = append(all, d)
		}
	}
	return all
}

// DeletedOwner returns the deleted account whose messages are stored under a JID or an alias.
func DeletedOwner(r fsm.Reader, name string) (Deleted, bool) {
	return GetDeleted(r, OwnerName(r, name))
}

// OwnerName returns the alias of the deleted account that stored messages still name by a JID, or else that JID.
func OwnerName(r fsm.Reader, name string) string {
	if id := VacatedBy(r, name); id != "" {
		return Alias(name, id)
	}
	return name
}

// MessageName returns the name under which the account's messages are stored: its JID until that is reused.
func (d Deleted) MessageName(r fsm.Reader) string {
	if VacatedBy(r, d.Name) == d.ID() {
		return d.Name
	}
	return d.Alias
}

// Generation is the function Generation for the time of the deletion.
func (d Deleted) Generation() uint64 { return d.generation }

func decodeDeleted(alias string, row *userpb.Deleted) Deleted {
	return Deleted{userOf(row.Name, row.Account), alias, time.Unix(0, row.Time).UTC(), time.Unix(0, row.Expires).UTC()}
}

func (h Hooks) remove(tx *fsm.Tx, e *log.Entry, body *userpb.Delete) error {
	name, kind := body.Name, plainTombstone
	if body.Final && tx.Version() >= SinceAccountIDs {
		kind = finalTombstone
	}
	if d, ok := GetDeleted(tx, name); ok && body.Retention == 0 {
		return h.purge(tx, d, kind)
	}
	row, err := load(tx, e, name)
	if err != nil {
		return err
	} else if row.Locked {
		return errMoving("user.delete", name)
	}
	if err := checkNotLastAdmin(tx, e, name); err != nil {
		return err
	}
	j, err := jid.Parse(name)
	if err != nil {
		return err
	}
	row.Id = []byte(userOf(name, row).ID())
	endTenure(tx, name, &userpb.Tenure{Account: row.Id, Vacant: true})
	retained := body.Retention > 0 && tx.Version() >= SinceAccountIDs
	if retained {
		if err := h.retain(tx, name, row, time.Duration(body.Retention)); err != nil {
			return err
		}
	} else {
		noteErased(tx, Alias(name, ID(row.Id)))
	}
	if err := run(tx, name, h.deletion(kind)); err != nil {
		return err
	}
	Table.Delete(tx, name)
	addCount(tx, j.Domain, -1)
	cluster.Unassign(tx, name)
	if tx.Version() >= SinceEpochs {
		config.RemoveUser(tx, name)
		if retained {
			putClosing(tx, name)
		} else {
			putTombstone(tx, name, kind)
		}
	}
	if err := h.unshelve(tx, name); err != nil || IsLocal(tx, j) {
		return err
	}
	return h.evict(tx, name) // the JID is now routed to a peer cluster or a SIP server
}

// retain ends an account's credentials and moves its rows to its alias.
func (h Hooks) retain(tx *fsm.Tx, name string, row *userpb.UserRow, period time.Duration) error {
	alias := Alias(name, ID(row.Id))
	h.revoke(tx, name, AllRights, "")
	DeletedTable.Put(tx, alias, &userpb.Deleted{Name: name, Account: row, Time: tx.Time().UnixNano(), Expires: tx.Time().Add(period).UnixNano()})
	keepSettings(tx, name, alias)
	return runRename(tx, name, alias, h.Retain)
}

func (h Hooks) restore(tx *fsm.Tx, body *userpb.Rename) error {
	alias := body.From
	d, ok := DeletedTable.Get(tx, alias)
	if !ok {
		return errNotDeleted.New(alias)
	}
	to := cmp.Or(body.To, d.Name)
	if j, err := jid.Parse(to); err == nil && (Exists(tx, to) || RemoteTransport(tx, j) != "") {
		return errRestoreTaken.New(to, to)
	}
	if err := checkRename(tx, "user.restore", alias, to); err != nil {
		return err
	}
	if err := h.takeOver(tx, to, true); err != nil {
		return err
	}
	if to != d.Name {
		if err := h.evictForLocal(tx, to); err != nil {
			return err
		}
		d.Account.Generation = tx.Index()
	}
	if email := userOf(to, d.Account).LoginEmail(); email != "" && isLoginEmail(tx, email) {
		d.Account.EmailOrigin = uint32(EmailUnverified)
	}
	DeletedTable.Delete(tx, alias)
	departed.Delete(tx, to)
	Hooks{}.save(tx, to, d.Account, AllRights, "")
	addCount(tx, jid.MustParse(to).Domain, 1)
	cluster.AssignNew(tx, to)
	restoreSettings(tx, alias, to)
	if err := runRename(tx, alias, to, h.Restore); err != nil {
		return err
	}
	if err := run(tx, alias, h.Delete); err != nil {
		return err
	}
	return h.transfer(tx, d.Name, alias, to)
}

func (h Hooks) purge(tx *fsm.Tx, d Deleted, kind tombstoneKind) error {
	DeletedTable.Delete(tx, d.Alias)
	noteErased(tx, d.Alias)
	putTombstone(tx, d.MessageName(tx), kind)
	if err := run(tx, d.Alias, h.deletion(kind)); err != nil {
		return err
	}

	kept.DeleteAll(tx, d.Alias) // last, because it tells the hooks what belonged to the account
	return nil
}

// deletion returns the hooks that erase an account's rows.
func (h Hooks) deletion(kind tombstoneKind) []Hook {
	if kind == finalTombstone {
		return slices.Concat(h.Purging, h.Deleting, h.Delete)
	}
	return slices.Concat(h.Deleting, h.Delete)
}

const keptSettings = "settings"

// keepSettings records the settings that list a user.
func keepSettings(tx *fsm.Tx, name, alias string) {
	for _, key := range config.SettingsListing(tx, name) {
		Keep(tx, alias, keptSettings, string(config.SettingTable.EncodeKey(key)), nil)
	}
}

func restoreSettings(tx *fsm.Tx, alias, name string) {
	for _, k := range TakeKept(tx, alias, keptSettings) {
		config.AddUser(tx, config.SettingTable.DecodeKey([]byte(k.Key)), name)
	}
}
