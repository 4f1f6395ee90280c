package auth

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"muster/auth/history"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/security/scram"
	"muster/log"
)

const (
	testDomain   = "example.com"
	testPassword = "pencil"
	alice        = "alice@" + testDomain
)

var (
	office   = netip.MustParseAddr("192.0.2.1")
	stranger = netip.MustParseAddr("192.0.2.2")
	errWrong = fault.New(fault.Unauthorized, "test", "", "wrong secret")
)

func newService(t *testing.T) (*Service, *history.Book, *fsmtest.Rig) {
	t.Helper()
	rig := fsmtest.New(t, cluster.Module(), config.Module(), user.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "c1", Name: "test", CACert: []byte("x"), Version: log.NewestVersion,
		Node: cluster.Member{Name: "n1", ClusterAddr: "n1.example.net:1", NewestVersion: log.NewestVersion}}))
	rig.Must(config.AddDomainEntry(testDomain))
	sha256, sha1, err := Policy{}.Verifiers(testPassword, scram.MinIterations)
	if err != nil {
		t.Fatal(err)
	}
	rig.Must(user.CreateEntry(user.User{Name: alice, IM: true, SHA256: sha256, SHA1: sha1}))
	book := history.New(fsmtest.NewStore())
	return New(Options{State: rig.M, Live: config.NewLive(rig.M, 1), Key: []byte("key"), History: book, Logger: slog.New(slog.DiscardHandler)}), book, rig
}

func TestSIPLockout(t *testing.T) {
	s, book, rig := newService(t)
	try := func(from netip.Addr, err error) error {
		return s.Admit(Attempt{Credential: SIPPassword, Account: alice, From: from, Err: err})
	}
	for range 2 * pairAllowance.burst {
		if err := try(office, nil); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 * pairAllowance.burst {
		if try(office, errWrong) == nil || try(stranger, errWrong) == nil {
			t.Fatal("a wrong password was admitted")
		}
	}
	if err := try(office, nil); err != nil {
		t.Errorf("an outdated phone locked out a working one: %v", err)
	}
	if err := try(stranger, nil); !fault.Is(err, fault.Overloaded) {
		t.Errorf("no lockout at an unknown address: %v", err)
	}
	if err := s.Guard(Password).Check(alice, stranger.String()); err != nil {
		t.Errorf("SIP failures locked out the account password: %v", err)
	}
	if r := book.Of(alice); len(r.Logins) != 1 || r.Logins[0].Count > 1 || len(r.Refusals) != 2 || r.Refusals[0].Count > 1 {
		t.Errorf("want one record per address and outcome, got %+v", r)
	}
	if len(s.Locks()) != 1 || s.Locks()[0].Credential != "sip" || s.Unlock(alice) != 1 || try(stranger, nil) != nil {
		t.Error("the lockout is not listed or cannot be lifted")
	}

	rig.Must(user.EraseEntry(alice))
	s.Changes(rig.Changes)
	for range pairAllowance.burst {
		_ = try(office, errWrong)
	}
	if err := try(office, nil); !fault.Is(err, fault.Overloaded) {
		t.Errorf("the exemption outlived the account: %v", err)
	}
}

func TestAPITokenLockoutCountsDistinctTokens(t *testing.T) {
	s, _, _ := newService(t)
	try := func(secret string) error {
		return s.Admit(Attempt{Credential: APIToken, Account: APIAccount, From: stranger, Secret: secret, Err: errWrong})
	}
	for range 20 {
		if err := try("expired"); !fault.Is(err, fault.Unauthorized) {
			t.Fatalf("repeating one token: %v", err)
		}
	}
	for i := range pairAllowance.burst {
		_ = try(fmt.Sprint(i))
	}
	if err := try("another"); !fault.Is(err, fault.Overloaded) {
		t.Errorf("after distinct tokens: %v", err)
	}
}

func TestPasswordPolicy(t *testing.T) {
	s, _, rig := newService(t)
	for password, want := range map[string]bool{
		"": false, "1234567": false, "12345678": true, "密码密码": false, "密码密码密码密码": true,
		strings.Repeat("e\u0301", 4): false, "a" + strings.Repeat("\u00ad", 8): false,
	} {
		if _, _, err := NewVerifiers(rig.M, password, 1); (err == nil) != want || err != nil && !fault.Is(err, fault.NotAcceptable) {
			t.Errorf("%q: %v", password, err)
		}
	}
	if _, err := s.CheckPassword(t.Context(), testDomain, "alice", testPassword, office, ""); err != nil {
		t.Errorf("an existing short password: %v", err)
	}
}

func TestNetworks(t *testing.T) {
	r := fsmtest.New(t, config.Module())
	live := config.NewLive(r.M, 1)
	s := New(Options{State: r.M, Live: live})
	a := netip.MustParseAddr("10.1.2.3")
	if s.Unlimited(a) {
		t.Error("everybody is free of limits")
	}
	r.Must(config.SetEntry("c2s.unlimited_networks", "192.0.2.0/24, 10.0.0.0/8,2001:db8::/32", 1))
	live.Reload()
	for ip, want := range map[string]bool{"10.1.2.3": true, "11.0.0.1": false, "2001:db8::5": true, "192.0.2.255": true} {
		if got := s.Unlimited(netip.MustParseAddr(ip)); got != want {
			t.Errorf("%s: %v", ip, got)
		}
	}
	r.Refused(config.SetEntry("c2s.unlimited_networks", "10.0.0.1", 0), fault.NotAcceptable)
	r.Refused(config.SetEntry("c2s.unlimited_networks", "everybody", 0), fault.NotAcceptable)
}
