package xmpp

import (
	"slices"
	"testing"
	"time"

	"muster/router/stanza"
)

func TestWhenAnAcknowledgementIsRequested(t *testing.T) {
	message := &stanza.Packet{Kind: stanza.KindMessage}
	available := &stanza.Packet{Kind: stanza.KindPresence}
	unavailable := &stanza.Packet{Kind: stanza.KindPresence, Type: stanza.TypeUnavailable}
	result := &stanza.Packet{Kind: stanza.KindIQ, Type: stanza.TypeResult}
	request := &stanza.Packet{Kind: stanza.KindIQ, Type: stanza.TypeGet}
	type stanzas = []*stanza.Packet

	for name, c := range map[string]struct {
		unacked          stanzas
		sinceRequest     time.Duration
		withWrite, alone bool
	}{
		"nothing":                  {nil, time.Hour, false, false},
		"message, just asked":      {stanzas{message}, 0, false, true},
		"message, quiet stream":    {stanzas{message}, time.Second, true, true},
		"five messages":            {slices.Repeat(stanzas{message}, 5), 0, true, true},
		"message behind presence":  {stanzas{available, message}, time.Second, true, true},
		"unavailable presence":     {stanzas{unavailable}, time.Second, true, true},
		"IQ request":               {stanzas{request}, time.Second, true, true},
		"presence and IQ result":   {stanzas{available, result}, 4 * time.Second, false, false},
		"presence after 5 seconds": {stanzas{available}, 5 * time.Second, true, false},
		"presence after 10":        {stanzas{available}, 10 * time.Second, true, true},
		"32 presences":             {slices.Repeat(stanzas{available}, 32), 0, true, true},
	} {
		now := time.Now()
		m := &management{unacked: c.unacked, asks: now.Add(-c.sinceRequest)}
		if withWrite, alone := m.asksWithWrite(now), m.asksAlone(now); withWrite != c.withWrite || alone != c.alone {
			t.Errorf("%s: with a write %v, alone %v", name, withWrite, alone)
		}

		if m.asked = true; m.asksWithWrite(now) || m.asksAlone(now) {
			t.Errorf("%s: a second request is sent while one is open", name)
		}
	}
}
