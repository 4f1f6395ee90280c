package user

import (
	"strings"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// A duty has an account, so that it has a JID, presence and subscribers. Nobody can log in to that account, and only
// the functions of this file change it. The module of duties calls them.

// dutyJIDs outlasts the duties, because users go on writing to an address that they know.
var dutyJIDs = fsm.NewTable[string, fsm.None]("user.duty-jids", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(10)

var (
	// ErrIsDuty refuses an operation for users.
	ErrIsDuty = fault.Declare("user.is-duty", fault.NotAllowed, "%s is a duty, not a user; manage it with muster duty")

	errDutyInDomain = fault.Declare("user.duty-in-domain", fault.Conflict, "the domain has the duty %s; delete it first with muster duty delete")
	errDutyJID      = fault.Declare("user.duty-jid", fault.Conflict, "%s is or was the JID of a duty, and can never be a user's; choose another JID")
	errUsersJID     = fault.Declare("user.not-for-duty", fault.Conflict, "%s already belongs to a user or a duty; choose another JID")
)

// IsDuty reports whether a bare JID is that of a duty.
func IsDuty(r fsm.Reader, name string) bool { return dutyJIDs.Has(r, name) && Exists(r, name) }

// CheckNotDutyJID returns a Conflict fault if a bare JID is or was that of a duty.
func CheckNotDutyJID(r fsm.Reader, name string) error {
	if dutyJIDs.Has(r, name) {
		return errDutyJID.New(name, name)
	}
	return nil
}

func checkNoDutyIn(r fsm.Reader, domain string) error {
	for name := range dutyJIDs.Keys(r) {
		if strings.HasSuffix(name, "@"+domain) && Exists(r, name) {
			return errDutyInDomain.New(domain, name)
		}
	}
	return nil
}

// CreateDuty creates a duty's account, which is not counted as a user.
func CreateDuty(tx *fsm.Tx, name, displayName string) error {
	if j, err := jid.Parse(name); err == nil && (Exists(tx, name) || RemoteTransport(tx, j) != "") {
		return errUsersJID.New(name, name)
	}

	// With verifiers, no LDAP entry governs the account. No password has a key of zeros.
	unusable := func(size int) Verifier {
		return Verifier{Iterations: minIterations, Salt: make([]byte, minSalt), StoredKey: make([]byte, size), ServerKey: make([]byte, size)}
	}
	account := User{Name: name, DisplayName: displayName, IM: true, Presence: true, SHA256: unusable(32), SHA1: unusable(20)}
	dutyJIDs.Delete(tx, name)
	if err := HooksOf(tx.Modules()...).create(tx, createBody(account)); err != nil {
		return err
	}

	dutyJIDs.Add(tx, name)
	addCount(tx, jid.MustParse(name).Domain, -1)
	return editDuty(tx, name, func(row *userpb.UserRow) { row.Duty = true })
}

// NameDuty changes a duty's display name.
func NameDuty(tx *fsm.Tx, name, displayName string) error {
	return editDuty(tx, name, func(row *userpb.UserRow) { row.DisplayName = displayName })
}

// DeleteDuty erases a duty's account.
func DeleteDuty(tx *fsm.Tx, name string) error {
	if err := editDuty(tx, name, func(row *userpb.UserRow) { row.Duty = false }); err != nil {
		return err
	}

	addCount(tx, jid.MustParse(name).Domain, 1) // remove subtracts it
	return HooksOf(tx.Modules()...).remove(tx, &log.Entry{Kind: log.UserDelete}, &userpb.Delete{Name: name})
}

func editDuty(tx *fsm.Tx, name string, edit func(*userpb.UserRow)) error {
	row := Table.Value(tx, name)
	edit(row)
	row.Revision = tx.Index()
	Table.Put(tx, name, row)
	return checkTexts("duty.put", row, name)
}
