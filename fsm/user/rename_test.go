package user_test

import (
	"bytes"
	"testing"

	"muster/fsm/user"
)

func TestRenameInStanza(t *testing.T) {
	for in, want := range map[string]string{
		`<message from="a@x/it's" to="b@x"><body> from="a@x"</body></message>`: `<message from="new@x/it's" to="b@x"><body> from="a@x"</body></message>`,
		`<message id="a@x" from='a@x.org' to='a@x'/>`:                          `<message id="a@x" from='a@x.org' to='new@x'/>`,
		`<message from="a@x`: `<message from="a@x`,
	} {
		if got := user.RenameInStanza([]byte(in), "a@x", "new@x"); string(got) != want {
			t.Errorf("%s becomes %s", in, got)
		}
	}
}

func FuzzRenameInStanza(f *testing.F) {
	f.Add([]byte(`<message from="a@x/r" to='b@x'><body/></message>`))
	f.Fuzz(func(t *testing.T, xml []byte) {
		if got := user.RenameInStanza(xml, "a@x", "a@x"); !bytes.Equal(got, xml) {
			t.Errorf("%q becomes %q", xml, got)
		}
	})
}
