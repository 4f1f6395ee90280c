package configfile

import (
	"fmt"

	"muster/fsm"
	"muster/fsm/user"
)

// checkHolder refuses to give anything to a JID that may have meant another account when the file was written. Once the
// cluster matches the file, the JID is part of no change, so an acknowledgement need not be stored.
func checkHolder(r fsm.Reader, name string) error {
	const confirm = "--accept-new-holders"
	switch renamedTo, changed := user.PreviousHolder(r, name); {
	case renamedTo != "":
		return fmt.Errorf("%s was renamed to %s: correct the file, or confirm with %s that it means another user", name, renamedTo, confirm)
	case changed && user.Exists(r, name):
		return fmt.Errorf("%s belonged to a deleted account: correct the file, or confirm with %s that it means the present user", name, confirm)
	}
	return nil
}

// addedMembers is section.grantees for sorted sets.
func addedMembers(_ string, old, wanted []string) []string { return without(wanted, old) }
