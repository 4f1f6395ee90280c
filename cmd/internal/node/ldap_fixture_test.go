package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// secrecy is an attribute, or one of the parts below, that the directory withholds of an entry.
type secrecy struct{ entry, part string }

const (
	wholeEntry = "(entry)"
	laterPages = "(pages)" // a listing ends before the entry, with sizeLimitExceeded
	laterRange = "(range)" // only the first range of members is returned
)

// bank is a lab with an Active Directory, and a wall between its groups trading and research.
type bank struct {
	*lab
	mu       sync.Mutex
	entries  map[string]ldapEntry // by the name in the DN
	withheld []secrecy

	searches atomic.Int64
	hangs    atomic.Bool
}

const bankWall = `walls: {deal: {side_a: ["group:trading"], side_b: ["ldap:research"], reason: %s}}`

func newBank(t *testing.T) *bank {
	b := &bank{lab: newLab(t, "local"), entries: map[string]ldapEntry{}}
	for _, name := range []string{"theo", "tara", "tim", "paul", "rita", "dora", "eve"} {
		b.addUser(name)
	}
	b.addGroup("trading", 1, "theo", "dora", "desk")
	b.addGroup("desk", 2, "tara", "tim")
	b.addGroup("research", 3, "rita")
	b.change("desk", "info", "nested")
	b.change("paul", "primaryGroupID", "2")

	b.set("ldap.accounts_interval", "1m")
	b.set("ldap.policy_groups", "(info=selected)")
	b.listenLDAP(b.search)
	time.Sleep(time.Second)
	b.check(b.synchronize())
	b.apply(fmt.Sprintf(bankWall, "first"))
	return b
}

func bankDNs(names ...string) string { return "cn=" + strings.Join(names, ",dc=test|cn=") + ",dc=test" }

func (b *bank) addUser(name string) {
	b.change(name, "objectClass", "user", "objectCategory", "person", "sAMAccountName", name, "objectGUID", name,
		"objectSid", "sid-user", "primaryGroupID", "513", "userAccountControl", "512", "accountExpires", "0",
		"pwdLastSet", "125000000000000000")
}

func (b *bank) addGroup(name string, rid rune, members ...string) {
	b.change(name, "objectClass", "group", "cn", name, "objectGUID", name, "info", "selected",
		"objectSid", "sid-"+string(rid)+"\x00\x00\x00", "member", bankDNs(members...))
}

func (b *bank) change(name string, pairs ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.entries[name] == nil {
		b.entries[name] = ldapEntry{}
	}
	for pair := range slices.Chunk(pairs, 2) {
		b.entries[name][pair[0]] = pair[1]
	}
}

func (b *bank) withhold(all ...secrecy) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.withheld = all
}

func (b *bank) search(request *ber.Packet) (map[string]ldapEntry, int) {
	b.searches.Add(1)
	if b.hangs.Load() {
		<-b.t.Context().Done()
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	base, unlimited := request.Children[0].Value, request.Children[3].Value == int64(0)
	continued := strings.Contains(request.Children[7].Data.String(), ";range=")

	found := map[string]ldapEntry{}
	for _, name := range slices.Sorted(maps.Keys(b.entries)) {
		hides := func(part string) bool { return slices.Contains(b.withheld, secrecy{name, part}) }
		e := maps.Clone(b.entries[name])
		maps.DeleteFunc(e, func(attribute, _ string) bool { return hides(attribute) })
		if base != "dc=test" && base != bankDNs(name) || hides(wholeEntry) || !e.matches(request.Children[6]) {
			continue
		}
		if base == "dc=test" && unlimited && hides(laterPages) {
			return found, ldap.LDAPResultSizeLimitExceeded
		}

		if first, _, several := strings.Cut(e["member"], "|"); several && hides(laterRange) {
			delete(e, "member")
			if !continued {
				e["member;range=0-0"] = first
			}
		}
		found[bankDNs(name)] = e
	}
	return found, 0
}

func (e ldapEntry) matches(filter *ber.Packet) bool {
	switch filter.Tag {
	case ldap.FilterAnd:
		return !slices.ContainsFunc(filter.Children, func(p *ber.Packet) bool { return !e.matches(p) })
	case ldap.FilterOr:
		return slices.ContainsFunc(filter.Children, e.matches)
	case ldap.FilterPresent:
		return filter.Data.String() == "objectClass" || e[filter.Data.String()] != ""
	}
	return filter.Tag == ldap.FilterEqualityMatch && e[filter.Children[0].Data.String()] == filter.Children[1].Data.String()
}

func (b *bank) call(name string, in map[string]any) error {
	ctx := operation.As(b.t.Context(), operation.Caller{Name: "local:0", Role: operation.Administrator})
	return b.router.Executor().Call(ctx, name, in, nil)
}

// synchronize returns the error of user synchronization. It reads the groups twice, because one failure raises no alarm.
func (b *bank) synchronize() error {
	err := b.call("directory.sync-users", nil)
	for range 2 {
		b.check(b.call("directory.sync", nil))
		time.Sleep(time.Second)
	}
	return err
}

func (b *bank) apply(file string) {
	b.check(b.call("config.apply", map[string]any{"body": map[string]any{"yaml": file}}))
	time.Sleep(time.Second)
}

func (b *bank) account(name string) user.User {
	u, _ := user.Get(b.State(), name+"@x.test")
	return u
}

func (b *bank) logIn(name string) error {
	return b.people.Check(b.t.Context(), jid.MustParse(name+"@x.test"), labPassword)
}

// logInDisabled is logIn with the answer that Active Directory gives to the bind of a disabled user.
func (b *bank) logInDisabled(name string) error {
	b.bindError.Store(&ldap.Error{ResultCode: ldap.LDAPResultInvalidCredentials, Err: errors.New("error, data 533, v1")})
	defer b.bindError.Store(nil)
	return b.logIn(name)
}

func (b *bank) walled(name string) bool {
	return !b.router.May(jid.MustParse(name+"@x.test"), router.Route, jid.MustParse("rita@x.test"))
}

// directoryAlarms returns the names and reasons of the active alarms about LDAP and walls.
func (b *bank) directoryAlarms() (text string) {
	for _, a := range b.alarms.Active() {
		if strings.HasPrefix(a.Name, "directory-") || strings.HasPrefix(a.Name, "wall-") {
			text += a.Name + ": " + a.Reason + "\n"
		}
	}
	return text
}
