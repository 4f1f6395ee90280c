package state_test

import (
	"fmt"
	"testing"
	"time"

	"muster/feature/identity/bots/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

const alice, bot, room = "alice@example.com", "ci-bot@example.com", "ops@conference.example.com"

var module = state.Module(func(_ fsm.Reader, name, who string) (bool, bool) { return name == room, name == room && who == alice })

func grant(id, account, target string) *log.Entry {
	return state.GrantEntry(&state.Credential{Id: id, Hash: make([]byte, 32), Name: id, Account: account, Target: target, ByOwner: account != bot})
}

func TestRefusals(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(module)), module)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: state.Since, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice, IM: true}), user.CreateEntry(user.User{Name: "tal-bot@example.com", IM: true}),
		state.CreateEntry(bot, "CI", make([]byte, 32)))
	r.Refused(state.CreateEntry("ceo@example.com", "CEO", make([]byte, 32)), fault.BadRequest)
	r.Refused(state.CreateEntry("tal-bot@example.com", "Tal", make([]byte, 32)), fault.Conflict)
	r.Refused(user.RenameEntry(bot, "ceo@example.com"), fault.BadRequest)
	r.Refused(grant("a", "tal-bot@example.com", room), fault.Forbidden)
	r.Refused(grant("a", alice, ""), fault.Forbidden)
	r.Refused(grant("a", bot, "nobody@example.com"), fault.NotFound)
	r.Must(grant("a", bot, room))
	r.Refused(grant("A", alice, room), fault.Conflict)
	for i := range state.MaxPerTarget - 1 {
		r.Must(grant(fmt.Sprint(i), alice, room))
	}
	r.Refused(grant("b", alice, room), fault.TooLarge)
}

func TestLimitedCount(t *testing.T) {
	for version, want := range map[log.ClusterVersion][]uint32{state.LimitedSince - 1: {0, 0, 0}, state.LimitedSince: {2, 4, 2}} {
		r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(module)), module)
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: version, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
			config.AddDomainEntry("example.com"), state.CreateEntry(bot, "CI", make([]byte, 32)), grant("a", bot, room))
		for i, at := range []time.Duration{time.Minute, time.Hour, 3 * time.Hour} {
			r.Must(state.UsageEntry(&state.Usage{Id: "a", Used: int64(at) + 1, Limited: 2, LimitedAt: int64(at)}))
			if got := state.Get(r.M, "a").Usage; got.Limited != want[i] || (got.LimitedAt == 0) != (want[i] == 0) {
				t.Errorf("version %d, after %v: %v", version, at, got)
			}
		}
	}
}
