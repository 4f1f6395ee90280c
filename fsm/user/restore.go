package user

import (
	"bytes"
	"maps"
	"strings"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// RestoredJIDs follows accounts through the records after a restored state. It holds the JIDs whose holder has changed.
type RestoredJIDs map[string]string

// Of is fsm.History.JID.
func (m RestoredJIDs) Of(later string) string {
	if restored, changed := m[later]; changed {
		return restored
	}
	return later
}

// Follow takes the changes of the next record, and the state after it.
func (m RestoredJIDs) Follow(later fsm.Reader, changes []fsm.Change) {
	next := RestoredJIDs{}
	for _, c := range changes {
		name, before, after, ok := DecodeChange(c)
		if !ok || before != nil && after != nil && before.ID() == after.ID() {
			continue
		}
		next[name] = ""
		if before != nil {
			next[Alias(name, before.ID())] = m.Of(name)
		}
		for _, p := range pendingOf(later, name) {
			if after != nil && p.To == name && p.Index == c.Index {
				next[name] = m.Of(p.From)
			}
		}
	}
	maps.Copy(m, next)
}

// revoked is fsm.Module.Revoked. The account takes its later password, but no right that the restored state lacks.
func revoked(h fsm.History, c fsm.Change) (r fsm.Revocation) {
	if c.Table == DeletedTable && c.After == nil {
		row, _ := DeletedTable.Before(c)
		return revokedByPurge(h, userOf(row.Name, row.Account), c.Index)
	}

	later, before, after, ok := DecodeChange(c)
	if !ok || before == nil {
		return r
	}
	if after == nil || after.ID() != before.ID() {
		return revokedByPurge(h, *before, c.Index)
	}

	restored, exists := Get(h.Restored, h.JID(later))
	if !exists || restored.Duty {
		return r
	}
	r.Subject = restored.Name
	if email := restored.LoginEmail(); email != "" && before.LoginEmail() == email && !strings.EqualFold(after.LoginEmail(), email) {
		r = fsm.Revokes(restored.Name, email+" stopped being a login name", UpdateEntry(restored.Name, Update{Email: &email, EmailOrigin: EmailUnverified}))
	}
	if before.IM == after.IM && before.Admin == after.Admin && before.Epochs == after.Epochs &&
		before.Directory.Status == after.Directory.Status && bytes.Equal(before.PasswordKey(), after.PasswordKey()) {
		return r
	}
	after.limitTo(restored)
	if lost, _ := RevocationOf(c); after.Live() && !before.Live() {
		r.Change = "the account was enabled again"
	} else if lost.Rights != 0 {
		r.Change = lost.Cause.String()
	} else if after.Admin && !before.Admin {
		r.Change = "the role was given back"
	}
	r.Entries = append(r.Entries, RevokeEntry(*after))
	return r
}

// limitTo takes from a later state of an account the rights that its restored state lacks.
func (u *User) limitTo(restored User) {
	u.Name, u.IM, u.Admin = restored.Name, u.IM && restored.IM, u.Admin && restored.Admin
	if restored.Directory.Suspension() != "" { // whatever lifted that may be the mistake
		u.Directory, u.SHA256, u.SHA1 = restored.Directory, Verifier{}, Verifier{}
	}
}

// revokedByPurge disables an account if the record at an index has purged it. Erasing it again would leave no way to
// undo a mistaken purge.
func revokedByPurge(h fsm.History, last User, index uint64) (none fsm.Revocation) {
	alias := Alias(last.Name, last.ID())
	if !purgedAt(h.Later, last.Name, index) && !purgedAt(h.Later, alias, index) {
		return none
	}

	if d, ok := GetDeleted(h.Restored, h.JID(alias)); ok {
		return fsm.Revokes(d.Name, "the account was purged, and is back as a deleted user; erase it with muster user purge")
	}
	restored, ok := Get(h.Restored, h.JID(alias))
	if !ok || restored.Duty {
		return none
	}

	last.limitTo(restored)
	last.IM = false
	last.Epochs.Login++
	last.Epochs.SIP++
	last.Epochs.Role++
	return fsm.Revokes(restored.Name, "the account was disabled by a purge; its data is back until muster user delete --purge",
		RevokeEntry(last))
}

// RevokeEntry gives an account the login right, administrator role, password, LDAP state and epochs of a later state of it.
func RevokeEntry(later User) *log.Entry {
	sha256, sha1 := later.Retained.encode(later.SHA256, later.SHA1)
	return log.New(log.UserRevoke, &userpb.Revoke{Name: later.Name, Later: &userpb.UserRow{
		Im: later.IM, Admin: later.Admin, Sha256: sha256, Sha1: sha1, Directory: later.Directory.encode(),
		LoginEpoch: later.Epochs.Login, SipEpoch: later.Epochs.SIP, RoleEpoch: later.Epochs.Role}})
}

// revokeAgain also applies to the last administrator, whose successor the restored state may lack.
func (h Hooks) revokeAgain(tx *fsm.Tx, e *log.Entry, body *userpb.Revoke) error {
	row, err := load(tx, e, body.Name)
	if err != nil {
		return err
	}
	later, wasEnabled := body.Later, row.Im
	var lost fsm.Rights
	raise := func(epoch *uint64, to uint64, right fsm.Rights) { // to the later value, so that no revoked epoch is reached again
		if to > *epoch {
			*epoch, lost = to, lost|right
		}
	}
	raise(&row.LoginEpoch, later.GetLoginEpoch(), RightLogin)
	raise(&row.SipEpoch, later.GetSipEpoch(), RightSIP)
	raise(&row.RoleEpoch, later.GetRoleEpoch(), RightRole)
	row.Im, row.Admin, row.Sha256, row.Sha1, row.Directory = later.GetIm(), later.GetAdmin(), later.GetSha256(), later.GetSha1(), later.GetDirectory()
	h.save(tx, body.Name, row, 0, "")
	h.revoke(tx, body.Name, lost, "")
	if wasEnabled && !row.Im {
		return run(tx, body.Name, h.Disable)
	}
	return nil
}
