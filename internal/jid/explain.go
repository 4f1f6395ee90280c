package jid

import (
	"fmt"
	"strings"
	"unicode"
)

// escapes are the letters that a user name cannot hold, and how XEP-0106 writes them.
var escapes = strings.NewReplacer(" ", `\20`, `"`, `\22`, "&", `\26`, "'", `\27`, "/", `\2f`, ":", `\3a`, "<", `\3c`, ">", `\3e`, "@", `\40`,
	`\20`, `\5c20`, `\22`, `\5c22`, `\26`, `\5c26`, `\27`, `\5c27`, `\2f`, `\5c2f`, `\3a`, `\5c3a`, `\3c`, `\5c3c`, `\3e`, `\5c3e`, `\40`, `\5c40`, `\5c`, `\5c5c`)

// Escape writes a name so that it can be the localpart of an address (XEP-0106 section 4).
// White space around it is left out, since an escaped name may not begin or end with any.
func Escape(name string) string { return escapes.Replace(strings.TrimSpace(name)) }

// ExplainUser says why s cannot be the address of a user, for people: it names the letter that is
// not possible, and the form that is, if there is one. It returns "" if s can.
func ExplainUser(s string) string {
	j, err := Parse(s)
	if err == nil && j.Local != "" && j.IsBare() {
		return ""
	}
	at := strings.LastIndexByte(s, '@')
	if at < 0 || at == len(s)-1 {
		return shown(s) + " is not a user's JID: write name@domain"
	}
	local, domain := s[:at], s[at+1:]
	if bare, resource, ok := strings.Cut(domain, "/"); ok && err == nil {
		return "omit /" + resource + ": a user's JID is " + local + "@" + bare
	}
	if _, err := New("", domain, ""); err != nil {
		return shown(domain) + " is not a valid domain"
	}
	if why := ExplainLocal(local, domain); why != "" {
		return why
	}
	return shown(s) + " is not a user's JID: write name@domain"
}

// ExplainLocal is ExplainUser for the name before the @ alone.
func ExplainLocal(local, domain string) string {
	if _, err := New(local, domain, ""); err == nil && local != "" {
		return ""
	}
	switch {
	case strings.TrimSpace(local) == "":
		return "the user name is empty"
	case len(local) > MaxPart:
		return fmt.Sprintf("the user name has more than %d bytes", MaxPart)
	}
	why := shown(local) + " cannot be a user name"
	for _, r := range local {
		if _, err := New(string(r), domain, ""); err != nil && !unicode.IsMark(r) {
			why = letter(r) + " cannot be in a user name"
			break
		}
	}
	if j, err := New(Escape(local), domain, ""); err == nil {
		why += "; " + j.String() + " can be used instead"
		if strings.Contains(j.Local, `\`) {
			why += " (many clients show it as " + strings.TrimSpace(local) + ", XEP-0106)"
		}
	}
	return why
}

// letter names a letter for people, also one that cannot be seen.
func letter(r rune) string {
	switch {
	case r == ' ':
		return "a space"
	case unicode.IsGraphic(r) && !unicode.IsSpace(r):
		return "the letter " + string(r)
	}
	return fmt.Sprintf("the invisible letter %U", r)
}

// shown shortens what somebody typed.
func shown(s string) string {
	const most = 64
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return strings.ToValidUTF8(s, "�")
}

var unescapes = strings.NewReplacer(`\20`, " ", `\22`, `"`, `\26`, "&", `\27`, "'", `\2f`, "/", `\3a`, ":", `\3c`, "<", `\3e`, ">", `\40`, "@", `\5c`, `\`)

// Unescape returns the name that a localpart stands for (XEP-0106 section 4).
func Unescape(local string) string { return unescapes.Replace(local) }
