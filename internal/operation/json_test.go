package operation_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/operation"
)

type request struct {
	Value string    `json:"value"`
	Limit int       `json:"limit"`
	On    *bool     `json:"on"`
	At    time.Time `json:"at"`
	Items []struct {
		Number string `json:"number"`
	} `json:"items"`
}

func TestDecodeJSON(t *testing.T) {
	for body, want := range map[string]string{`{"value":9007199254740993}`: "9007199254740993", `{"value":true}`: "true", `{"items":[{"number":8001}]}`: "8001"} {
		var got request
		err := operation.DecodeJSON("test", strings.NewReader(body), &got)
		if len(got.Items) > 0 {
			got.Value = got.Items[0].Number
		}
		if err != nil || got.Value != want {
			t.Errorf("%s: %+v, %v", body, got, err)
		}
	}
	for body, want := range map[string]string{
		`{"limit":"x"}`:         `the field "limit" has the wrong type; expected a whole number`,
		`{"on":3}`:              `the field "on" has the wrong type; expected true or false`,
		`{"value":{}}`:          "expected a string",
		`[]`:                    "the body has the wrong type; expected an object",
		`{"value":1,"other":1}`: `unknown field "other"`,
		`{"at":5}`:              "RFC 3339",
		`{"value"`:              "ends prematurely",
		`{value}`:               "syntax error at byte 2",
	} {
		if err := operation.DecodeJSON("test", strings.NewReader(body), new(request)); !fault.Is(err, fault.BadRequest) || !strings.Contains(fault.Public(err), want) {
			t.Errorf("%s: %v, want %s", body, err, want)
		}
	}
}

// FuzzDecodeJSON: no error names a Go type.
func FuzzDecodeJSON(f *testing.F) {
	f.Add(`{"items":[{"number":[]}],"limit":1.5}`)
	f.Fuzz(func(t *testing.T, body string) {
		err := operation.DecodeJSON("test", strings.NewReader(body), new(request))
		for _, word := range []string{"Go struct", "Go value", reflect.TypeFor[request]().String()} {
			if err != nil && strings.Contains(fault.Public(err), word) && !strings.Contains(body, word) {
				t.Errorf("%s: %s", body, fault.Public(err))
			}
		}
	})
}
