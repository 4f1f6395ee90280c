package stanza_test

import (
	"bytes"
	"testing"

	"muster/internal/jid"
	"muster/router/stanza"
)

func TestStampIsInTheBinaryFormOnly(t *testing.T) {
	plain := stanza.WithInner(stanza.KindPresence, "", "", jid.MustParse("room@conference.example.com/a"), jid.JID{}, nil)
	p := plain.Clone()
	p.Stamp = &stanza.Stamp{Order: stanza.Order{Epoch: 1, Sequence: 300}, Session: 1 << 63, Claims: 4, Input: 5, Previous: 6}
	b := stanza.AppendBinary(nil, p)
	if got, err := stanza.DecodeBinary(b); err != nil || got.Stamp == nil || *got.Stamp != *p.Stamp {
		t.Errorf("decoded %+v, %v", got, err)
	}
	if _, err := stanza.DecodeBinary(b[:len(b)-1]); err == nil {
		t.Error("a truncated stamp was accepted")
	}
	if !bytes.Equal(p.AppendTo(nil), plain.AppendTo(nil)) {
		t.Errorf("the XML is %s", p.AppendTo(nil))
	}
}
