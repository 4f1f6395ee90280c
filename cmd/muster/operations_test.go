package main

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/internal/admin/announcementsapi"
	"muster/internal/operation"
)

// TestCells: what an operation answers is read by people, however deep it is.
func TestCells(t *testing.T) {
	type step struct {
		Name string        `json:"name"`
		OK   bool          `json:"ok"`
		Took time.Duration `json:"took"`
	}
	type answer struct {
		Steps []step         `json:"steps"`
		Last  *step          `json:"last_one"`
		Sizes map[string]int `json:"sizes"`
	}
	for _, tt := range []struct {
		value any
		want  string
	}{
		{[]string{"a", "b\nc"}, "a, b c"},
		{[]int{1, 2}, "1, 2"},
		{[]step{{"dns", true, time.Second}, {Name: "tls"}}, "name dns, ok yes, took 1s; name tls"},
		{answer{Last: &step{Name: "x"}, Sizes: map[string]int{"b": 2, "a": 1}}, "last one name x, sizes a 1, b 2"},
		{(*step)(nil), ""},
		{[][]string{{"a", "b"}, {"c"}}, "a, b; c"},
	} {
		if got := cell(reflect.ValueOf(tt.value)); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

// TestTrialThatFails: scripts learn from the exit status that what was tried does not work; people read it in the text.
func TestTrialThatFails(t *testing.T) {
	type report struct {
		operation.Sentence
		operation.Verdict
	}
	failure := report{operation.Sentence{Text: "The LDAP test failed."}, operation.Verdict{Failed: true}}
	for _, tt := range []struct {
		result any
		status int
	}{
		{report{Text: "It works."}, 0},
		{failure, failedStatus},
		{struct{ Failed bool }{true}, 0},
	} {
		if got := exitStatus(failed(tt.result)); got != tt.status {
			t.Errorf("%+v: exit status %d, want %d", tt.result, got, tt.status)
		}
	}
	var out bytes.Buffer
	a := &app{out: &out}
	if err := a.printResult(failure); err != nil || strings.TrimSpace(out.String()) != "The LDAP test failed." {
		t.Errorf("%q %v", out.String(), err)
	}
}

func TestZeroCountIsPrintedWhenItIsTheWholeResult(t *testing.T) {
	for _, tt := range []struct {
		result announcementsapi.Sent
		want   string
	}{
		{announcementsapi.Sent{}, "online  0"},
		{announcementsapi.Sent{Online: 3}, "online  3"},
		{announcementsapi.Sent{ID: 1}, "id  1"},
	} {
		var out bytes.Buffer
		err := (&app{out: &out}).printResult(tt.result)

		if got := strings.TrimSpace(out.String()); err != nil || got != tt.want {
			t.Errorf("%+v: %q, %v; want %q", tt.result, got, err, tt.want)
		}
	}
}
