// Package contactcard reads a vCard into the fields of a non-presence contact.
//
// Callers: the Cisco import, and the personal directory for the vCards that Jabber stores.
package contactcard

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"muster/internal/format/xmltree"
)

var (
	// inlineProperty matches a property that follows a space instead of a line break, as in Cisco's documented sample.
	inlineProperty = regexp.MustCompile(` +((?:ADR|EMAIL|FN|IMPP|N|NICKNAME|NOTE|ORG|PHOTO|TEL|TITLE|UID|URL|VERSION|X-[A-Z-]+)(?::|;[A-Za-z-]+[=:;]))`)
	component      = regexp.MustCompile(`((?:\\.|[^;])*);?`)
	unfold         = strings.NewReplacer("\r\n ", "", "\r\n\t", "", "\n ", "", "\n\t", "")
	unescape       = strings.NewReplacer(`\\`, `\`, `\,`, ",", `\;`, ";", `\:`, ":", `\n`, " ", `\N`, " ")

	// contactFields lists the fields that a property may fill, the preferred one first.
	contactFields = map[string][]string{"FN": {"display-name"}, "NICKNAME": {"nickname"}, "ORG": {"company"}, "EMAIL": {"email"}, "IMPP": {"uri"}, "X-SIP": {"uri"}}
)

// Read converts a vCard 3.0 (RFC 2426), or its content, to a non-presence contact. rest has the lines that fit no field.
func Read(card string) (contact *xmltree.Element, rest []string) {
	contact = xmltree.New("contact")
	set := func(value string, fields ...string) bool {
		i := slices.IndexFunc(fields, func(f string) bool { return contact.Child(f) == nil })
		if value = strings.Trim(value, "; "); value != "" && i >= 0 {
			contact.Add(xmltree.Text(fields[i], value))
		}
		return value == "" || i >= 0
	}
	for line := range strings.Lines(inlineProperty.ReplaceAllString(unfold.Replace(card), "\n$1")) {
		head, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		_, parameters, _ := strings.Cut(strings.ToUpper(head), ";")
		name := Property(line)
		fields := contactFields[name]
		switch name {
		case "BEGIN", "END", "VERSION":
			continue
		case "N":
			for i, part := range component.FindAllStringSubmatch(value, 2) {
				set(unescape.Replace(part[1]), []string{"last-name", "first-name"}[i])
			}
			continue
		case "TEL":
			fields = []string{phoneField(parameters), "other-phone"}
		}
		if !set(unescape.Replace(value), fields...) {
			rest = append(rest, strings.TrimSpace(line))
		}
	}
	set(cmp.Or(strings.TrimSpace(contact.Value("first-name")+" "+contact.Value("last-name")), contact.Value("nickname")), "display-name")
	return contact, rest
}

// Property returns the name of a line's property in upper case, without its group.
func Property(line string) string {
	head, _, _ := strings.Cut(strings.TrimSpace(line), ":")
	name, _, _ := strings.Cut(strings.ToUpper(head), ";")
	return name[strings.LastIndexByte(name, '.')+1:]
}

func phoneField(parameters string) string {
	for _, kind := range [][2]string{{"FAX", "other-phone"}, {"CELL", "mobile-phone"}, {"HOME", "home-phone"}, {"WORK", "work-phone"}} {
		if strings.Contains(parameters, kind[0]) {
			return kind[1]
		}
	}
	return "other-phone"
}
