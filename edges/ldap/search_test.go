package ldap

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/testutil/loopback"
)

const bobDN = "uid=bob,ou=people,dc=corp"

func colleagues() []fakePerson {
	return append(staff(), fakePerson{dn: bobDN, attributes: map[string]string{
		"uid": "bob", "cn": "Bob", "displayName": "Bob (Bobby) Müller, Jr.", "givenName": "Bob", "sn": "Müller", "mail": "bob@corp.test",
		"telephoneNumber": "+49 30 1", "ipPhone": "77", "ou": "Sales", "jpegPhoto": "\x89PNG\r..."}})
}

func names(found []person.Card) string {
	var all []string
	for _, c := range found {
		all = append(all, c.Who.Local)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestFind(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), colleagues()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		for _, tt := range []struct {
			name, filter string
			terms        map[string]string
			want         string
		}{
			{"part of a name", "", map[string]string{"last": "lidd"}, "alice"},
			{"letters that filters know", "", map[string]string{"nick": "(bobby) müller, j"}, "bob"},
			{"a wildcard is a letter", "", map[string]string{"nick": "*"}, ""},
			{"a filter is no name", "", map[string]string{"nick": ")(uid=*"}, ""},
			{"user name with an escape", "", map[string]string{"nick": "brien"}, `o\27brien`},
			{"words in any order", "", map[string]string{"nick": "lidd, alice"}, "alice"},
			{"words of two people", "", map[string]string{"nick": "lidd bob"}, ""},
			{"two terms", "", map[string]string{"first": "bob", "email": "corp.test"}, "bob"},
			{"two terms of two people", "", map[string]string{"first": "bob", "email": "alice"}, ""},
			{"named by e-mail address", "(mail={address})", map[string]string{"email": "b"}, "bob"},
			{"named by the part before the @", "(&(objectClass=person)(mail={user}@{domain}))", map[string]string{"first": "b"}, "bob"},
			{"named by an address elsewhere", "(mail={user}@example.com)", map[string]string{"first": "b"}, ""},
		} {
			w.set("ldap.filter", tt.filter)
			found, err := w.Find(t.Context(), "corp.test", tt.terms, 10)
			if err != nil || names(found) != tt.want {
				t.Errorf("%s: %q, %v", tt.name, names(found), err)
			}
		}
		w.set("ldap.filter", "")
		if found, err := w.Find(t.Context(), "corp.test", map[string]string{"email": "corp.test"}, 1); err != nil || len(found) != 1 {
			t.Errorf("at most one: %v, %v", found, err)
		}
		w.set("ldap.domains", "other.test")
		if found, err := w.Find(t.Context(), "corp.test", map[string]string{"email": "corp"}, 10); err != nil || len(found) != 0 {
			t.Errorf("a domain that is not in the directory: %v, %v", found, err)
		}
	})
}

// TestActiveDirectoryFilter: its rules are not for the fake to judge, but the filter is one, and names are searched by their beginning.
func TestActiveDirectoryFilter(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "ldap.kind", activeDirectory)
	text := w.plan().matching("corp.test", map[string]string{"first": "a(b"})
	if _, err := ldap.CompileFilter(text); err != nil || !strings.Contains(text, `(sn=a\28b*)`) || !strings.Contains(text, "(sAMAccountName=*)") || !strings.Contains(text, "userAccountControl") {
		t.Errorf("%s: %v", text, err)
	}
}

func TestCards(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), colleagues()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		bob := jid.MustParse("bob@corp.test")
		card, err := w.Card(t.Context(), bob)
		if err != nil || card.Text[person.Name] != "Bob (Bobby) Müller, Jr." || card.Text[person.Phone] != "+49 30 1" || card.Text[person.Department] != "Sales" || !bytes.HasPrefix(card.Photo, []byte("\x89PNG")) {
			t.Errorf("%+v, %v", card, err)
		}
		if _, err := w.Card(t.Context(), jid.MustParse("nobody@corp.test")); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("nobody: %v", err)
		}
		w.set("ldap.attributes", "phone=ipPhone, photo=")
		if card, err = w.Card(t.Context(), bob); err != nil || card.Text[person.Phone] != "77" || card.Photo != nil {
			t.Errorf("with other attributes: %+v, %v", card, err)
		}
	})
}

// TestSlowDirectory: who searches waits once, and log-ins do not notice.
func TestSlowDirectory(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), colleagues()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		bob := jid.MustParse("bob@corp.test")
		if _, err := w.Card(t.Context(), bob); err != nil {
			t.Fatal(err)
		}
		f.silence(true)
		terms := map[string]string{"nick": "bob"}
		if found, err := w.Find(t.Context(), "corp.test", terms, 10); err == nil {
			t.Errorf("a mute directory finds %v", found)
		}
		if !w.reading.rests() {
			t.Error("the next one has to wait, too")
		}
		if err := w.system.Status().Servers[0].Error; err != "" {
			t.Errorf("log-ins pass the server over: %v", err)
		}
		r, _ := w.cards.get(bob)
		r.until = r.until.Add(-cardMemory)
		w.cards.known[bob] = r
		if card, err := w.Card(t.Context(), bob); err != nil || card.Text[person.First] != "Bob" {
			t.Errorf("what was known is forgotten: %+v, %v", card, err)
		}
	})
}

func TestAttributeNames(t *testing.T) {
	t.Parallel()
	for text, ok := range map[string]bool{"": true, "phone=ipPhone": true, "photo=": true, "phone=a,mobile=1.2.3;lang-de": true, "fax=x": false, "phone": false, "phone=a)(b": false} {
		if err := checkAttributes(text); (err == nil) != ok {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzIdentity: whatever an administrator writes as a filter, nobody gets the address of another domain.
func FuzzIdentity(f *testing.F) {
	f.Add("(mail={address})", "a@corp.test")
	f.Add("(&(x=y)(uid={user}x))", "bobx")
	f.Fuzz(func(t *testing.T, filter, value string) {
		i := identityOf(filter)
		e := ldap.NewEntry("", map[string][]string{i.attribute: {value}})
		if who, ok := i.address(e, "corp.test"); ok && (who.Domain != "corp.test" || who.Local == "") {
			t.Errorf("%q with %q: %v", filter, value, who)
		}
	})
}
