package session

import (
	"testing"
	"testing/synctest"

	"muster/internal/jid"
	"muster/router/stanza"
)

func TestPresencePosition(t *testing.T) {
	const room = "a@rooms"
	for name, tt := range map[string]struct {
		steps     [][2]uint64
		delivered int
		want      uint64
	}{
		"complete":        {[][2]uint64{{0, 3}, {3, 8}, {5, 9}}, 3, 9},
		"gap":             {[][2]uint64{{0, 3}, {5, 6}, {6, 7}}, 3, 3},
		"gap filled":      {[][2]uint64{{0, 3}, {5, 6}, {3, 5}, {5, 6}}, 4, 6},
		"list incomplete": {[][2]uint64{{3, 8}}, 1, 0},
		"repeats":         {[][2]uint64{{0, 3}, {2, 2}, {4, 4}}, 2, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newRig(t).table.newSession(1, addr("bob"), &client{}, "", "")
			s.record, s.attrs = &Record{}, NewAttrs(map[string]string{ServiceAttr + room: "in"})
			var sent []*stanza.Packet
			for _, step := range tt.steps {
				p, err := stanza.DecodeBinary(stanza.AppendBinary(nil, &stanza.Packet{Kind: stanza.KindPresence, From: jid.MustParse(room + "/ann"),
					Stamp: &stanza.Stamp{Step: stanza.Step{From: step[0], To: step[1]}}}))
				if err != nil {
					t.Fatal(err)
				}
				if p = s.followStep(p); p != nil {
					sent = append(sent, p)
				}
			}
			if len(sent) != tt.delivered || len(s.positions) != 0 {
				t.Errorf("%s: %d delivered, positions %v before any acknowledgement", name, len(sent), s.positions)
			}
			s.confirmPresence(sent)
			if key := PresenceKey(room); s.positions[key] != tt.want {
				t.Errorf("%s: acknowledged %v, want %d", name, s.positions, tt.want)
			}
		})
	}
}
