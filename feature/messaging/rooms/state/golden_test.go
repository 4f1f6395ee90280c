package state_test

import (
	"testing"
	"time"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/internal/jid"
)

func TestGolden(t *testing.T) {
	alice := goldentest.Alice
	lobby := jid.MustParse("lobby@conference.example.com")
	desk, conversation := jid.MustParse("desk@example.com"), jid.MustParse("duty~c000-746d96c154be348a7877c715@conference.example.com")
	goldentest.ControlWith(t, []fsm.Module{groups.Module(), duties.Module()}, []fsm.Module{state.Module()},
		goldentest.Record(state.SetEntry(state.Change{Room: lobby, Limit: 10, Create: true, Avatar: []byte("<vCard xmlns='vcard-temp'/>"),
			Config:  &state.Config{Name: "Lobby", Description: "For all", Persistent: true, MembersOnly: true, Password: "secret", PrivateMessages: 1, History: 6},
			Subject: &state.Subject{Text: "Lunch", Nick: "Alice", Time: fsmtest.Start},
			People:  []state.Person{{JID: alice.String(), Affiliation: state.Owner, Nick: "Alice"}, {JID: "example.org", Affiliation: state.Outcast, Reason: "no"}}})),
		goldentest.Record(state.DestroyEntry(lobby)),
		goldentest.Version(state.GroupChatsSince),
		goldentest.Setup(state.SetEntry(state.Change{Room: lobby, Config: &state.Config{Persistent: true, MembersOnly: true, Hidden: true, OpenInvites: true},
			GroupChatCreator: alice.String(), GroupChatLimit: 1, By: alice.String(), People: []state.Person{{JID: goldentest.Bob.String(), Affiliation: state.Owner}}})),
		goldentest.Setup(state.SetEntry(state.Change{Room: lobby, By: goldentest.Bob.String(), People: []state.Person{{JID: alice.String(), Affiliation: state.Member}}})),
		goldentest.Version(duties.Since),
		goldentest.Setup(groups.Update{ID: "local:team", Name: "Team", Put: groups.Plain(goldentest.Bob.String())}.Entry()),
		goldentest.Setup(duties.CreateEntry(duties.Duty{JID: desk, Name: "Desk", Group: "local:team", AnswerTime: time.Minute})),
		goldentest.Setup(duties.Shift{Duty: desk, Begin: []string{goldentest.Bob.String()}}.Entry()),
		goldentest.Record(state.AskEntry(conversation, alice, true)),
		goldentest.Record(state.DoneEntry(conversation, goldentest.Bob, 1, 7)),
	)
}
