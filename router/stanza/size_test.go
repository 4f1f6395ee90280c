package stanza

import (
	"fmt"
	"strings"
	"testing"

	"muster/router/xmltok"
)

// TestCanonicalGrowth: a stanza within the limits of a stream is either refused, or can be stored, read again and routed.
func TestCanonicalGrowth(t *testing.T) {
	var attrs strings.Builder
	for i := range 30 {
		fmt.Fprintf(&attrs, " xmlns:n%d='urn:%d'", i, i)
	}
	var prefixed strings.Builder
	for i := range 60 {
		fmt.Fprintf(&prefixed, " n%d:a%d='1'", i%30, i)
	}
	for _, c := range []struct {
		name, in string
		refused  bool
	}{
		{"CDATA", "<message><body><![CDATA[" + strings.Repeat("<a>1</a>", 20_000) + "]]></body></message>", false},
		{"one prefix on many elements", "<message><x xmlns='urn:x' xmlns:p='urn:p'>" + strings.Repeat("<p:a/>", 4000) + "</x></message>", false},
		{"many prefixed attributes", "<message" + attrs.String() + "><x xmlns='urn:x'" + prefixed.String() + "/></message>", false},
		{"ampersands", "<message><body><![CDATA[" + strings.Repeat("&", 200_000) + "]]></body></message>", true},
		{"long namespace on many children", "<message xmlns:p='urn:" + strings.Repeat("p", 150) + "'>" + strings.Repeat("<p:a/>", 4000) + "</message>", true},
		{"quotes in the type", "<message type='" + strings.Repeat(`"`, 200_000) + "'/>", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			item, err := xmltok.Parse([]byte(c.in), nil)
			if err != nil {
				t.Fatal(err)
			}
			p, err := FromElement(&item)
			if err != nil {
				t.Fatal(err)
			}
			if e := ValidateClient(p); (e != nil) != c.refused || e != nil && e.Condition != PolicyViolation {
				t.Fatalf("refusal: %v", e)
			}
			if c.refused {
				return
			}
			again, err := ParsePacket(p.AppendTo(nil))
			if err != nil || string(again.Inner) != string(p.Inner) {
				t.Errorf("the stored form does not parse to the same stanza: %v", err)
			}
		})
	}
}
