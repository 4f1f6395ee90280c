package migration

import (
	"context"

	"muster/feature/operations/migration/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/router/userdata"
)

// An export names a user by JID only. The first import therefore records a fingerprint of the JID with the account,
// which follows the account through renames and is deleted with it.

// Reasons and warnings of the report.
const (
	whyVacated    = "the account was deleted or renamed after an earlier import: to create it again, run `muster user import --recreate`"
	whyReassigned = "the account was deleted or renamed after an earlier import, and its JID now belongs to another account"
	whyMoved      = "the account was moved to a peer cluster: import it there, or run `muster user import --recreate` to create a duplicate that receives this cluster's messages"
	whyRenamed    = "the account was renamed: change the user's name in the export, or run `muster user import --recreate` to import it under the old JID"
	warnMerged    = "the account already existed, so the exported data is merged into it and its password is unchanged: check that it belongs to the same user"
	warnEnabled   = "the account is disabled in the export, but the existing account stays enabled: run `muster user disable` if it must not log in"
	warnNoLogin   = "the export has no usable password, so the user cannot log in: run `muster user passwd`, or configure LDAP authentication"
)

func accountFingerprint(j jid.JID) uint64 {
	return userdata.Fingerprint(migrate.Accounts, j.String(), nil)
}

// importedAs reports whether the account that has a JID was imported under that JID.
func (im *imported) importedAs(j jid.JID) bool { return im.importedInto(j, j) }

// importedInto reports whether an account is recorded as the user with a JID of the source.
func (im *imported) importedInto(account, source jid.JID) bool {
	return im.hasFingerprint(account, accountFingerprint(source))
}

// departed reports whether the account that was imported under a JID no longer has it.
func (im *imported) departed(j jid.JID) bool { return state.Vacated(im.State, j) && !im.importedAs(j) }

// isReassigned reports whether a JID has passed from an imported account to another one.
func (im *imported) isReassigned(j jid.JID) bool {
	return im.departed(j) && user.Exists(im.State, j.String())
}

// whyRelocated returns the reason to skip a user whose account now has another JID or cluster; "" if there is none.
func (im *imported) whyRelocated(who jid.JID, exists bool) string {
	name := who.String()
	moved := func(j string) bool { return user.MovedTo(im.State, j) != "" || user.Departing(im.State, j) }
	if !exists && moved(name) {
		return whyMoved
	}
	for _, now := range compliance.PresentNames(im.State, name) {
		if now != name && (user.Exists(im.State, now) || moved(now)) && !im.importedAs(who) {
			return whyRenamed
		}
	}
	return ""
}

// recordAccount records the account as the export's user of that JID. It precedes the import of any data.
func (im *imported) recordAccount(ctx context.Context, who jid.JID) error {
	if im.DryRun {
		return nil
	}
	return im.f.r.Propose(ctx, state.RecordEntry(who, []uint64{accountFingerprint(who)}))
}
