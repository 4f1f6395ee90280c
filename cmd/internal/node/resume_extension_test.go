package node

import (
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	message "muster/feature/messaging/message/state"
	"muster/internal/testutil/slow"
	"muster/internal/testutil/xmpptest"
)

// refuseClients has the node turn a client away every 20 seconds.
func (l *chatLab) refuseClients(d time.Duration) {
	l.set("c2s.unlimited_networks", "192.0.2.0/24")
	l.set("c2s.unauthenticated", "1")

	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Second) {
		only := l.stream()
		if _, ok := l.dial(l.o.Config.ClientTLSListen, 1, true).Try(xmpptest.Header("client", "to='x.test'"), "<"); ok {
			l.t.Fatal("the client was not refused")
		}
		only.Close()
	}
}

func TestRefusedClientKeepsItsSession(t *testing.T) {
	slow.Test(t)
	disconnected := func(t *testing.T) *chatLab {
		l := newChatLab(t, laptopChat)
		l.set("c2s.resume_timeout", "1m")
		time.Sleep(time.Second)
		l.lea.Close()
		return l
	}

	nodetest.Subtest(t, "and resumes", func(t *testing.T) {
		l := disconnected(t)
		l.refuseClients(160 * time.Second)
		l.bob.Exchange("<message type='chat' to='lea@x.test'><body>meanwhile</body></message>", "")
		l.after(time.Second, false)

		l.expect("resumption", l.connect(), "<resumed")
		l.lea.Exchange("", "meanwhile")
	})
	nodetest.Subtest(t, "not for ever", func(t *testing.T) {
		l := disconnected(t)
		l.refuseClients(200 * time.Second)
		l.after(0, true)
	})
	nodetest.Subtest(t, "not long after the refusals", func(t *testing.T) {
		l := disconnected(t)
		l.refuseClients(time.Minute)
		l.after(time.Minute, true)
	})
	nodetest.Subtest(t, "unless it fell silent", func(t *testing.T) {
		l := newChatLab(t, laptopChat)
		l.refuseClients(3 * time.Minute)
		l.after(0, true)
	})
}

func TestRefusalsExtendSessionsOfFailedNodes(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		l := newChatLab(t, phoneApp)
		l.set("c2s.resume_timeout", "1m")
		lost := message.Session{ID: 7, User: labUser.String(), Resource: "lost", Key: []byte("k"),
			Node: l.identity.NodeID, Incarnation: l.incarnation() - 1, Timeout: time.Minute}
		_, err := l.router.MessageLog().Propose(t.Context(), message.SessionEntry(lost, nil))
		l.check(err)

		l.refuseClients(160 * time.Second)
		if !message.Recorded(l.router.Messages(), lost.ID) {
			t.Error("the session expired while clients were refused")
		}

		l.refuseClients(100 * time.Second)
		if message.Recorded(l.router.Messages(), lost.ID) {
			t.Error("the extension has no end")
		}
	})
}
