// Package presence implements presence broadcast, directed presence and subscriptions (RFC 6121 sections 3 and 4).
//
// A session's presence is a row in the presence store, which every node holds. The watcher's home node computes the
// watcher's view of a subject from three inputs: the subject's rows, the subject's roster ("from" or "both"), and both
// sides' rules (package reach). When an input changes, that node sends the watcher the difference. An approval, a
// removal by an administrator, a block and a node failure are therefore all handled alike, and none depends on a
// message that could be lost.
//
// Invariants: presence is denied by default; each watcher is notified once of a removed row; a subscription stanza is
// forwarded only after it is committed; recipients of directed presence are notified when the session ends.
//
// Scenario tests are in feature/presence/testdata and cmd/internal/scenarios/privacy_test.go.
package presence

import (
	"time"

	"muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	company "muster/feature/identity/groups/state"
	"muster/feature/presence/absence"
	"muster/feature/presence/choices"
	"muster/feature/records/capture"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// MaxDirected bounds the addresses that one session may send directed presence
// to: each is remembered until the session goes (RFC 6121 section 4.6).
var MaxDirected = config.Int("presence.max_directed", 1000, 10, 4000, config.Cluster,
	"Maximum JIDs outside the roster to which one session may send directed presence.")

// Completer adds to available presence what the server knows better than the client.
type Completer interface {
	Complete(r fsm.Reader, user jid.JID, p *stanza.Packet) *stanza.Packet
}

// Feature carries presence.
type Feature struct {
	recorder *capture.Recorder

	complete  []Completer
	reg       *router.Registry
	absences  *absence.Feature
	derived   Derived
	choices   choices.Store
	temporary TemporarySubscriptions
	audience  *audience
	concealed concealments
	approvals approvals
}

// New returns the feature.
func New(complete ...Completer) *Feature {
	return &Feature{complete: complete, approvals: approvals{open: map[subscription]*approval{}},
		concealed: concealments{began: time.Now(), all: map[jid.JID]map[string]*concealment{}}}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	f.audience = newAudience(func() source { return reg.Router().State() })
	reg.OnPresenceOut(f.out)
	reg.OnPresenceIn(f.in)
	reg.OnBind(f.bound)
	reg.OnUnbind(f.unbound)
	reg.Parts.Lapsed = f.lapsed
	reg.Parts.Presence = f
	reg.OnReload(f.audience.forgetAll)
	reg.OnCall(callAnswerProbe, router.Immediately(f.answerRemoteProbe))
	reg.OnRow(f.rowChanged)
	reg.Watch(rosterstate.Rosters, f.rosterChanged)
	reg.Watch(company.Rosters, f.groupChanged)
	f.watchFollowers(reg)
	reg.Watch(state.Lists, f.blockingChanged)
	reg.Watch(state.PrivacyTable, f.privacyChanged)
	reg.OnWalls(f.wallsChanged)
	reg.Watch(user.Table, f.userChanged)
	f.choices.Watch(reg, f.choiceChanged)
	return nil
}
