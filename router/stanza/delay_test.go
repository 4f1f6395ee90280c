package stanza

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestIfLate(t *testing.T) {
	const (
		stamp   = `<delay xmlns="urn:xmpp:delay" from="x" stamp="2000-01-01T00:00:00.000Z"/>`
		foreign = `<delay xmlns="urn:xmpp:delay" from="y" stamp="1999-01-01T00:00:00Z"/>`
		opening = `<message><received xmlns="urn:xmpp:carbons:2"><forwarded xmlns="urn:xmpp:forward:0"><message xmlns="jabber:client" id="a&gt;b">`
		closing = `</message></forwarded></received></message>`
	)

	for name, c := range map[string]struct {
		xml  string
		age  time.Duration
		want string // with STAMP for the new element
	}{
		"recent":           {`<message><body>a</body></message>`, LateAfter - time.Millisecond, `<message><body>a</body></message>`},
		"late":             {`<message><body>a</body></message>`, LateAfter, `<message><body>a</body>STAMP</message>`},
		"stamped":          {`<message>` + foreign + `</message>`, time.Hour, `<message>` + foreign + `</message>`},
		"private":          {`<message><private xmlns="urn:xmpp:carbons:2"/></message>`, time.Hour, `<message><private xmlns="urn:xmpp:carbons:2"/>STAMP</message>`},
		"copy":             {opening + `<body>a</body>` + closing, time.Hour, opening + `STAMP<body>a</body>` + closing},
		"copy, stamped":    {opening + foreign + closing, time.Hour, opening + foreign + closing},
		"copy of nothing":  {`<message><sent xmlns="urn:xmpp:carbons:2"/></message>`, time.Hour, `<message><sent xmlns="urn:xmpp:carbons:2"/></message>`},
		"clock behind log": {`<message><body>a</body></message>`, -time.Hour, `<message><body>a</body>` + strings.Replace(stamp, "T00", "T01", 1) + `</message>`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, err := ParsePacket([]byte(c.xml))
				if err != nil {
					t.Fatal(err)
				}

				sent := time.Now().Add(max(0, -c.age))
				time.Sleep(c.age)
				got := p.IfLate("x", sent)

				if xml, want := string(got.AppendTo(nil)), strings.ReplaceAll(c.want, "STAMP", stamp); xml != want {
					t.Errorf("got  %s\nwant %s", xml, want)
				}
				if last := got.Children[len(got.Children)-1]; last.End != len(got.Inner) {
					t.Errorf("the last child ends at %d of %d bytes", last.End, len(got.Inner))
				}
				if xml := string(p.AppendTo(nil)); xml != c.xml {
					t.Errorf("the original has changed: %s", xml)
				}
			})
		})
	}
}
