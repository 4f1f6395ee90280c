package names

import (
	"testing"

	"muster/fsm"
	"muster/internal/jid"
)

type noRows struct{ fsm.Reader }

func (noRows) Get(*fsm.Storage, []byte) ([]byte, bool)                   { return nil, false }
func (noRows) Scan(*fsm.Storage, []byte, []byte, func(_, _ []byte) bool) {}

func FuzzResolve(f *testing.F) {
	for _, seed := range []string{"", "@", `\`, `X\`, `X\Ann`, "sip:O'Neil@X.test/desk", "a@b@c", "tel:+49 30", "\xff\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		who, found, err := Resolver{State: noRows{}}.Resolve(t.Context(), Query{Name: text, Domain: "x.test"})
		if again, _ := jid.Parse(who.String()); found || err != nil || again != who || !who.IsBare() {
			t.Errorf("%q: got %q, %v, %v; want a normalized bare JID without an account", text, who, found, err)
		}
	})
}
