package message

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

const steadyJID, reusedJID = "alice@example.com", "bob@example.com"

// withFences runs a test at the newest cluster version. It gets a Check from before any release.
func withFences(t *testing.T, test func(k *keeping, old state.Check)) {
	prepare(t, func(k *keeping) {
		k.newestVersion()
		k.users("alice", "bob")
		test(k, k.check())
	})
}

func (k *keeping) check() state.Check { return state.CheckAccounts(k.control.M, steadyJID, reusedJID) }

// putChecked returns the number of a new message, or 0 if a fence refuses it.
func (k *keeping) putChecked(from, to string, check state.Check) uint64 {
	k.wait(time.Millisecond)
	res, _ := k.Propose(k.ctx, state.PutEntry(state.Put{From: from, To: to, XML: []byte("<message/>"), KeepSent: true, KeepReceived: true, Limit: 10, Check: check}))
	if err := res[0].Err; err != nil && !fault.Is(err, fault.Unavailable) {
		k.t.Fatal(err)
	}
	number, _ := state.PutResult(res[0].Value)
	return number
}

func (k *keeping) authors(owner string) (all []string) {
	page, _ := state.Read(k.messages.M, state.Query{Owner: owner, Max: 10})
	for _, m := range page.Messages {
		all = append(all, m.From)
	}
	return all
}

func (k *keeping) unsettled(name string) bool {
	return user.Unsettled(k.control.M, k.messages.M, name, time.Now())
}

func TestEvictionPrecedesTheNextHolder(t *testing.T) {
	for _, retained := range []bool{false, true} {
		withFences(t, func(k *keeping, old state.Check) {
			first, _ := user.Get(k.control.M, reusedJID)
			alias := user.Alias(reusedJID, first.ID())
			k.must(config.SetEntry(user.DeletedRetention.Name(), map[bool]string{false: "0s", true: "1h"}[retained], 0))
			k.must(user.DeleteEntry(k.control.M, reusedJID))
			k.users("bob")
			if k.putChecked(steadyJID, reusedJID, old) == 0 || k.putChecked(reusedJID, steadyJID, old) == 0 {
				k.t.Fatal("a message in flight is refused before the fence")
			}
			if k.wait(2 * user.MaxReleaseLag); !k.unsettled(reusedJID) || k.putChecked(steadyJID, reusedJID, k.check()) != 0 {
				k.t.Error("the next holder does not wait for the eviction")
			}
			k.start()
			k.wait(2 * lookEvery)
			if k.putChecked(steadyJID, reusedJID, old) != 0 || k.putChecked(reusedJID, steadyJID, old) != 0 {
				k.t.Error("a paused node's message is accepted after the eviction")
			}
			own := k.putChecked(reusedJID, steadyJID, k.check())
			if k.unsettled(reusedJID) || own == 0 || len(state.Queue(k.messages.M, reusedJID)) > 0 || !slices.Equal(k.authors(reusedJID), []string{reusedJID}) {
				k.t.Errorf("the next holder has the archive %v", k.authors(reusedJID))
			}
			if got := k.authors(steadyJID); !slices.Equal(got, []string{steadyJID, alias, reusedJID}) {
				k.t.Errorf("the correspondent has messages from %v", got)
			}
			if kept := len(k.authors(alias)) + len(state.Queue(k.messages.M, alias)); (kept == 3) != retained || !retained && kept != 0 {
				k.t.Errorf("retained: %t, but the alias has %d archived and offline messages", retained, kept)
			}
		})
	}
}

