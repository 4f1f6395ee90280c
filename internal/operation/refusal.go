package operation

import (
	"errors"
	"reflect"
	"slices"

	"muster/internal/fault"
)

// fieldError is a refusal of one field of an input.
type fieldError struct {
	error
	field string
}

func (e fieldError) Unwrap() error { return e.error }

// AtField marks an error as the refusal of an input field, which interfaces then point to. It returns nil for nil.
func AtField(field string, err error) error {
	if err == nil || field == "" {
		return err
	}
	return fieldError{err, field}
}

// FieldOf returns the name of the input field that an error refuses; "" if it concerns no single field.
func FieldOf(err error) string {
	e, _ := errors.AsType[fieldError](err)
	return e.field
}

// blame marks a refusal whose subject is the name or the value of a field.
func (o Operation) blame(in any, err error) error {
	e, ok := errors.AsType[*fault.Error](err)
	aboutInput := []fault.Code{fault.BadRequest, fault.NotFound, fault.Conflict, fault.NotAcceptable, fault.TooLarge}
	if !ok || e.Subject == "" || FieldOf(err) != "" || !slices.Contains(aboutInput, e.Code) {
		return err
	}

	isSubject := func(v reflect.Value) bool { return v.String() == e.Subject }
	for _, f := range o.fields {
		isText := f.Type == "string" || f.Type == "list"
		if f.Name == e.Subject || isText && slices.ContainsFunc(texts(f.Of(in)), isSubject) {
			return AtField(f.Name, err)
		}
	}
	return err
}
