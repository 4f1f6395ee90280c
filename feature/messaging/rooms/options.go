package rooms

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/feature/messaging/rooms/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// option is a row of roomsapi.Options. Its values are texts as room.configure takes them.
type option struct {
	operation.Field
	form     string
	stored   protoreflect.FieldDescriptor
	inverted bool
}

var options = readOptions()

// readOptions panics if a row does not fit state.Config.
func readOptions() (all []option) {
	for _, f := range roomsapi.OpConfigure.Fields() {
		name, isOption := f.Tag().Lookup("stored")
		if !isOption {
			continue
		}

		o := option{Field: f, form: f.Tag().Get("form")}
		name, o.inverted = strings.CutPrefix(name, "!")
		o.stored = new(state.Config).ProtoReflect().Descriptor().Fields().ByName(protoreflect.Name(name))
		if o.stored == nil || o.stored.Kind() != o.kind() || o.form == "" {
			panic(fmt.Sprintf("rooms: the option %s needs a form field, and a %s field %s in roomspb.Config", f.Name, o.kind(), name))
		}
		all = append(all, o)
	}
	return all
}

func optionNamed(name string) (option, bool) {
	i := slices.IndexFunc(options, func(o option) bool { return o.Name == name })
	if i < 0 {
		return option{}, false
	}
	return options[i], true
}

func (o option) kind() protoreflect.Kind {
	switch {
	case o.IsSwitch():
		return protoreflect.BoolKind
	case o.IsNumber() || o.Values != nil:
		return protoreflect.Uint32Kind
	}
	return protoreflect.StringKind
}

func (o option) isText() bool { return o.kind() == protoreflect.StringKind }

// value returns a bool, an int or a string, as room.show has it.
func (o option) value(cfg *state.Config) any {
	v := cfg.ProtoReflect().Get(o.stored)
	switch {
	case o.IsSwitch():
		return v.Bool() != o.inverted
	case o.IsNumber():
		return int(v.Uint())
	case o.Values != nil:
		return o.Values[min(int(v.Uint()), len(o.Values)-1)]
	}
	return v.String()
}

func (o option) text(cfg *state.Config) string { return fmt.Sprint(o.value(cfg)) }

// set changes the option. Its error names the option by its label, which every interface shows.
func (o option) set(cfg *state.Config, text string) error {
	if text == o.text(cfg) {
		return nil
	}

	v, expected := o.parse(text)
	if expected != "" {
		return fault.New(fault.BadRequest, "room.configure", text, o.Label+": the value must be "+expected)
	}
	cfg.ProtoReflect().Set(o.stored, v)
	return nil
}

// numberBits limits a number option to about a million.
const numberBits = 20

// parse returns the stored value of a text, or describes the valid texts.
func (o option) parse(text string) (v protoreflect.Value, expected string) {
	position := slices.Index(o.Values, text)
	switch {
	case o.Values != nil && position < 0:
		return v, "one of " + strings.Join(o.Values, ", ")
	case o.IsSwitch():
		return protoreflect.ValueOfBool(text == string(operation.On) != o.inverted), ""
	case o.Values != nil:
		return protoreflect.ValueOfUint32(uint32(position)), ""
	case o.IsNumber():
		n, err := strconv.ParseUint(text, 10, numberBits)
		if err != nil {
			return v, fmt.Sprintf("a whole number from 0 to %d", 1<<numberBits-1)
		}
		return protoreflect.ValueOfUint32(uint32(n)), ""
	}
	return protoreflect.ValueOfString(text), ""
}

// shownOptions returns the options of a configuration for room.show.
func shownOptions(cfg *state.Config) (shown roomsapi.Options[bool, int]) {
	for i, o := range options {
		reflect.ValueOf(&shown).Elem().Field(i).Set(reflect.ValueOf(o.value(cfg)))
	}
	return shown
}
