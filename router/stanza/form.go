package stanza

import (
	"slices"
	"strings"
)

// Form is the fields of a data form (XEP-0004), in document order. A field may be repeated.
type Form []FormField

// FormField is one field of a form.
type FormField struct {
	Name   string
	Values []string
}

// ReadForm reads the fields of an <x/>, which may be nil. It refuses nothing, and retains whitespace around values,
// because that can be part of a password.
func ReadForm(x *Element) (form Form) {
	for _, el := range x.All(NSData, "field") {
		field := FormField{Name: el.Attr("var")}
		for _, value := range el.All(NSData, "value") {
			field.Values = append(field.Values, value.Text())
		}
		form = append(form, field)
	}
	return form
}

// Trim removes the whitespace around all values, and returns the form.
func (f Form) Trim() Form {
	for _, field := range f {
		for i, value := range field.Values {
			field.Values[i] = strings.TrimSpace(value)
		}
	}
	return f
}

// Has reports whether the form has a field, with or without values.
func (f Form) Has(name string) bool {
	return slices.ContainsFunc(f, func(field FormField) bool { return field.Name == name })
}

// Value returns the first value of a single-valued field, or "". If the field is repeated, the last one applies.
func (f Form) Value(name string) string {
	for _, field := range slices.Backward(f) {
		if field.Name != name {
			continue
		}
		if len(field.Values) == 0 {
			return ""
		}
		return field.Values[0]
	}
	return ""
}

// Values returns the values of a multi-valued field. Those of a repeated field are merged.
func (f Form) Values(name string) (all []string) {
	for _, field := range f {
		if field.Name == name {
			all = append(all, field.Values...)
		}
	}
	return all
}

// IsTrue reads an xs:boolean, as in a form field or an attribute.
func IsTrue(s string) bool { return s == "1" || s == "true" }
