package rooms

import (
	"strings"
	"testing"

	"muster/router/stanza"
)

func TestFormDialects(t *testing.T) {
	for _, c := range []struct{ name, given, want string }{ // want: standard fields without their prefix; "": refused
		{"restricted", "persistent=1 members-only=1 open-membership=0", "persistentroom=1 membersonly=1 publicroom=0"},
		{"public", "members-only=0 open-membership=1 allow-gc=1 show-unavailable=1 strip-xhtml=0", "membersonly=0 publicroom=1"},
		{"listed", "members-only=true public=1", "membersonly=1 publicroom=1"},
		{"closed membership alone", "open-membership=0", "membersonly=1"},
		{"standard names leave the listing", "muc#roomconfig_membersonly=1", "membersonly=1 publicroom="},
		{"early prefix", "muc#owner_inviteonly=1 muc#owner_roomname=Sales muc#owner_whois=admins", "membersonly=1 roomname=Sales whois=moderators"},
		{"password", "password=1 secret=Geheim", "passwordprotectedroom=1 roomsecret=Geheim"},
		{"roles", "subject-acl=moderator invite-role=participant", "changesubject=0 allowinvites=1"},
		{"voice and history", "moderated-room=1 anonymous=1 max-persistent-history=15", "moderatedroom=1 whois=moderators maxhistoryfetch=15"},
		{"nobody sees JIDs", "muc#roomconfig_whois=none", "whois=moderators"},
		{"no value", "members-only=", "membersonly="},
		{"unreadable", "members-only=yes", ""},
		{"unreadable password switch", "muc#roomconfig_passwordprotectedroom=on", ""},
		{"contradictory", "members-only=1 muc#roomconfig_membersonly=0", ""},
		{"closed and open", "members-only=0 open-membership=0", ""},
		{"unsupported", "strip-xhtml=1", ""},
	} {
		var form stanza.Form
		for field := range strings.FieldsSeq(c.given) {
			name, value, _ := strings.Cut(field, "=")
			form = append(form, stanza.FormField{Name: name, Values: []string{value}})
		}

		got, refusal := inStandardNames(form)
		if (refusal != nil) != (c.want == "") {
			t.Errorf("%s: the refusal is %v", c.name, refusal)
		}
		for field := range strings.FieldsSeq(c.want) {
			if name, want, _ := strings.Cut(field, "="); got.Value(prefix+name) != want {
				t.Errorf("%s: %s is %q, want %q", c.name, name, got.Value(prefix+name), want)
			}
		}
	}
}
