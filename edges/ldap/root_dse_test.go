package ldap

import (
	"testing"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/model/person"
)

func TestRecognize(t *testing.T) {
	for name, c := range map[string]struct {
		root map[string][]string
		want person.Directory
	}{
		"Active Directory": {map[string][]string{"supportedCapabilities": {capabilityActiveDirectory}, "defaultNamingContext": {"DC=corp"},
			"namingContexts": {"CN=Configuration,DC=corp", "DC=corp"}}, person.Directory{ActiveDirectory: true, Base: "DC=corp"}},
		"one suffix":           {map[string][]string{"namingContexts": {"dc=b"}}, person.Directory{Base: "dc=b"}},
		"the account's suffix": {map[string][]string{"namingContexts": {"dc=b", "DC=a"}}, person.Directory{Base: "DC=a"}},
		"ambiguous":            {map[string][]string{"namingContexts": {"dc=b", "dc=c"}}, person.Directory{}},
		"hidden":               {},
	} {
		if got := recognize(ldap.NewEntry("", c.root), "cn=muster,dc=a"); got != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestFilterOfNames(t *testing.T) {
	const want = `(&` + anyGroup + `(|(cn=Ward *)(cn=R\28D\29*)))`
	if got := filterOfNames("Ward *,\nR(D)**", openLDAP); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := ldap.CompileFilter(filterOfNames("*", activeDirectory)); err != nil {
		t.Error(err)
	}
}
