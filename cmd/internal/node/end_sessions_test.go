package node

import (
	"slices"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	message "muster/feature/messaging/message/state"
)

func TestEndingSessionsOfAFailedNode(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "")
		all := []message.Session{
			{ID: 1, User: "lea@x.test", Resource: "desk"},
			{ID: 2, User: "lea@x.test", Resource: "phone"},
			{ID: 3, User: "bob@x.test", Resource: "lea@x.test"},
		}
		for _, s := range all {
			s.Key, s.Timeout = []byte("k"), time.Hour
			s.Node, s.Incarnation = l.identity.NodeID, l.incarnation()-1
			_, err := l.router.MessageLog().Propose(t.Context(), message.SessionEntry(s, nil))
			l.check(err)
		}

		for step, address := range []string{"lea@x.test/desk", "lea@x.test"} {
			l.admin("DELETE", "/sessions?address="+address, "")
			for i, s := range all {
				if want := i > step; message.Recorded(l.router.Messages(), s.ID) != want {
					t.Errorf("after ending %s, session %d should be resumable: %v", address, s.ID, want)
				}
			}
		}
	})
}

func TestEndingSessionsRevokesTokens(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		newToken := grantKinds[slices.IndexFunc(grantKinds, func(k grantKind) bool { return k.name == "FAST token" })].obtain
		fast := newToken(l)
		saml := l.bearerWorks(l.newIdP().enable().logIn("chat", "lea", "").chatToken())
		if !fast() || !saml() {
			t.Fatal("a token never works")
		}

		l.admin("DELETE", "/sessions?address=lea@x.test", "")
		if fast() || saml() {
			t.Errorf("FAST token works: %v; SAML token works: %v", fast(), saml())
		}
		if !newToken(l)() {
			t.Error("a new token does not work")
		}
	})
}
