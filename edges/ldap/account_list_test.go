package ldap

import (
	"maps"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/testutil/loopback"
)

const plenty = 100 // entries

// listed is a directory with staff and the user ann.
type listed struct {
	*world
	server *fake
}

func withListed(t *testing.T, test func(*testing.T, listed)) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid().Add(listRetry), staff()...)
		l := listed{newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port), f}
		l.setAnn("uid", "ann")
		test(t, l)
	})
}

// setAnn replaces ann's entry. Without attributes, it is deleted.
func (l listed) setAnn(pairs ...string) {
	ann := fakePerson{dn: "cn=ann", attributes: map[string]string{}}
	for pair := range slices.Chunk(pairs, 2) {
		ann.attributes[pair[0]] = pair[1]
	}

	l.server.mu.Lock()
	defer l.server.mu.Unlock()
	l.server.people = append(staff(), ann)
}

func (l listed) list(most int) map[string]*person.Account {
	states, _ := l.ListAccounts(l.t.Context(), []string{"corp.test"}, most)
	return states
}

func TestListingAgreesWithLookups(t *testing.T) {
	withListed(t, func(t *testing.T, l listed) {
		var users []jid.JID
		for _, name := range []string{"ann", "anna", "alice", "twin", `o\27brien`, "nobody"} {
			users = append(users, jid.MustParse(name+"@corp.test"))
		}

		for _, ann := range [][]string{
			{"uid", "ann"},
			{"uid", "ann", "nsAccountLock", "TRUE"},
			{"uid", "ann"},
			{"uid", "ann", "pwdChangedTime", "19990101000000Z"},
			{"uid", "ann", "entryUUID", "another"},
			{"uid", "anna"},
			{"uid", "alice"},
			nil,
			{"uid", "ann"},
		} {
			l.setAnn(ann...)
			all := l.list(plenty)
			found, err := l.Accounts(t.Context(), users)
			if err != nil {
				t.Fatal(err)
			}

			for _, who := range users {
				var want *person.Account
				if found[who].Exists == fact.Yes {
					want = new(found[who])
				}
				if got := all[who.String()]; !reflect.DeepEqual(got, want) {
					t.Errorf("with %q, %s is listed as %+v, want %+v", ann, who, got, want)
				}
			}
		}
	})
}

func TestListingDecodesOnlyChangedEntries(t *testing.T) {
	withListed(t, func(t *testing.T, l listed) {
		before := l.list(plenty)
		l.setAnn("uid", "ann", "nsAccountLock", "TRUE")

		decoded := maps.Clone(l.list(plenty))
		maps.DeleteFunc(decoded, func(name string, a *person.Account) bool { return a == before[name] })
		if len(decoded) != 1 || decoded["ann@corp.test"] == nil {
			t.Errorf("decoded again: %v", decoded)
		}
	})
}

func TestListedAccountExpiresWithoutChange(t *testing.T) {
	withListed(t, func(t *testing.T, l listed) {
		const ticksPerSecond, unixEpoch = 10_000_000, 11_644_473_600
		l.setAnn("uid", "ann", "accountExpires", strconv.FormatInt((time.Now().Unix()+60+unixEpoch)*ticksPerSecond, 10))
		for _, want := range []fact.Fact{fact.No, fact.Yes} {
			if got := l.list(plenty)["ann@corp.test"]; got.Expired != want {
				t.Errorf("expired: %v, want %v", got.Expired, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// TestNoStaleListing: a listing that fails must not be answered from the one before.
func TestNoStaleListing(t *testing.T) {
	limit := func(l listed, most int) {
		l.server.mu.Lock()
		defer l.server.mu.Unlock()
		l.server.most = most
	}
	for name, fail := range map[string]func(l listed) map[string]*person.Account{
		"size limit": func(l listed) map[string]*person.Account {
			limit(l, 2)
			defer limit(l, 0)
			return l.list(plenty)
		},
		"too many entries": func(l listed) map[string]*person.Account { return l.list(2) },
		"no response": func(l listed) map[string]*person.Account {
			l.server.silence(true)
			defer l.server.silence(false)
			return l.list(plenty)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withListed(t, func(t *testing.T, l listed) {
				l.list(plenty)
				if got := fail(l); got != nil {
					t.Errorf("listed: %v", got)
				}
				if got := l.list(plenty); got != nil {
					t.Errorf("listed at the next poll: %v", got)
				}

				time.Sleep(listRetry)
				if l.list(plenty)["ann@corp.test"] == nil {
					t.Error("the listing is not tried again")
				}
			})
		})
	}
}

// TestNoListingWithSecondPlaceholder: with wildcards, this filter matches entries that no lookup by name finds.
func TestNoListingWithSecondPlaceholder(t *testing.T) {
	withListed(t, func(t *testing.T, l listed) {
		l.set("ldap.filter", "(&(uid={user})(mail={address}))")
		if got := l.list(plenty); got != nil {
			t.Errorf("listed: %v", got)
		}
	})
}

// TestListingFailureNeedsAFault: neither an outage nor a directory with few accounts is a failure of the listing.
func TestListingFailureNeedsAFault(t *testing.T) {
	withListed(t, func(t *testing.T, l listed) {
		want := func(when string, most int, failure bool) {
			t.Helper()
			if _, err := l.ListAccounts(t.Context(), []string{"corp.test"}, most); (err != nil) != failure {
				t.Errorf("%s: %v", when, err)
			}
		}

		l.server.silence(true)
		want("one timeout", plenty, false)
		time.Sleep(listRetry)
		want("two timeouts", plenty, true)

		l.server.silence(false)
		l.set("ldap.timeout", "9s")
		want("after a change of the settings", plenty, false)
		want("too many entries", 2, false)
	})
}
