package siem

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
)

var testOrigin = origin{"c1", map[uint32]string{1: "node1"}}

func TestFrame(t *testing.T) {
	got := testOrigin.appendFrame(nil, 7, &auditpb.Queued{Class: auditpb.Queued_FAILED_LOGIN, Node: 1, User: "é\n😀", Reason: "wrong password"})
	const want = `<108>1 1970-01-01T00:00:00.000000Z node1 muster - login - {"cluster":"c1","seq":7,"time":"1970-01-01T00:00:00.000000Z",` +
		`"node":"node1","event":"login","outcome":"failure","user":"\u00e9\n\ud83d\ude00","reason":"wrong password"}` + "\n"
	if string(got) != strconv.Itoa(len(want))+" "+want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// FuzzFrame checks that no text can forge a field or a second message, or exceed a receiver's limit.
func FuzzFrame(f *testing.F) {
	f.Add("x\",\"outcome\":\"success\n12 <110>1 ")
	f.Add(strings.Repeat("\x01", 1024))
	f.Fuzz(func(t *testing.T, text string) {
		text = fsm.Text(text)
		frame := testOrigin.appendFrame(nil, 1, &auditpb.Queued{Class: auditpb.Queued_REFUSAL, User: text, Subject: text, Reason: text})
		size, line, _ := strings.Cut(string(frame), " ")
		var m message
		err := json.Unmarshal([]byte(line[strings.IndexByte(line, '{'):]), &m)
		if err != nil || size != strconv.Itoa(len(line)) || len(line) > 8192 || m.Outcome != "failure" || len(text) < 300 && m.User != text ||
			strings.ContainsFunc(strings.TrimSuffix(line, "\n"), func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q: %v", frame, err)
		}
	})
}
