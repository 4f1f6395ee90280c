package softphone

import (
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/internal/model/softphone"
)

func inviteWith(headers ...string) *sip.Request {
	r := sip.NewRequest(sip.INVITE, sip.Uri{User: "8001", Host: "example.com"})
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.AppendHeader(sip.NewHeader(name, value))
	}
	return r
}

func TestCaller(t *testing.T) {
	const from = `From: "Lobby" <sip:8500@pbx>;tag=1`
	for name, c := range map[string]struct {
		headers []string
		want    softphone.Caller
	}{
		"From":            {[]string{from}, softphone.Caller{Number: "8500", Name: "Lobby"}},
		"no brackets":     {[]string{"From: sip:8500@pbx;tag=1"}, softphone.Caller{Number: "8500"}},
		"no number":       {[]string{"From: Pat Jones <sip:pat@example.org>"}, softphone.Caller{Name: "Pat Jones"}},
		"asserted":        {[]string{from, `P-Asserted-Identity: "Keller, \"M\" <x>" <sip:keller@pbx>, <tel:+1-408-555-0100>`}, softphone.Caller{Number: "+14085550100", Name: `Keller, "M" <x>`}},
		"CUCM":            {[]string{from, `Remote-Party-ID: "Müller" <sip:8600@pbx>;party=calling;screen=yes;privacy=off`}, softphone.Caller{Number: "8600", Name: "Müller"}},
		"CUCM restricted": {[]string{from, `Remote-Party-ID: <sip:8600@pbx>;party=calling;privacy=full`}, softphone.Caller{Number: "8600", Name: "Lobby", Withheld: true}},
		"CUCM blended": {[]string{"From: <sip:pat%2Ej@example.org:5060>", `Remote-Party-ID: <sip:pat.j@example.org;x-cisco-number=8600>;party=calling`},
			softphone.Caller{Number: "8600", Identities: []string{"8600", "pat.j@example.org"}}},
		"CUCM forwarded": {[]string{"Remote-Party-ID: <sip:8700@pbx>;party=x-cisco-original-called", "Remote-Party-ID: <sip:8600@pbx>;party=called"},
			softphone.Caller{Number: "8600", Identities: []string{"8600"}}},
		"Privacy":     {[]string{from, "Privacy: session; ID"}, softphone.Caller{Number: "8500", Name: "Lobby", Withheld: true}},
		"no privacy":  {[]string{from, "Privacy: none"}, softphone.Caller{Number: "8500", Name: "Lobby"}},
		"anonymous":   {[]string{"From: <sip:Anonymous@anonymous.invalid>", "P-Asserted-Identity: <sip:8600@pbx>"}, softphone.Caller{Number: "8600", Withheld: true}},
		"unprintable": {[]string{"From: \"a\x01\u202e\xffb\" <sip:1@pbx>"}, softphone.Caller{Number: "1", Name: "ab"}},
	} {
		got := callerOf(inviteWith(c.headers...))
		if c.want.Identities == nil {
			got.Identities = nil
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func FuzzCaller(f *testing.F) {
	f.Add(`"Keller, \"M\"" <sip:8500@pbx>;privacy=off, <tel:+1>`)
	f.Add(`"\`)
	f.Fuzz(func(t *testing.T, value string) {
		name := callerOf(inviteWith("P-Asserted-Identity: " + value)).Name
		if !utf8.ValidString(name) || utf8.RuneCountInString(name) > maxName || strings.ContainsAny(name, "\r\n\x00") {
			t.Errorf("name %q", name)
		}
		for _, party := range diversionsOf(inviteWith("Diversion: " + value)) {
			if party.Name != cleanName(party.Name) {
				t.Errorf("forwarded by %q", party.Name)
			}
		}
		if got, uri := splitNameAddress(nameAddress(value, "sip:1@pbx")); got != cleanName(value) || uri != "sip:1@pbx" {
			t.Errorf("%q is read back as %q and %q", value, got, uri)
		}
	})
}

func TestSummary(t *testing.T) {
	for body, want := range map[string]softphone.Voicemail{
		"Messages-Waiting: yes\r\n": {Waiting: true},
		"messages-waiting:NO\nMessage-Account: sip:8001@pbx\nVoice-Message: 0 / 3\n":                      {Old: 3},
		"Messages-Waiting: yes\r\nFax-Message: 7/7\r\nVoice-Message: 2/8 (1/0)\r\n\r\nVoice-Message: 9/9": {Waiting: true, New: 2, Old: 8},
		"Messages-Waiting: yes\r\nVoice-Message: 99999999999999999999/-1\r\n":                             {Waiting: true},
	} {
		if got, ok := parseSummary([]byte(body)); !ok || got != want {
			t.Errorf("%q: %+v, %t", body, got, ok)
		}
	}
	for _, body := range []string{"", "Voice-Message: 1/0", "Messages-Waiting: maybe"} {
		if _, ok := parseSummary([]byte(body)); ok {
			t.Errorf("%q was accepted", body)
		}
	}
}

func FuzzSummary(f *testing.F) {
	f.Add([]byte("Messages-Waiting: yes\r\nVoice-Message: 2/8 (1/0)\r\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		if v, _ := parseSummary(body); v.New < 0 || v.Old < 0 {
			t.Errorf("%+v", v)
		}
	})
}

func TestNoFailoverFromTLSToPlainText(t *testing.T) {
	udp, tls := stack.Flow{Transport: "UDP"}, stack.Flow{Transport: "TLS"}
	if got := withoutDowngrade([]stack.Flow{udp, tls}); len(got) != 1 || got[0].Transport != "TLS" {
		t.Errorf("with a TLS trunk: %v", got)
	}
	if got := withoutDowngrade([]stack.Flow{udp, udp}); len(got) != 2 {
		t.Errorf("without one: %v", got)
	}
}

const (
	gtdPart = "--b\r\nContent-Type: application/gtd\r\n\r\nIAM,\x00\r\n"
	sdpPart = "--b\r\ncontent-type: Application/SDP\r\nContent-Disposition: session;handling=required\r\n\r\nv=0\r\n"
)

func TestSDPOf(t *testing.T) {
	const mixed = `Multipart/Mixed; boundary="b"`
	for name, c := range map[string]struct {
		kind, disposition, body, want string
		ok                            bool
	}{
		"none":          {"", "", "", "", true},
		"plain":         {"application/sdp", "", "v=0", "v=0", true},
		"no type":       {"", "", "v=0", "v=0", true},
		"beside GTD":    {mixed, "", gtdPart + sdpPart + "--b--", "v=0", true},
		"only GTD":      {mixed, "", gtdPart + "--b--\r\n", "", true},
		"optional QSIG": {"application/qsig", "signal; handling=optional", "\x08", "", true},
		"unknown":       {"application/qsig", "", "\x08", "", false},
		"cut off":       {mixed, "", gtdPart, "", false},
		"no boundary":   {"multipart/mixed", "", sdpPart + "--b--", "", false},
	} {
		r := inviteWith("Content-Type: "+c.kind, "Content-Disposition: "+c.disposition)
		r.SetBody([]byte(c.body))
		if got, ok := sdpOf(r); string(got) != c.want || ok != c.ok {
			t.Errorf("%s: %q, %t", name, got, ok)
		}
	}
}

func FuzzMessage(f *testing.F) {
	f.Add("multipart/mixed;boundary=b", gtdPart+sdpPart+"--b--", "SIP;cause=200")
	f.Fuzz(func(t *testing.T, kind, body, reason string) {
		r := inviteWith("Content-Type: "+kind, "Reason: "+reason)
		r.SetBody([]byte(body))
		if sdp, _ := sdpOf(r); !strings.Contains(body, string(sdp)) {
			t.Errorf("%q is not in the body", sdp)
		}
		if hangupReason(r) != softphone.Cancelled && !strings.Contains(strings.ToLower(reason), "cause") {
			t.Errorf("%q has no cause", reason)
		}
	})
}
