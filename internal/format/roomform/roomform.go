// Package roomform knows the names and values of MUC room options in the forms of Cisco IM and Presence and of early
// versions of XEP-0045.
//
// Callers: the MUC service reads submitted forms, and the import from IM&P reads stored ones.
// Invariant: both find an option under the same names, and give a value the same meaning.
package roomform

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Option is a room option under all its names.
type Option struct {
	Standard string // the field of XEP-0045 without its prefix; "" if there is none
	others   string // separated by spaces, like off and on
	off, on  string // the values of a switch
}

const (
	yes = "1 true"
	no  = "0 false"
)

// The options whose names or values differ from those of XEP-0045.
var (
	MembersOnly    = Option{"membersonly", "members-only inviteonly", no, yes}
	OpenMembership = Option{"", "open-membership", no, yes}
	Public         = Option{"publicroom", "public", no, yes}
	Persistent     = Option{"persistentroom", "persistent", no, yes}
	Moderated      = Option{"moderatedroom", "moderated", no, yes}
	Anonymous      = Option{"whois", "anonymous", no + " anyone", yes + " moderators admins none"}
	Protected      = Option{"passwordprotectedroom", "password", no, yes}
	Password       = Option{Standard: "roomsecret", others: "secret"}
	OpenSubject    = Option{"changesubject", "subject-acl", no + " moderator", yes + " participant visitor"}
	OpenInvites    = Option{"allowinvites", "invite-role", no + " moderator", yes + " participant visitor"}
	History        = Option{others: "max-persistent-history"}
	StripXHTML     = Option{"", "strip-xhtml", no, yes}
)

// Named returns an option that has no other name.
func Named(name string) Option { return Option{Standard: name, off: no, on: yes} }

// String returns the option's names, for a message.
func (o Option) String() string { return strings.Join(strings.Fields(o.Standard+" "+o.others), " or ") }

// IsOn reports whether every value turns the option on.
func (o Option) IsOn(v Values) bool { return v.Are(o.on) }

// IsOff reports whether every value turns the option off. Unreadable or contradictory values are neither on nor off.
func (o Option) IsOff(v Values) bool { return v.Are(o.off) }

// Values are those of one option.
type Values []string

// Are reports whether every value is one of the words, which are separated by spaces.
func (v Values) Are(words string) bool {
	return !slices.ContainsFunc(v, func(one string) bool { return !slices.Contains(strings.Fields(words), Values{one}.Word()) })
}

// Word returns the first value that is not empty, in lower case.
func (v Values) Word() string { return strings.ToLower(strings.TrimSpace(cmp.Or(v...))) }

// Form has the values of a form's fields by Key.
type Form map[string]Values

// decoration matches punctuation and the prefixes of XEP-0045, current and early.
var decoration = regexp.MustCompile(`^muc#(roomconfig_|owner_)?|[-_]`)

// Key returns a field's name without prefix and punctuation, in lower case.
func Key(name string) string { return decoration.ReplaceAllString(strings.ToLower(name), "") }

// Add adds the values of a field.
func (f Form) Add(name string, values ...string) {
	if key := Key(name); key != "" && len(values) > 0 {
		f[key] = append(f[key], values...)
	}
}

// Take removes an option under all its names, and returns its values.
func (f Form) Take(o Option) (v Values) {
	for name := range strings.FieldsSeq(o.others + " " + o.Standard) {
		v = append(v, f[Key(name)]...)
		delete(f, Key(name))
	}
	return v
}