// TestEvictionFindsUnlinkedMessages covers those to which the deleted account's own archive does not lead.
func TestEvictionFindsUnlinkedMessages(t *testing.T) {
	for _, others := range []int{0, 2 * fewRenames} {
		withFences(t, func(k *keeping, _ state.Check) {
			k.users("carol")
			for _, put := range []state.Put{{To: "carol@example.com", KeepReceived: true}, {To: steadyJID, Limit: 1}} {
				put.From, put.XML = reusedJID, []byte("<message/>")
				_, _ = k.Propose(k.ctx, state.PutEntry(put))
			}
			names := []string{"bob"}
			for i := range others {
				names = append(names, fmt.Sprint("u", i))
			}
			k.users(names[1:]...)
			for _, name := range names {
				k.must(user.EraseEntry(name + "@example.com"))
			}
			k.users(names...)
			k.start()
			k.wait(2 * lookEvery)
			senders := k.authors("carol@example.com")
			for _, n := range state.Queue(k.messages.M, steadyJID) {
				m, _ := state.ByNumber(k.messages.M, n)
				senders = append(senders, m.From)
			}
			if len(senders) != 2 || slices.Contains(senders, reusedJID) {
				k.t.Errorf("with %d other evictions, the senders are %v", others, senders)
			}
		})
	}
}

// TestLateStepOfAnEvictionIsIgnored: a deposed leader, or one whose control log lags, must not evict the next holder.
func TestLateStepOfAnEvictionIsIgnored(t *testing.T) {
	withFences(t, func(k *keeping, _ state.Check) {
		k.must(user.EraseEntry(reusedJID))
		k.users("bob")
		eviction := user.PendingRenames(k.control.M)[0]
		k.start()
		k.wait(2 * lookEvery)
		k.putChecked(reusedJID, steadyJID, k.check())
		_, _ = k.Propose(k.ctx, state.RenameEntry(eviction, reusedJID), state.RenameEntry(eviction, steadyJID))
		if got := k.authors(steadyJID); !slices.Equal(got, []string{reusedJID}) {
			k.t.Errorf("the next holder's message is from %v", got)
		}
	})
}

func TestRetainedArchiveSurvivesANewLeaderAndReturns(t *testing.T) {
	withFences(t, func(k *keeping, old state.Check) {
		k.putChecked(reusedJID, steadyJID, old)
		k.must(config.SetEntry(user.DeletedRetention.Name(), "1h", 0))
		k.must(user.DeleteEntry(k.control.M, reusedJID))
		alias := user.DeletedWith(k.control.M, reusedJID)[0].Alias
		k.start()
		k.wait(2 * lookEvery)
		k.users("bob")
		k.wait(2 * lookEvery)
		k.putChecked(reusedJID, steadyJID, k.check())
		k.must(user.EraseEntry(reusedJID))
		k.wait(2 * lookEvery)
		k.must(user.RestoreEntry(alias, ""))
		k.wait(2 * lookEvery)
		got := k.authors(steadyJID)
		if len(got) != 2 || got[0] != reusedJID || !user.IsAlias(got[1]) || got[1] == alias || !slices.Equal(k.authors(reusedJID), []string{reusedJID}) {
			k.t.Errorf("the correspondent has messages from %v, the restored user from %v", got, k.authors(reusedJID))
		}
	})
}

func TestReleasedJIDAcceptsNoLateMessage(t *testing.T) {
	for _, release := range []*log.Entry{user.EraseEntry(reusedJID), user.RenameEntry(reusedJID, "robert@example.com")} {
		withFences(t, func(k *keeping, old state.Check) {
			k.must(release)
			k.start()
			k.wait(2 * lookEvery)
			if k.putChecked(steadyJID, reusedJID, old) != 0 || k.putChecked(steadyJID, reusedJID, k.check()) != 0 {
				k.t.Errorf("%v: a message is left for the next holder", release.Kind)
			}
			k.users("bob")
			if k.wait(2 * lookEvery); k.putChecked(steadyJID, reusedJID, k.check()) == 0 {
				k.t.Errorf("%v: the next holder's message is refused", release.Kind)
			}
		})
	}
}

func TestFenceExpires(t *testing.T) {
	withFences(t, func(k *keeping, check state.Check) {
		_, _ = k.Propose(k.ctx, state.FenceEntry(reusedJID, check.Index+1000)) // the control log has lost that release
		if k.putChecked(steadyJID, reusedJID, check) != 0 {
			k.t.Error("the fence is not in force")
		}
		if k.wait(user.MaxReleaseLag); k.putChecked(steadyJID, reusedJID, check) == 0 {
			k.t.Error("the JID stays blocked")
		}
	})
}
