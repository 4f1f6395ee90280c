package bulkimport

import "muster/internal/phrase"

// The console translates these messages by key.
var (
	textNoNames  = phrase.New("import.no-names", "%s has neither a name nor an email address in the file")
	textRepeated = phrase.New("import.repeated", "%s appears in an earlier row")
	textYesOrNo  = phrase.New("import.yes-or-no", "the column %q must be yes or no, not %s")
)

// Keys for the reasons that other packages give for rejecting a row or file.
var (
	_ = phrase.New("import.no-user", "no user %s@%s")
	_ = phrase.New("import.no-member", "there is no user %s@%s")
	_ = phrase.New("import.foreign-domain", "the domain is not an IM domain of this cluster; add it first with muster domain add")
	_ = phrase.New("import.no-ldap", "LDAP is not configured for this domain: set ldap.servers first")
	_ = phrase.New("import.own-contact", "users cannot be their own contact")
	_ = phrase.New("import.short-password", "the password is too short: use at least %d characters")
	_ = phrase.New("import.long-name", "the display name or the e-mail address is too long")
	_ = phrase.New("import.no-jid", "%s is not a user's JID: write name@domain")
	_ = phrase.New("import.no-member-jid", "%q is not a user's JID")
	_ = phrase.New("import.bad-domain", "%s is not a valid domain")
	_ = phrase.New("import.bad-character", "%s cannot be in a user name")
	_ = phrase.New("import.escaped-name", "%s cannot be in a user name; %s can be used instead (many clients show it as %s, XEP-0106)")
	_ = phrase.New("import.letter", "the letter %s")
	_ = phrase.New("import.no-owner", "the room needs an owner")
	_ = phrase.New("import.room-as-member", "%s is a room and cannot be a member of a room")
	_ = phrase.New("import.room-limit", "the limit of persistent rooms, or of affiliations in this room, is reached")
	_ = phrase.New("import.binary", "this is not a text file")
	_ = phrase.New("import.cut-utf16", "the text is in UTF-16 and its last character is cut off: save or copy the file again")
)
