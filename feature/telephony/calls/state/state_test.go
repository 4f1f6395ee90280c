package state_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"muster/feature/telephony/calls/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/model/signaling"
)

const alice, bob = "alice@example.com", "bob@example.com"

func event(a signaling.Action, from, to string) *state.Event {
	return &state.Event{Action: uint32(a), Id: "s", From: &state.Party{Jid: from + "/x", Session: 7}, To: &state.Party{Jid: to + "/x"},
		Time: int64(a), Media: uint32(signaling.Audio), Quota: from + "/own"}
}

func newRig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.NewMessage(t, cluster.MessageModule(), state.Module())
	r.Must(cluster.MessageVersionEntry(state.Since))
	return r
}

func TestReorderedAndRepeatedEvents(t *testing.T) {
	for seed := range uint64(100) {
		r, end := newRig(t), event(signaling.End, bob, alice)
		events := slices.Repeat([]*state.Event{event(signaling.Propose, alice, bob), event(signaling.Proceed, bob, alice), event(signaling.Initiate, alice, bob), event(signaling.Accept, bob, alice)}, 2)
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
		for _, e := range slices.Repeat(append(events, end), 2) {
			r.Must(state.Entry(e))
		}
		ended := slices.Collect(state.Ended.Values(r.M))
		if len(ended) != 1 || !state.Answered(ended[0]) || state.Bare(ended[0].Caller) != alice || ended[0].Callee.Session != 7 {
			t.Fatalf("seed %d: %v", seed, ended)
		}
	}
}

func TestReusedID(t *testing.T) {
	r, again := newRig(t), event(signaling.Initiate, alice, bob)
	r.Must(state.Entry(event(signaling.End, bob, alice)), state.Entry(again))
	first := slices.Collect(state.Ended.Values(r.M))[0]
	again.Time, again.Request = 100, "second"
	r.Must(state.Entry(again), state.Entry(state.ServerEvent(signaling.Abort, first)), state.Entry(state.ServerEvent(signaling.Delete, first)))
	if open := state.OpenOf(r.M, bob); len(open) != 1 || len(slices.Collect(state.Ended.Values(r.M))) != 1 {
		t.Errorf("open calls: %v", open)
	}
}

func TestLimits(t *testing.T) {
	r := newRig(t)
	r.Refused(state.Entry(&state.Event{}), fault.BadRequest)
	for i := range state.MaxCalls {
		r.Must(state.Entry(event(signaling.Propose, alice, strconv.Itoa(i)+bob)), state.Entry(event(signaling.End, bob, strconv.Itoa(i)+alice)))
	}
	r.Refused(state.Entry(event(signaling.Propose, alice, bob)), fault.TooLarge)
	r.Must(state.Entry(event(signaling.Propose, bob, alice))) // finished file transfers do not use up the quota
}

func TestCountOpen(t *testing.T) {
	r := newRig(t)
	for i, answer := range []signaling.Action{signaling.End, signaling.Accept, signaling.Proceed, signaling.Proceed} {
		callee := strconv.Itoa(i) + bob
		r.Must(state.Entry(event(signaling.Initiate, alice, callee)), state.Entry(event(answer, callee, alice)))
	}
	if ringing, established := state.CountOpen(r.M); ringing != 2 || established != 1 {
		t.Errorf("%d ringing and %d established, want 2 and 1", ringing, established)
	}
}
