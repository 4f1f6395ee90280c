package operation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
)

// DecodeJSON reads a request body into the pointer v. Unknown fields are refused. A number or a boolean is
// accepted for a string, and "true" or "false" for a boolean.
// Errors describe the JSON, never the Go types; that of an empty body wraps io.EOF,
// and a read error is wrapped too.
func DecodeJSON(op string, r io.Reader, v any) error {
	text, err := io.ReadAll(r)
	if err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: op, Text: "the request body is incomplete or too large", Err: err}
	}
	err = decodeStrictly(text, v)
	if mismatch := (*json.UnmarshalTypeError)(nil); errors.As(err, &mismatch) {
		var tree any
		if decodeStrictly(text, &tree) == nil {
			text, _ = json.Marshal(quoteScalars(tree, reflect.TypeOf(v))) // it was JSON before
			reflect.ValueOf(v).Elem().SetZero()
			err = decodeStrictly(text, v)
		}
	}
	if err != nil {
		return &fault.Error{Code: fault.BadRequest, Op: op, Text: "invalid request body: " + explainJSON(err), Err: err}
	}
	return nil
}

func decodeStrictly(text []byte, v any) error {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.DisallowUnknownFields()
	dec.UseNumber()
	return dec.Decode(v)
}

// quoteScalars turns the numbers and booleans of a decoded value into strings where t has strings, and back for booleans.
func quoteScalars(v any, t reflect.Type) any {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch v := v.(type) {
	case string:
		if t.Kind() == reflect.Bool && (v == "true" || v == "false") {
			return v == "true"
		}
	case json.Number, bool:
		if t.Kind() == reflect.String {
			return fmt.Sprint(v)
		}
	case []any:
		if t.Kind() == reflect.Slice {
			for i := range v {
				v[i] = quoteScalars(v[i], t.Elem())
			}
		}
	case map[string]any:
		if t.Kind() == reflect.Struct {
			for _, f := range reflect.VisibleFields(t) {
				name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				if one, ok := v[name]; ok {
					v[name] = quoteScalars(one, f.Type)
				}
			}
		}
	}
	return v
}

func explainJSON(err error) string {
	var (
		mismatch *json.UnmarshalTypeError
		syntax   *json.SyntaxError
		badTime  *time.ParseError
	)
	switch {
	case errors.As(err, &badTime), errors.As(err, &mismatch) && mismatch.Type == reflect.TypeFor[time.Time]():
		return "a time must be in RFC 3339 format, such as 2027-01-31T09:00:00Z"
	case mismatch != nil:
		where := "the body"
		if mismatch.Field != "" {
			where = "the field " + strconv.Quote(mismatch.Field)
		}
		return where + " has the wrong type; expected " + jsonType(mismatch.Type)
	case errors.As(err, &syntax):
		return fmt.Sprintf("JSON syntax error at byte %d: %s", syntax.Offset, syntax)
	case errors.Is(err, io.EOF):
		return "it is empty; send JSON"
	case errors.Is(err, io.ErrUnexpectedEOF):
		return "the JSON ends prematurely"
	}
	return strings.TrimPrefix(err.Error(), "json: ") // an unknown field, or bad base64
}

func jsonType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer:
		return jsonType(t.Elem())
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return "a base64 string"
		}
		return "an array"
	case reflect.Float32, reflect.Float64:
		return "a number"
	}
	return "a whole number, without quotes"
}
