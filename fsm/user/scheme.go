package user

import (
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
)

// The IM address schemes.
const (
	SchemeUserID       = "user-id"       // the user ID at the default domain
	SchemeDirectoryURI = "directory-uri" // the directory URI
)

// Scheme is the IM address scheme. With users, only feature/scheme changes it, because it also renames them.
var Scheme = config.Enum("im.address_scheme", SchemeUserID, []string{SchemeUserID, SchemeDirectoryURI}, config.Cluster,
	"IM address scheme for the JIDs of CUCM and LDAP users. user-id: UserID@Default_Domain. directory-uri: the directory URI. Once the cluster has users, change it with muster scheme change.").
	Guard(onlyAdministrators)

// onlyAdministrators fails if any account other than a local administrator exists.
func onlyAdministrators(r fsm.Reader) (err error) {
	Scan(r, "", "", func(u User) bool {
		if !u.Admin || !u.HasPassword() {
			err = fault.New(fault.NotAllowed, "setting.set", "im.address_scheme",
				"the cluster has users, whose JIDs would no longer match the IM address scheme; run muster scheme preview and muster scheme change, which renames them")
		}
		return err == nil
	})
	return err
}
