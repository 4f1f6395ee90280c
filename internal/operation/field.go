package operation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"muster/internal/fault"
)

// Field is one value of an operation's input, declared by a struct field and its tags:
//
//	json:"name"      its name on every interface
//	label:"…"        its English label in forms
//	help:"…"         a sentence about it
//	arg:""           it is an argument of the command, and required unless it has optional:""
//	required:""      it is a required flag
//	enum:"a,b"       its values
//	secret:""        it is prompted for, and never shown or audited
//	audited:""       it is a text that is audited although the operation takes a user (see personal.go)
//	account:""       it names a user by short name, JID or email address; an unknown one is refused (see names.go)
//	room:""          it names a MUC room, likewise
//	also:"a,b"       what else such a field takes: room, former, federated, domain, unknown or new
//	group:""         it names a user group, which the operation looks up
//	clear:"none"     the value that empties it, in an operation that Patches
//	multiline:""     it is a text of several lines
//	file:"…"         the command takes a file with the value, and has this help for it
//	time:"start"     the command reads a time in the local zone: the "start" or "end" of a range
//
// The fields of an embedded struct belong to the input. In a Custom operation, the tag path or query names the field,
// unless flag does.
type Field struct {
	Name, Label, Help string
	Type              string   // in JSON: "string", "integer", "boolean" or "list"
	Values            []string // nil: any
	Positional        bool
	Optional          bool
	Secret            bool
	Multiline         bool
	FileHelp          string
	TimeEdge          string

	declared reflect.StructField
}

// Switch is a boolean that can be left out, as in a change of some options. Every interface accepts it like a bool.
type Switch string

// The values of a Switch besides "".
const (
	On  Switch = "true"
	Off Switch = "false"
)

// SwitchOf returns On or Off.
func SwitchOf(on bool) Switch { return Switch(strconv.FormatBool(on)) }

// Number is a whole number that can be left out, where 0 is a value.
type Number string

// Required reports whether the field needs a value. A boolean always has one.
func (f Field) Required() bool { return !f.Optional && f.Type != "boolean" }

// IsSwitch reports whether the field is true or false: a bool or a Switch.
func (f Field) IsSwitch() bool { return f.Type == "boolean" || f.GoType() == reflect.TypeFor[Switch]() }

// IsNumber reports whether the field is an int or a Number.
func (f Field) IsNumber() bool { return f.Type == "integer" || f.GoType() == reflect.TypeFor[Number]() }

// GoType returns the type of the struct field.
func (f Field) GoType() reflect.Type { return f.declared.Type }

// Tag returns the tags of the struct field, for a feature that adds its own.
func (f Field) Tag() reflect.StructTag { return f.declared.Tag }

// Of returns the field in a pointer to an input.
func (f Field) Of(in any) reflect.Value {
	return reflect.ValueOf(in).Elem().FieldByIndex(f.declared.Index)
}

// Fields returns the fields of the input in the order of the declaration; nil unless HasCommand.
// The caller must not modify it.
func (o Operation) Fields() []Field { return o.fields }

var jsonTypes = map[reflect.Kind]string{reflect.String: "string", reflect.Int: "integer", reflect.Bool: "boolean", reflect.Slice: "list"}

var inputFields = perType(parseFields)

func parseFields(in reflect.Type) (all []Field) {
	for _, declared := range reflect.VisibleFields(in) {
		if !declared.Anonymous {
			all = append(all, parseField(declared))
		}
	}
	return all
}

// checkFields panics if an interface could not show a field.
func (o Operation) checkFields() {
	for _, f := range o.fields {
		badList := f.Type == "list" && f.declared.Type.Elem().Kind() != reflect.String
		unlabeled := f.Label == "" && !o.Custom
		if f.Name == "" || f.Help == "" || f.Type == "" || badList || unlabeled {
			panic(fmt.Sprintf("operation: the field %s of %s needs a JSON name, a label, a help text, and a type that every interface can show", f.declared.Name, o.Name))
		}
	}
}

func fieldName(tag reflect.StructTag) string {
	name, _, _ := strings.Cut(cmp.Or(tag.Get("flag"), tag.Get("json"), tag.Get("path"), tag.Get("query")), ",")
	return name
}

func parseField(declared reflect.StructField) Field {
	tag := declared.Tag
	has := func(key string) bool {
		_, ok := tag.Lookup(key)
		return ok
	}

	f := Field{
		Name:       fieldName(tag),
		Label:      tag.Get("label"),
		Help:       tag.Get("help"),
		Type:       jsonTypes[declared.Type.Kind()],
		Positional: has("arg"),
		Optional:   has("optional") || !has("arg") && !has("required"),
		Secret:     has("secret"),
		Multiline:  has("multiline"),
		FileHelp:   tag.Get("file"),
		TimeEdge:   tag.Get("time"),
		declared:   declared,
	}

	if declared.Type == reflect.TypeFor[Switch]() {
		f.Values = []string{string(On), string(Off)}
	} else if has("enum") {
		f.Values = strings.Split(tag.Get("enum"), ",")
	}
	return f
}

// check holds the input to its declaration, whichever interface it came by. A Custom operation checks its own.
func (o Operation) check(in any) error {
	if o.Custom {
		return nil
	}

	for _, f := range o.fields {
		if problem := f.problem(f.Of(in)); problem != "" {
			return fault.New(fault.BadRequest, o.Name, f.Name, problem)
		}
	}
	return nil
}

func (f Field) problem(value reflect.Value) string {
	switch {
	case value.IsZero() && f.Required():
		return f.Name + " is missing: " + f.Help
	case value.IsZero() || f.Type != "string":
	case f.Values != nil && !slices.Contains(f.Values, value.String()):
		return f.Name + " must be one of " + strings.Join(f.Values, ", ")
	case f.IsNumber():
		if _, err := strconv.ParseInt(value.String(), 10, 64); err != nil {
			return f.Label + ": the value must be a whole number"
		}
	}
	return ""
}

// Fill returns a pointer to an input with the values of a form.
func (o Operation) Fill(values map[string][]string) (any, error) {
	in := reflect.New(o.in).Interface()
	for _, f := range o.fields {
		list := values[f.Name]
		if len(list) == 0 || len(list) == 1 && list[0] == "" {
			continue
		}

		switch v := f.Of(in); f.Type {
		case "string":
			v.SetString(strings.Join(list, "\n"))
		case "list":
			v.Set(reflect.ValueOf(list))
		case "boolean":
			v.SetBool(list[0] == "true" || list[0] == "1")
		case "integer":
			if err := json.Unmarshal([]byte(list[0]), v.Addr().Interface()); err != nil {
				return nil, AtField(f.Name, fault.New(fault.BadRequest, o.Name, f.Name, f.Name+" must be a whole number"))
			}
		}
	}
	return in, nil
}
