package http

import (
	"cmp"
	"errors"
	"io"
	nethttp "net/http"
	"reflect"
	"strconv"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// MaxPage is the largest page of users or sessions that may be asked for.
const MaxPage = 10_000

// Streamed is the input of a feature's operation that produces a file.
type Streamed interface{ SetOutput(io.Writer) }

// decode fills the input of a built-in operation from a request, as the tags of its fields declare.
func decode(r *nethttp.Request, in any, to *Download) (err error) {
	if s, ok := in.(Streamed); ok {
		s.SetOutput(to)
	}
	v := reflect.ValueOf(in).Elem()
	for i := 0; i < v.NumField() && err == nil; i++ {
		if !v.Type().Field(i).IsExported() {
			continue
		}
		tag, field := v.Type().Field(i).Tag, v.Field(i).Addr().Interface()
		if name, ok := tag.Lookup("path"); ok {
			v.Field(i).SetString(r.PathValue(name))
		} else if name, ok := tag.Lookup("query"); ok {
			err = decodeQuery(name, cmp.Or(r.URL.Query().Get(name), tag.Get("default")), tag, field)
		} else if _, ok := tag.Lookup("body"); ok {
			err = decodeBody(r, field)
		} else if d, ok := field.(*adminapi.Download); ok {
			*d = to
		}
	}
	return err
}

func decodeQuery(name, text string, tag reflect.StructTag, field any) (err error) {
	switch field := field.(type) {
	case *string:
		*field = text
	case *int:
		if *field, err = strconv.Atoi(text); err != nil || *field < 1 || *field > MaxPage {
			return fault.New(fault.BadRequest, "admin.read", name, name+": must be a number from 1 to "+strconv.Itoa(MaxPage))
		}
	case *bool:
		if *field, err = strconv.ParseBool(cmp.Or(text, "false")); err != nil {
			return fault.New(fault.BadRequest, "admin.read", name, name+": must be true or false")
		}
	case *time.Duration:
		most, _ := time.ParseDuration(tag.Get("max")) // without a valid tag every value is refused
		if *field, err = time.ParseDuration(text); err != nil || *field <= 0 || *field > most {
			return fault.New(fault.BadRequest, "admin.read", name, name+": must be a duration such as 10m, at most "+most.String())
		}
	}
	return nil
}

// decodeBody refuses unknown fields.
func decodeBody(r *nethttp.Request, v any) error {
	err := operation.DecodeJSON("admin.read", r.Body, v)
	if _, ok := errors.AsType[*nethttp.MaxBytesError](err); ok {
		return fault.New(fault.TooLarge, "admin.read", r.URL.Path, "the request is too large; send it in parts")
	}
	return err
}
