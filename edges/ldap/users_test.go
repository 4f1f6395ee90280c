package ldap

import (
	"fmt"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/model/fact"
	"muster/internal/testutil/loopback"
)

func TestReadUsers(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		people := staff()
		for i := range pageSize + 1 {
			name := fmt.Sprint("O'Neil", i)
			people = append(people, fakePerson{dn: "uid=" + name, attributes: map[string]string{"uid": name, "cn": name, "userAccountControl": "514"}})
		}
		f, authority := newFake(t, valid(), people...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		got, err := w.ReadUsers(t.Context(), []string{"a.test", "b.test"})
		if err != nil || len(got) <= pageSize {
			t.Fatalf("%d entries, %v", len(got), err)
		}
		if e := got[len(got)-1]; fmt.Sprint(e.JIDs) != `[o\27neil500@a.test o\27neil500@b.test]` || e.Name != "O'Neil500" || e.Disabled != fact.Yes {
			t.Errorf("last entry: %+v", e)
		}
		f.mu.Lock()
		f.most = 3
		f.mu.Unlock()
		if got, err := w.ReadUsers(t.Context(), []string{"a.test"}); got != nil || !strings.Contains(fault.Public(err), "only part of the users") {
			t.Errorf("with a size limit: %d entries, %v", len(got), err)
		}
	})
}
