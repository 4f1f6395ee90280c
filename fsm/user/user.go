// Package user stores the replicated user accounts, with their password verifiers and permissions.
//
// Callers: administrative interfaces and sync agents propose entries; the edges read verifiers at login; the router
// checks whether a JID has an account.
//
// Invariants:
//   - A user's domain is an IM domain.
//   - A user has an assignment row (fsm/cluster) from creation to deletion.
//   - The entry that deletes a user also deletes the user's data in other modules, or moves it to the account's alias.
//   - Live data never names one JID for two accounts (eviction.go).
//   - The log never contains passwords, only SCRAM verifiers.
package user

import (
	"strings"
	"time"
	"unicode/utf8"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user/userpb"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Limits of a user's data.
const (
	MaxDisplayName = 256        // maximum length of a display name, in bytes
	MaxEmail       = 320        // maximum length of an email address, in bytes: 64 (local part) + 1 + 255 (domain)
	minIterations  = 4096       // minimum SCRAM iteration count (RFC 5802 section 5.1)
	maxIterations  = 10_000_000 // maximum SCRAM iteration count; this many already take a client seconds to compute
	minSalt        = 8          // minimum length of a SCRAM salt, in bytes
	maxSalt        = 64         // maximum length of a SCRAM salt, in bytes
)

// Tables of this module.
var (
	Table      = fsm.NewTable[string, *userpb.UserRow]("user.users", fsm.ByKey(1, fsm.WithAccount, fsm.Exported)) // by bare JID
	countTable = fsm.NewTable[string, uint64]("user.counts", fsm.Impersonal)                                      // domain → number of users; the empty key holds the total
)

// encodedRows is Table for the readers of single fields.
var encodedRows = Table.As[string, []byte]()

var errDomainHasDeleted = fault.Declare("user.deleted-in-domain", fault.Conflict, "the domain has deleted users who can still be restored; erase them first with muster user purge")

// Module returns the state machine module for user accounts. The onDelete hooks run when a user is deleted.
func Module(onDelete ...Hook) fsm.Module { return ModuleWith(Hooks{Delete: onDelete}) }

// ModuleWith returns the state machine module for user accounts, with the given hooks.
func ModuleWith(h Hooks) fsm.Module {
	return fsm.Module{
		Name:   "fsm/user",
		Tables: []fsm.AnyTable{Table, countTable, TombstoneTable, ClosingTable, RemoteTable, RenameTable, MoveTable, departed, renameCursors, shelved, former, HandoverTable, arriving, releases, federatedContacts, names, messageNames, DeletedTable, ErasedTable, kept, dutyJIDs},
		Handlers: map[log.Kind]fsm.Handler{
			log.UserCreate:        fsm.Handle(h.create),
			log.UserAdmit:         fsm.Handle(h.admit),
			log.UserUpdate:        fsm.HandleEntry(h.update),
			log.UserPassword:      fsm.HandleEntry(h.setPassword),
			log.UserRotateSIP:     fsm.HandleEntry(h.rotateSIP),
			log.UserDirectory:     fsm.HandleEntry(h.setDirectory),
			log.UserRemote:        fsm.Handle(h.setRemote),
			log.UserPurged:        fsm.Handle(purged),
			log.UserRename:        fsm.HandleEntry(h.rename),
			log.UserRenamed:       fsm.Handle(renamed),
			log.UserDepart:        fsm.HandleEntry(h.depart),
			log.UserRemoteRenames: fsm.Handle(h.remoteRenames),
			log.UserDelete:        fsm.HandleEntry(h.remove),
			log.UserRestore:       fsm.Handle(h.restore),
			log.UserRevoke:        fsm.HandleEntry(h.revokeAgain),
		},
		Revoked: revoked,
		Redate:  refuseRedate,
	}
}

// User is a user account.
type User struct {
	Name        string // bare JID
	IM          bool   // whether the user may log in and send messages
	Presence    bool   // whether presence is enabled for the user
	Admin       bool   // whether the user may administer the cluster
	DisplayName string
	Email       string
	EmailOrigin EmailOrigin
	SHA256      Verifier // password verifier for SCRAM-SHA-256
	SHA1        Verifier // password verifier for SCRAM-SHA-1
	Retained    Retained
	Epochs      Epochs
	Directory   Directory
	Locked      bool // whether logins are blocked because the account is being moved between clusters
	Duty        bool // whether it is a duty's account (duty.go)
	Created     time.Time
	Revision    uint64 // log index of the last change

	id         ID // as stored
	generation uint64
}

// Update lists changes to a user. Nil fields are left unchanged.
type Update struct {
	IM, Presence, Admin *bool
	DisplayName, Email  *string
	EmailOrigin         EmailOrigin // applies only with Email
}

// CreateEntry returns the log entry that creates a user. u.Created and u.Revision are ignored.
func CreateEntry(u User) *log.Entry { return log.New(log.UserCreate, createBody(u)) }

func createBody(u User) *userpb.Create {
	return &userpb.Create{
		Name: fsm.Text(u.Name), Im: u.IM, Presence: u.Presence, Admin: u.Admin, DisplayName: fsm.Text(u.DisplayName),
		Email: fsm.Text(u.Email), EmailOrigin: uint32(u.EmailOrigin), Sha256: u.SHA256.encode(), Sha1: u.SHA1.encode(), Directory: u.Directory.encode(),
	}
}

// UpdateEntry returns the log entry that changes a user's permissions, display name or email address.
func UpdateEntry(name string, up Update) *log.Entry {
	return log.New(log.UserUpdate, &userpb.Update{
		Name: fsm.Text(name), Im: up.IM, Presence: up.Presence, Admin: up.Admin,
		DisplayName: text(up.DisplayName), Email: text(up.Email), EmailOrigin: uint32(up.EmailOrigin),
	})
}

func text(s *string) *string {
	if s == nil {
		return nil
	}
	valid := fsm.Text(*s)
	return &valid
}

// Get returns a user by bare JID.
func Get(r fsm.Reader, bare string) (User, bool) {
	row, ok := Table.Get(r, bare)
	if !ok {
		return User{}, false
	}
	return userOf(bare, row), true
}

// Exists reports whether an account with the given bare JID exists, without decoding its row.
func Exists(r fsm.Reader, bare string) bool { return Table.Has(r, bare) }

// Count returns the number of users. A duty is none.
func Count(r fsm.Reader) int { return int(countTable.Value(r, "")) }

// CountIn returns the number of users of a domain.
func CountIn(r fsm.Reader, domain string) int { return int(countTable.Value(r, domain)) }

// Scan calls fn for each user whose JID has the given prefix, in JID order, until fn returns false. If the third
// argument is not empty, Scan skips the JIDs that sort before it.
func Scan(r fsm.Reader, prefix, from string, fn func(User) bool) {
	ScanWithDuties(r, prefix, from, func(u User) bool { return u.Duty || fn(u) })
}

// ScanWithDuties is Scan that includes the accounts of duties.
func ScanWithDuties(r fsm.Reader, prefix, from string, fn func(User) bool) {
	for name, row := range Table.Range(r).StartingWith(prefix).From(from).All() {
		if !fn(userOf(name, row)) {
			return
		}
	}
}

// DecodeChange decodes a row change in the table of accounts. It returns the user's JID and the old and new account.
// The old account is nil for a creation, and the new one is nil for a deletion. The last result is false if c belongs
// to another table.
func DecodeChange(c fsm.Change) (name string, before, after *User, ok bool) {
	if c.Table != Table {
		return "", nil, nil, false
	}
	name = Table.KeyOf(c)
	if row, ok := Table.Before(c); ok {
		before = new(userOf(name, row))
	}
	if row, ok := Table.After(c); ok {
		after = new(userOf(name, row))
	}
	return name, before, after, true
}

// DomainInUse returns an error if the domain has users. Pass it to config.Module to prevent the removal of such a
// domain. Deleted users are evicted, because their JIDs may now pass to the users of another server.
func DomainInUse(tx *fsm.Tx, domain string) error {
	if countTable.Value(tx, domain) > 0 {
		return fault.New(fault.Conflict, "domain.remove", domain, "the domain has users; delete them first")
	}
	if err := checkNoDutyIn(tx, domain); err != nil {
		return err
	}

	var deleted []string
	for d := range DeletedTable.Values(tx) {
		if strings.HasSuffix(d.Name, "@"+domain) {
			deleted = append(deleted, d.Name)
		}
	}
	if len(deleted) > 0 && tx.Version() < log.RemovableDomains {
		return errDomainHasDeleted.New(domain)
	}

	hooks := HooksOf(tx.Modules()...)
	for _, name := range deleted {
		if err := hooks.evict(tx, name); err != nil {
			return err
		}
	}
	return nil
}

func addCount(tx *fsm.Tx, domain string, delta int64) {
	for _, key := range []string{"", domain} {
		n := countTable.Value(tx, key) + uint64(delta)
		countTable.PutOrDelete(tx, key, n, n != 0)
	}
}

func userOf(name string, row *userpb.UserRow) User {
	return User{
		Name: name, IM: row.Im, Presence: row.Presence, Admin: row.Admin, DisplayName: row.DisplayName, Email: row.Email,
		SHA256: decodeVerifier(row.Sha256), SHA1: decodeVerifier(row.Sha1), Retained: decodeRetained(row.Sha256, row.Sha1),
		Created: time.Unix(0, row.Created).UTC(), Revision: row.Revision,
		Epochs: Epochs{row.LoginEpoch, row.SipEpoch, row.RoleEpoch}, Directory: decodeDirectory(row.Directory), Locked: row.Locked, Duty: row.Duty,
		EmailOrigin: EmailOrigin(row.EmailOrigin), id: ID(row.Id), generation: row.Generation,
	}
}

// checkVerifier validates a verifier's iteration count and its salt and key sizes. A nil verifier is valid.
func checkVerifier(op, name string, v *userpb.Verifier, size int) error {
	if v == nil {
		return nil
	}
	if v.Iterations < minIterations || v.Iterations > maxIterations || len(v.Salt) < minSalt || len(v.Salt) > maxSalt ||
		len(v.StoredKey) != size || len(v.ServerKey) != size {
		return fault.New(fault.BadRequest, op, name, "malformed password verifier")
	}
	return nil
}

func checkVerifiers(op, name string, sha256, sha1 *userpb.Verifier) error {
	if err := checkVerifier(op, name, sha256, 32); err != nil {
		return err
	}
	return checkVerifier(op, name, sha1, 20)
}

func checkTexts(op string, row *userpb.UserRow, name string) error {
	if len(row.DisplayName) > MaxDisplayName || len(row.Email) > MaxEmail ||
		!utf8.ValidString(row.DisplayName) || !utf8.ValidString(row.Email) {
		return fault.New(fault.NotAcceptable, op, name, "the display name or the e-mail address is too long")
	}
	return nil
}

func (h Hooks) create(tx *fsm.Tx, body *userpb.Create) error {
	if !Exists(tx, body.Name) {
		if err := checkNotMoving(tx, "user.create", body.Name); err != nil {
			return err
		}
		if err := h.takeOver(tx, body.Name, true); err != nil {
			return err
		}
	}
	duplicate := RemoteTable.Value(tx, body.Name) == PeerTransport
	if err := h.insert(tx, body); err != nil {
		return err
	}
	if duplicate {
		return h.shelve(tx, body.Name)
	}
	return h.evictForLocal(tx, body.Name)
}

func (h Hooks) insert(tx *fsm.Tx, body *userpb.Create) error {
	if err := CheckNotDutyJID(tx, body.Name); err != nil {
		return err
	}

	j, err := jid.Parse(body.Name)
	switch {
	case err != nil:
		return fault.New(fault.BadRequest, "user.create", body.Name, "malformed address")
	case j.Local == "" || !j.IsBare() || j.String() != body.Name:
		return fault.New(fault.BadRequest, "user.create", body.Name, "a user is name@domain, in its normal form "+j.Bare().String())
	case IsReserved(tx, body.Name):
		return fault.New(fault.BadRequest, "user.create", body.Name, reservedText)
	case !config.IsDomain(tx, j.Domain):
		return fault.New(fault.NotFound, "user.create", body.Name, "the domain is not one of the cluster's; add it first")
	case Exists(tx, body.Name):
		return fault.New(fault.Conflict, "user.create", body.Name, "the user exists already")
	}
	if err := checkNotRenaming(tx, "user.create", body.Name); err != nil && tx.Version() < SinceAccountIDs { // later, the account waits
		return err
	}
	row := &userpb.UserRow{
		Im: body.Im, Presence: body.Presence, Admin: body.Admin, DisplayName: body.DisplayName, Email: body.Email,
		Sha256: body.Sha256, Sha1: body.Sha1, Created: tx.Time().UnixNano(), Revision: tx.Index(),
	}
	if tx.Version() >= SinceEpochs {
		row.Generation = tx.Index()
	}
	setEmailOrigin(tx, row, body.EmailOrigin)
	passwordless := row.Sha256 == nil && row.Sha1 == nil
	if tx.Version() >= SinceAccountIDs && body.Directory != nil && (passwordless || isAttached(tx, body.Directory)) {
		if row.Directory = body.Directory; !decodeDirectory(row.Directory).valid() {
			return errDirectory("user.create", body.Name)
		}
	}
	if err := checkTexts("user.create", row, body.Name); err != nil {
		return err
	}
	if err := checkVerifiers("user.create", body.Name, body.Sha256, body.Sha1); err != nil {
		return err
	}
	Table.Put(tx, body.Name, row)
	recordArrival(tx, j)
	clearRemote(tx, j)
	if tx.Version() >= SinceRename {
		departed.Delete(tx, body.Name)
	}
	addCount(tx, j.Domain, 1)
	cluster.AssignNew(tx, body.Name)
	return run(tx, body.Name, h.Create)
}

// Generation returns a number that distinguishes an account from earlier accounts with the same JID. It returns 0 if
// there is no account.
//
// It also returns 0 for accounts created before cluster version 5 (SinceEpochs). Identifiers for those accounts were
// derived from the JID alone, and a nonzero number would change them.
func Generation(r fsm.Reader, name string) uint64 { return Table.Value(r, name).Generation }

// load reads a user's row for an update. A log entry may state which revision of the row it expects (log.Entry.Expect).
// If the row has changed since that revision, load fails with fault.Stale.
func load(tx *fsm.Tx, e *log.Entry, name string) (*userpb.UserRow, error) {
	row, ok := Table.Get(tx, name)
	if !ok {
		return nil, fault.New(fault.NotFound, e.Kind.String(), name, "no such user")
	}
	if row.Duty {
		return nil, ErrIsDuty.New(name, name)
	}
	return row, fsm.CheckRevision(e, row.Revision)
}

func (h Hooks) update(tx *fsm.Tx, e *log.Entry, body *userpb.Update) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	wasEnabled, wasAdmin := row.Im, row.Admin
	if body.Im != nil && !*body.Im || body.Admin != nil && !*body.Admin {
		if err := checkNotLastAdmin(tx, e, body.Name); err != nil {
			return err
		}
	}
	set(&row.Im, body.Im)
	set(&row.Presence, body.Presence)
	set(&row.Admin, body.Admin)
	set(&row.DisplayName, body.DisplayName)
	if set(&row.Email, body.Email); body.Email != nil {
		setEmailOrigin(tx, row, body.EmailOrigin)
	}
	if err := checkTexts("user.update", row, body.Name); err != nil {
		return err
	}
	var lost fsm.Rights
	switch {
	case wasEnabled && !row.Im, !wasEnabled && row.Im && row.LoginEpoch == 0: // disabling a user revokes all credentials; enabling does so too if none were ever revoked, because before cluster version 5 disabling recorded no revocation
		lost = AllRights
	case wasAdmin && !row.Admin:
		lost = RightRole
	case !wasAdmin && row.Admin: // delete any old admin credentials: before cluster version 5, removing the admin role did not delete them
		h.revoke(tx, body.Name, RightRole, "")
	}
	h.save(tx, body.Name, row, lost, "")
	if wasEnabled && !row.Im {
		return run(tx, body.Name, h.Disable)
	}
	return nil
}

func set[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}

func (h Hooks) setPassword(tx *fsm.Tx, e *log.Entry, body *userpb.Password) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	if err := checkVerifiers("user.password", body.Name, body.Sha256, body.Sha1); err != nil {
		return err
	}
	lost := lostByPassword(tx, row, body)
	if lost != 0 {
		row.Directory = directoryAfter(tx, row, body)
	}
	row.Sha256, row.Sha1 = body.Sha256, body.Sha1
	h.save(tx, body.Name, row, lost, body.Sha256.GetKeepResource())
	return nil
}
