// Package caps computes the hash of entity capabilities (XEP-0115).
//
// Callers: service discovery, for the server's own capabilities, and PEP, which verifies those of clients.
package caps

import (
	"encoding/base64"
	"slices"
	"sort"
	"strings"

	"muster/internal/security/fips"
	"muster/router/stanza"
)

// Hash is the verification string of XEP-0115 section 5.1. Identities are
// written "category/type/language/name"; they and the features are sorted. SHA-1 is what
// the protocol fixes; nothing secret depends on it.
func Hash(identities, features []string, forms [][]byte) string {
	lines := slices.Concat(identities, features)
	for _, form := range sortedForms(forms) {
		lines = append(lines, form...)
	}
	sum := fips.Identifiers.SHA1([]byte(strings.Join(append(lines, ""), "<")))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// sortedForms returns each form's part of the string: FORM_TYPE, then the fields by name, each with its sorted values.
func sortedForms(raw [][]byte) [][]string {
	var forms [][]string
	for _, x := range raw {
		el, err := stanza.ParseElement(x)
		if err != nil {
			continue // a form without a type is not part of the hash either
		}
		if form := formLines(el); form != nil {
			forms = append(forms, form)
		}
	}
	sort.Slice(forms, func(i, j int) bool { return forms[i][0] < forms[j][0] })
	return forms
}

func formLines(form *stanza.Element) []string {
	var kind string
	var fields [][]string
	for _, field := range stanza.ReadForm(form) {
		values := field.Values
		sort.Strings(values)
		if name := field.Name; name != "FORM_TYPE" {
			fields = append(fields, append([]string{name}, values...))
		} else if len(values) > 0 {
			kind = values[0]
		}
	}
	if kind == "" {
		return nil
	}
	sort.Slice(fields, func(i, j int) bool { return fields[i][0] < fields[j][0] })
	lines := []string{kind}
	for _, f := range fields {
		lines = append(lines, f...)
	}
	return lines
}
