package operation

import (
	"reflect"
	"regexp"
	"slices"

	"muster/internal/fault"
)

// The audit log outlasts an account. So an operation that takes a user audits a free text without its value, unless the
// field has the tag audited.

// impersonalTags mark the fields whose values are never a user's details.
var impersonalTags = []string{"audited", "account", "room", "group", "enum", "time"}

func isPersonal(f reflect.StructField) bool {
	tagged := slices.ContainsFunc(impersonalTags, func(tag string) bool {
		_, has := f.Tag.Lookup(tag)
		return has
	})

	t := f.Type
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return !tagged && t == reflect.TypeFor[string]()
}

// TakesUser reports whether a field of the input names a user.
func (o Operation) TakesUser() bool { return slices.ContainsFunc(o.targets, targetField.takesUsers) }

// EachPersonal calls fn for the fields of an input, also nested ones, whose values must not reach the audit log.
func (o Operation) EachPersonal(in any, fn func(name string, value reflect.Value)) {
	var walk func(reflect.Value)
	walk = func(v reflect.Value) {
		for f, value := range v.Fields() {
			switch {
			case f.Type.Kind() == reflect.Struct:
				walk(value)
			case f.IsExported() && isPersonal(f):
				fn(f.Name, value)
			}
		}
	}

	if o.TakesUser() {
		walk(reflect.ValueOf(in).Elem())
	}
}

// maxQuoted is the length in bytes of the longest value that an error is expected to quote.
const maxQuoted = 1024

// withoutPersonal returns an outcome whose text quotes none of the input's personal values.
func (o Operation) withoutPersonal(in any, outcome error) error {
	if outcome == nil {
		return nil
	}

	text := fault.Public(outcome)
	o.EachPersonal(in, func(_ string, value reflect.Value) {
		if value = reflect.Indirect(value); value.Kind() != reflect.String || value.Len() == 0 || value.Len() > maxQuoted {
			return
		}
		if quoted, err := regexp.Compile(`(?i)(^|\W)` + regexp.QuoteMeta(value.String()) + `($|\W)`); err == nil { // else it is no UTF-8
			text = quoted.ReplaceAllString(text, "$1…$2")
		}
	})
	if text == fault.Public(outcome) {
		return outcome
	}
	return &fault.Error{Code: fault.CodeOf(outcome), Op: o.Name, Text: text, Err: outcome}
}
