package state_test

import (
	"testing"
	"time"

	"muster/feature/federation/sipfederation/state"
	"muster/fsm"
	"muster/fsm/goldentest"
	"muster/internal/jid"
	"muster/internal/sip/sipdomain"
)

func TestGolden(t *testing.T) {
	d := &sipdomain.Dialog{User: goldentest.Alice, Watcher: jid.MustParse("pat@partner.example"), ID: "1",
		CallID: "c", Local: "<sip:a@example.com>;tag=a", Remote: "<sip:pat@partner.example>;tag=p", Target: "sip:192.0.2.1", Routes: []string{"<sip:192.0.2.2;lr>"},
		Event: "presence", Seen: 2, Began: time.Unix(1e9, 0), Expires: time.Unix(1e9+3600, 0)}
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.PutEntry(d)),
		goldentest.Record(state.DeleteEntry(d.DialogKey, 1)),
		goldentest.Record(state.AdoptEntry(goldentest.Alice, []jid.JID{d.Watcher})),
	)
}
