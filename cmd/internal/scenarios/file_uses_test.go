package scenarios_test

import (
	"strings"
	"testing"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/jobs"
)

// sharer is ann, who has uploaded plainFile and is an occupant, but no member, of a local room and a peer's room.
type sharer struct {
	*deletionWorld
	rig *mucRig
}

const nearRoom, farRoom = "near@conference." + domain, "far@conference-b." + domain

func withSharer(t *testing.T, name string, test func(sharer)) {
	t.Run(name, func(t *testing.T) {
		withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
			go w.router.Jobs().Run(w.t.Context(), func(where jobs.Placement) bool { return where == jobs.EveryNode })
			w.run("room.create", map[string]any{"room": nearRoom, "owner": at("ben")})
			w.peer.do("room.create", []string{"room=far@conference." + domain, "owner=" + at("pat")})
			if err := w.uploads().Stored(w.t.Context(), keyOf(plainFile), ""); err != nil {
				w.t.Fatal(err)
			}

			s := sharer{w, &mucRig{world: w.world, t: t}}
			w.step("online ann/pc")
			w.step("online ben/pc")
			for _, room := range []string{nearRoom, farRoom} {
				s.rig.room = jid.MustParse(room)
				s.rig.has(s.answer(s.rig.join("ann", "")), selfCode)
			}
			test(s)
		})
	})
}

func (s sharer) answer(early string) string {
	s.step("wait 5s")
	return early + s.rig.received("ann")
}

// say sends a message to a room, or to a user without a domain, and returns what ann receives.
func (s sharer) say(to, id, inner string) string {
	if !strings.Contains(to, "@") {
		return s.answer(s.rig.send("ann", "%s", directXML(to, id, inner)))
	}

	s.rig.room = jid.MustParse(to)
	return s.answer(s.rig.post("ann", id, inner))
}

// attach sends the file, and returns the function that retracts that message.
func (s sharer) attach(to string) (retract func() string) {
	id := "file"
	answer := s.say(to, id, attachmentXML(plainFile))
	if strings.Contains(to, "@") {
		id = s.rig.idOf("stanza-id", answer)
	}
	return func() string { return s.say(to, "retraction", retractionXML(id)) }
}

func (s sharer) separateFromBen() {
	s.do("wall.add-members", []string{"group=a", "users=" + at("ann")})
	s.do("wall.add-members", []string{"group=b", "users=" + at("ben")})
	s.do("wall.set", []string{"name=deal", "side_a=group:a", "side_b=group:b"})
	s.step("wait 5s")
	s.rig.received("ben")
}

func TestFileStaysUntilItsLastRetraction(t *testing.T) {
	slow.Test(t)
	for _, to := range [][2]string{
		{"ben", farRoom}, {"ben", nearRoom}, {"ben", "pat"}, {farRoom, nearRoom}, {nearRoom, farRoom}, {farRoom, "ben"},
	} {
		withSharer(t, to[0]+" then "+to[1], func(s sharer) {
			first, last := s.attach(to[0]), s.attach(to[1])
			first()
			s.wantDownload(plainFile, true)

			last()
			s.wantDownload(plainFile, false)
		})
	}

	withSharer(t, "a member without a transfer log", func(s sharer) {
		s.must(config.SetEntry("files.log", "0", 0))
		s.peer.step("do room.affiliation room=far@conference." + domain + " jid=" + at("ann") + " affiliation=member")
		first, last := s.attach("ben"), s.attach(farRoom)
		first()
		s.wantDownload(plainFile, true)

		last()
		s.wantDownload(plainFile, false)
	})
}

func TestFileStaysWhileItsUseIsUnknown(t *testing.T) {
	slow.Test(t)
	withSharer(t, "an unarchived message just before the retraction", func(s sharer) {
		retract := s.attach("ben")
		s.rig.send("ann", "%s", directXML("tara", "2", attachmentXML(plainFile)+"<no-permanent-store xmlns='urn:xmpp:hints'/>"))
		retract()
		s.wantDownload(plainFile, true)
	})
	withRoom(t, "a federated room", "", func(m *mucRig) {
		m.addFile()
		m.send("alice", "<message type='groupchat' to='room@partner.example'>%s</message>", attachmentXML(plainFile))
		m.post("alice", "r", retractionXML(m.idOf("stanza-id", m.post("alice", "p", attachmentXML(plainFile)))))
		m.wantFileRetracted(false)
	})
	t.Run("no first message, as after an import", func(t *testing.T) {
		withDeletionWorld(t, fileSetup{age: time.Hour}, func(w *deletionWorld) {
			w.step("online ann/pc")
			sharer{w, &mucRig{world: w.world, t: t}}.attach("ben")()
			w.wantDownload(plainFile, true)
		})
	})
	withSharer(t, "an unreachable peer", func(s sharer) {
		retract := s.attach("ben")
		s.attach(farRoom)()
		s.network.Cut(peerHost(1, "a"), peerHost(1, "b"))
		retract()
		time.Sleep(time.Minute)
		s.wantDownload(plainFile, true)

		s.network.HealAll()
		time.Sleep(3 * time.Minute)
		s.wantDownload(plainFile, false)
	})
	withSharer(t, "but not for a peer that never got it", func(s sharer) {
		s.network.Cut(peerHost(1, "a"), peerHost(1, "b"))
		s.attach("ben")()
		s.rig.wantFileRetracted(true) // a download would ask the peer, because this cluster did not issue the test's key
	})
}

func TestFileRetractionBehindWall(t *testing.T) {
	slow.Test(t)
	for to, refusal := range map[string]string{"ben": router.WallText, nearRoom: "not-acceptable"} {
		withSharer(t, to, func(s sharer) {
			s.rig.room = jid.MustParse(nearRoom)
			s.rig.join("ben", "")
			retract := s.attach(to)
			s.separateFromBen()

			s.rig.has(retract(), refusal)
			s.wantDownload(plainFile, false)
			if crossed := s.rig.received("ben"); crossed != "" {
				s.t.Errorf("ben received %s", crossed)
			}
		})
	}

	withSharer(t, "with another attachment", func(s sharer) {
		retract := s.attach("ben")
		s.attach("tara")
		s.separateFromBen()
		retract()
		s.wantDownload(plainFile, true)
	})
	withSharer(t, "while a peer is unreachable", func(s sharer) {
		failure := func() error { return s.router.Jobs().Status("files/walled-retractions").Failure() }
		retract := s.attach("ben")
		s.attach(farRoom)()
		s.separateFromBen()

		s.network.Cut(peerHost(1, "a"), peerHost(1, "b"))
		retract()
		time.Sleep(time.Minute)
		if failure() == nil {
			s.t.Error("the job reports success")
		}

		s.network.HealAll()
		time.Sleep(3 * time.Minute)
		s.wantDownload(plainFile, false)
		if err := failure(); err != nil {
			s.t.Error(err)
		}
	})
	withSharer(t, "by the recipient", func(s sharer) {
		s.attach("ben")
		s.separateFromBen()
		s.answer(s.rig.send("ben", "%s", directXML("ann", "r", retractionXML("file"))))
		s.wantDownload(plainFile, true)
	})
}
