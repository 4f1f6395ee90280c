package rooms

import (
	"cmp"
	"slices"
	"strings"

	"muster/internal/format/roomform"
	"muster/router/stanza"
)

// dialectSwitches are the switches that Cisco IM and Presence names differently, with their standard values.
var dialectSwitches = []struct {
	option  roomform.Option
	off, on string
}{
	{roomform.MembersOnly, "0", "1"}, {roomform.Public, "0", "1"}, {roomform.Persistent, "0", "1"},
	{roomform.Moderated, "0", "1"}, {roomform.Protected, "0", "1"}, {roomform.OpenSubject, "0", "1"},
	{roomform.OpenInvites, "0", "1"}, {roomform.Anonymous, "anyone", "moderators"},
}

// inStandardNames returns a submitted configuration form with the field names and values of XEP-0045. It refuses a
// restriction that it cannot read or that rooms do not have, because the owner would otherwise rely on it.
func inStandardNames(submitted stanza.Form) (stanza.Form, *stanza.Error) {
	given, form := roomform.Form{}, stanza.Form{}
	for _, f := range submitted {
		given.Add(f.Name, slices.DeleteFunc(slices.Clone(f.Values), func(v string) bool { return v == "" })...)
		form = append(form, stanza.FormField{Name: withStandardPrefix(f.Name), Values: f.Values})
	}
	set := func(name, value string) {
		form = append(form, stanza.FormField{Name: prefix + name, Values: []string{value}}) // the last one applies
	}

	if v := given.Take(roomform.StripXHTML); !roomform.StripXHTML.IsOff(v) {
		return nil, stanza.NewError(stanza.NotAcceptable, "rooms cannot remove formatting from messages; submit the form without strip-xhtml")
	}
	for _, s := range dialectSwitches {
		switch v := given.Take(s.option); {
		case len(v) == 0:
		case s.option.IsOn(v):
			set(s.option.Standard, s.on)
		case s.option.IsOff(v):
			set(s.option.Standard, s.off)
		default:
			return nil, stanza.NewError(stanza.NotAcceptable, "the option "+s.option.String()+" has unreadable or contradictory values: "+strings.Join(v, ", "))
		}
	}

	if v := given.Take(roomform.Password); len(v) > 0 {
		set(roomform.Password.Standard, cmp.Or(v...))
	}
	if v := given.Take(roomform.History); len(v) > 0 {
		set("maxhistoryfetch", v.Word())
	}

	membersOnly := prefix + roomform.MembersOnly.Standard
	if v := given.Take(roomform.OpenMembership); !roomform.OpenMembership.IsOn(v) {
		if form.Value(membersOnly) == "0" {
			return nil, stanza.NewError(stanza.NotAcceptable, "open-membership restricts the room, but members-only opens it; submit one of them")
		}
		set(roomform.MembersOnly.Standard, "1")
	}

	// Cisco's form has no field for the listing. As in an import, it follows the access.
	inDialect := form.Value(membersOnly) != "" && !submitted.Has(membersOnly)
	if inDialect && form.Value(prefix+roomform.Public.Standard) == "" {
		set(roomform.Public.Standard, boolean(!stanza.IsTrue(form.Value(membersOnly))))
	}
	return form, nil
}

// withStandardPrefix renames a field that lacks the prefix of XEP-0045, or has that of its early versions.
func withStandardPrefix(name string) string {
	known := name == "FORM_TYPE" || slices.ContainsFunc(options, func(o option) bool { return o.form == name })
	if known || strings.ContainsAny(strings.TrimPrefix(name, "muc#owner_"), "#{") {
		return name
	}
	return prefix + roomform.Key(name)
}
