package message

import (
	"slices"
	"testing"
	"time"

	"muster/feature/messaging/message/state"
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

func TestMessageInFlightDuringRecreation(t *testing.T) {
	withFences(t, func(k *keeping, old state.Check) {
		k.must(user.DeleteEntry(reusedJID))
		k.users("bob")
		if k.putChecked(steadyJID, reusedJID, old) == 0 || k.putChecked(reusedJID, steadyJID, old) == 0 {
			k.t.Fatal("refused before the fence")
		}
		own := k.putChecked(steadyJID, reusedJID, k.check())
		if k.putChecked(steadyJID, reusedJID, old) != 0 || k.putChecked(reusedJID, steadyJID, old) != 0 {
			k.t.Error("accepted after the new account's first message")
		}
		expectOwn := func(when string) {
			page, _ := state.Read(k.messages.M, state.Query{Owner: reusedJID, Start: state.OwnSince(k.control.M, k.messages.M, reusedJID), Max: 10})
			if inbox := state.OwnInbox(k.control.M, k.messages.M, reusedJID); !slices.Equal(inbox, []uint64{own}) || len(page.Messages) != 1 || page.Messages[0].Number != own {
				k.t.Errorf("%s: offline %v, archived %v, want only %d", when, inbox, page.Messages, own)
			}
		}
		expectOwn("before the purge")
		k.start()
		k.wait(2 * lookEvery)
		expectOwn("after the purge")
		if !user.MessagesSettled(k.control.M, reusedJID) || k.bounced.Load() != 1 {
			k.t.Errorf("purged: %t, bounces: %d", user.MessagesSettled(k.control.M, reusedJID), k.bounced.Load())
		}
	})
}

func TestReleasedJIDAcceptsNoLateMessage(t *testing.T) {
	for _, release := range []*log.Entry{user.DeleteEntry(reusedJID), user.RenameEntry(reusedJID, "robert@example.com")} {
		withFences(t, func(k *keeping, old state.Check) {
			k.must(release)
			k.start()
			k.wait(2 * lookEvery)
			if k.putChecked(steadyJID, reusedJID, old) != 0 || k.putChecked(steadyJID, reusedJID, k.check()) != 0 {
				k.t.Errorf("%v: a message is left for the next holder", release.Kind)
			}
			if k.users("bob"); k.putChecked(steadyJID, reusedJID, k.check()) == 0 {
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
