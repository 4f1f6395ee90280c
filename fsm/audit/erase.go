package audit

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
	"muster/fsm/user"
	"muster/log"
)

// MaxErased is the number of audit entries in one EraseEntry.
const MaxErased = 500

// withValues are the operations whose subject has a user's JID and then that user's values: as release 2.0 wrote them,
// or because they are evidence while the account exists. The handler reads this list, so a change needs a cluster version.
var withValues = strings.Fields(`calendar.person callcontrol.destination callcontrol.dial callcontrol.transfer phone.line
	presence.override scheme.bind user.change user.details`)

var (
	aboutUser    = regexp.MustCompile(`^(?:[^@ ]+ )?(?:user=)?([^@ ]+@[^ ]+) `)
	changedNames = regexp.MustCompile(`(?s)(^\S+ |, )(?:name|e-mail) .*?((?:, new password)?(?:, LDAP password)?)$`)
)

// EraseEntry removes the personal values of erased accounts from audit entries. It requires log.OwnedContent.
func EraseEntry(numbers []uint64) *log.Entry {
	return log.New(log.AuditEntry, &auditpb.Note{Erase: numbers})
}

// EachWithErasedValues calls fn for the entries that EraseEntry would change, with the aliases of those accounts.
func EachWithErasedValues(r fsm.Reader, fn func(number uint64, aliases []string)) {
	for number, row := range Table.All(r) {
		if aliases := removeValues(r, row); len(aliases) > 0 {
			fn(number, aliases)
		}
	}
}

func erase(tx *fsm.Tx, numbers []uint64) {
	for _, number := range numbers[:min(len(numbers), MaxErased)] {
		row, ok := Table.Get(tx, number)
		if ok && len(removeValues(tx, row)) > 0 {
			Table.Put(tx, number, row)
		}
	}
}

// removeValues removes the IP address of an erased actor and the values of an erased target, and returns their aliases.
func removeValues(r fsm.Reader, row *auditpb.NoteRow) (aliases []string) {
	isErased := func(name string) bool {
		alias, erased := user.Erased(r, name, time.Unix(0, row.Time))
		if erased {
			aliases = append(aliases, alias)
		}
		return erased
	}

	note := row.Note
	if note.GetFrom() != "" && isErased(row.Actor) {
		note.From = ""
	}

	if target, subject := withoutValues(note); subject != note.GetSubject() && isErased(target) {
		note.Subject = subject
		if note.Code != 0 {
			note.Text = "…" // it may quote a value
		}
	}
	return aliases
}

// withoutValues returns an entry's target, and its subject without that user's values.
func withoutValues(note *auditpb.Note) (target, subject string) {
	subject = note.GetSubject()
	if !slices.Contains(withValues, note.GetOperation()) || strings.Contains(subject, "=…") {
		return "", subject
	}

	switch start := aboutUser.FindStringSubmatch(subject); {
	case start == nil:
		return "", subject
	case note.Operation == "user.change": // the rights stay
		return start[1], changedNames.ReplaceAllString(subject, "$1…$2")
	default:
		return start[1], start[0] + "…"
	}
}
