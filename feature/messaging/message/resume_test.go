package message_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
)

// comeBack resumes a session on record, as at another node: what the client had here is not known any more.
func (s *server) comeBack(old *client, key []byte) *client {
	s.t.Helper()
	s.r.Depart()
	if !old.sess.Suspend() {
		s.t.Fatal("the session is not on record")
	}
	c := &client{s: s}
	sess, _, err := s.r.Resume(s.t.Context(), router.ResumeRequest{User: old.sess.JID().Bare(), ID: old.sess.ID(), Key: key, Sink: c, Transport: "c2s", Remote: "test"})
	if err != nil {
		s.t.Fatal(err)
	}
	c.sess = sess
	synctest.Wait()
	return c
}

// Suspend implements router.Suspender.
func (c *client) Suspend() {}

// TestResumedBeforeItConfirmedAnything: a client that has confirmed nothing gets what came since its login and what waits, not its archive.
func TestResumedBeforeItConfirmedAnything(t *testing.T) {
	serve(t, func(s *server) {
		key := []byte("0123456789ab")
		alice, desk := s.online("alice@example.com/phone"), s.online("bob@example.com/desk")
		alice.send("<message type='chat' to='bob@example.com'><body>read long ago</body></message>")
		desk.want("read long ago")
		time.Sleep(time.Second)
		desk.leave()
		alice.send("<message type='chat' to='bob@example.com'><body>waits</body></message>")
		phone := s.login("bob@example.com/phone")
		phone.deaf = true
		phone.sess.Record(router.Record{Key: key, Timeout: time.Minute})
		phone.send("<presence/>")
		alice.send("<message type='chat' to='bob@example.com'><body>new</body></message>")
		phone.want("waits", "new")
		time.Sleep(time.Second)
		s.comeBack(phone, key).want("waits", "new")
		if _, at, ok := state.SessionByID(s.messages.M, phone.sess.ID()); !ok || at.Cursor == 0 {
			t.Errorf("on record: %v, at %d", ok, at.Cursor)
		}
	})
}

func TestOversizedStateIsNotResumedAsAnEarlierOne(t *testing.T) {
	serve(t, func(s *server) {
		key := []byte("0123456789ab")
		phone := s.login("bob@example.com/phone")
		phone.sess.Record(router.Record{Key: key, Timeout: time.Minute})
		phone.send("<presence><status>early</status></presence>")
		phone.send("<presence><status>" + strings.Repeat("x", state.MaxSessionBytes) + "</status></presence>")
		time.Sleep(time.Second)
		s.r.Depart()
		phone.sess.Suspend()
		_, _, err := s.r.Resume(s.t.Context(), router.ResumeRequest{User: phone.sess.JID().Bare(), ID: phone.sess.ID(), Key: key, Sink: &client{s: s}})
		if !fault.Is(err, fault.NotFound) {
			s.t.Errorf("resumption: %v, want NotFound", err)
		}
	})
}

// TestArchiveAtLogin: a client that binds with its login reads the archive by itself; what stands in none it gets.
func TestArchiveAtLogin(t *testing.T) {
	serve(t, func(s *server) {
		alice := s.online("alice@example.com/phone")
		alice.send("<message type='chat' to='bob@example.com'><body>archived</body></message>")
		alice.send("<message type='chat' to='bob@example.com'><body>not archived</body><no-permanent-store xmlns='urn:xmpp:hints'/></message>")
		bob := &client{s: s}
		sess, err := s.r.Bind(s.t.Context(), router.BindRequest{User: jid.MustParse("bob@example.com"), Sink: bob, Archive: true})
		if err != nil {
			t.Fatal(err)
		}
		bob.sess = sess
		alice.send("<message type='chat' to='bob@example.com'><body>after the login</body></message>")
		bob.send("<presence/>")
		bob.want("not archived", "after the login")
		time.Sleep(time.Second)
		if left := state.Queue(s.messages.M, "bob@example.com"); len(left) != 0 {
			t.Errorf("%d messages wait still", len(left))
		}
	})
}

// A device with carbons gets what a sleeping one has not confirmed at its login, and not after later messages.
func TestLoginBesideASleepingDevice(t *testing.T) {
	serve(t, func(s *server) {
		alice, laptop := s.online("alice@example.com/phone"), s.online("bob@example.com/laptop")
		laptop.deaf = true
		alice.send("<message type='chat' to='bob@example.com/laptop'><body>first</body></message>")
		alice.send("<message type='chat' to='bob@example.com/laptop'><body>private</body><private xmlns='urn:xmpp:carbons:2'/></message>")
		alice.send("<message type='chat' to='bob@example.com/laptop'><body>not archived</body><no-permanent-store xmlns='urn:xmpp:hints'/></message>")
		alice.send("<message type='chat' to='bob@example.com'><body>second</body></message>")

		plain, phone := s.online("bob@example.com/plain"), s.login("bob@example.com/phone")
		phone.send("<iq type='set' id='c'><enable xmlns='urn:xmpp:carbons:2'/></iq>")
		phone.send("<presence/>")
		phone.want("first", "second")
		plain.want("second")

		time.Sleep(time.Second)
		laptop.leave()
		phone.want("private", "not archived")
	})
}
