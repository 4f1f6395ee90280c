package scenarios_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	files "muster/feature/filetransfer/files/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/storage/fileid"
	"muster/log"
)

func linkTo(kind string) string { return "https://example.com/files/" + keyOf(kind) + "/a.pdf" }

func attachmentXML(kind string) string {
	return bodyXML(linkTo(kind)) + "<x xmlns='jabber:x:oob'><url>" + linkTo(kind) + "</url></x>"
}

func directXML(to, id, inner string) string {
	return fmt.Sprintf("<message type='chat' id='%s' to='%s'>%s</message>", id, at(to), inner)
}

func (m *mucRig) addFile() {
	m.must(files.PutEntry(files.File{
		ID: keyOf(plainFile), Owner: at("alice"), Size: 1 << 20, Digest: make([]byte, 32), Copy: "c", Object: "c",
	}))
}

func (m *mucRig) wantFileRetracted(want bool) {
	m.t.Helper()
	m.step("wait 5s")
	if file, exists := files.Get(m.machine, keyOf(plainFile)); !exists || file.Retracted != want {
		m.t.Errorf("retracted should be %t: %+v", want, file)
	}
}

func TestFileRetraction(t *testing.T) {
	file := attachmentXML(plainFile)
	type chat struct{ from, to, id, inner string }
	shared, retracted := chat{"alice", "bob", "1", file}, chat{"alice", "bob", "r", retractionXML("1")}
	for name, tt := range map[string]struct {
		chats []chat
		ends  bool
	}{
		"by the uploader":         {[]chat{shared, retracted}, true},
		"of a note":               {[]chat{{"alice", "alice", "1", file}, {"alice", "alice", "r", retractionXML("1")}}, true},
		"by the recipient":        {[]chat{shared, {"bob", "alice", "r", retractionXML("1")}}, false},
		"of another user's file":  {[]chat{{"bob", "carol", "1", file}, {"bob", "carol", "r", retractionXML("1")}}, false},
		"in another conversation": {[]chat{shared, {"alice", "carol", "r", retractionXML("1")}}, false},
		"of a reused ID":          {[]chat{shared, {"alice", "bob", "1", bodyXML("hi")}, retracted}, false},
		"of a mere link":          {[]chat{{"alice", "bob", "1", bodyXML(linkTo(plainFile))}, retracted}, false},
		"despite a quotation":     {[]chat{shared, {"bob", "alice", "2", bodyXML("> " + linkTo(plainFile))}, retracted}, true},
		"after a forward":         {[]chat{shared, {"alice", "carol", "2", file}, retracted}, false},
		"of a correction": {
			[]chat{shared, {"alice", "bob", "2", correctionXML("1", "oops")}, {"alice", "bob", "r", retractionXML("2")}}, true,
		},
	} {
		withGroupChats(t, name, log.NewestVersion, func(m *mucRig) {
			m.addFile()
			m.must(files.PutEntry(files.File{ID: "other", Owner: at("bob"), Digest: make([]byte, 32), Copy: "o", Holders: []uint32{1}}))
			for _, c := range tt.chats {
				m.send(c.from, "%s", directXML(c.to, c.id, c.inner))
			}
			m.wantFileRetracted(tt.ends)
		})
	}

	withRoom(t, "of the last message, in a room", "", func(m *mucRig) {
		m.addFile()
		m.step("set files.quota 1")
		posted := m.idOf("stanza-id", m.post("alice", "p", file))
		m.send("alice", "%s", directXML("bob", "1", file))
		m.send("alice", "%s", directXML("bob", "2", retractionXML("1")))
		m.wantFileRetracted(false)

		m.post("alice", "r", retractionXML(posted))
		m.wantFileRetracted(true)
		if files.Room(m.machine, jid.MustParse(at("alice")), 1, time.Now()) == nil {
			m.t.Error("the retracted file has left the quota")
		}
	})
	withRoom(t, "that a crashed node has not applied", "", func(m *mucRig) {
		m.post("alice", "r", retractionXML(m.idOf("stanza-id", m.post("alice", "p", file))))
		m.step("wait 5s")
		m.addFile() // only now, so that the job's first node passes over the retraction
		m.wantFileRetracted(false)

		runner, _ := m.router.ServiceHome(jid.JID{Domain: "job/files"})
		m.step(fmt.Sprint("kill ", runner))
		m.step("wait 30s")
		m.wantFileRetracted(true)
	})
}

func TestFileModeration(t *testing.T) {
	for name, tt := range map[string]struct {
		poster    string
		forwarded bool
		ends      bool
	}{
		"of the uploader's message": {"bob", false, true},
		"of another user's message": {"alice", false, false},
		"after a forward":           {"bob", true, false},
	} {
		withRoom(t, name, "", func(m *mucRig) {
			m.must(files.PutEntry(files.File{ID: keyOf(plainFile), Owner: at("bob"), Digest: make([]byte, 32), Copy: "c", Object: "c"}))
			m.join("bob", "")
			posted := m.idOf("stanza-id", m.post(tt.poster, "p", attachmentXML(plainFile)))
			if tt.forwarded {
				m.send("bob", "%s", directXML("carol", "1", attachmentXML(plainFile)))
			}

			moderate := "<moderate xmlns='urn:xmpp:message-moderate:1' id='" + posted + "'><retract xmlns='urn:xmpp:message-retract:1'/></moderate>"
			m.has(m.iq("alice", "set", moderate), iqAccepted)
			m.wantFileRetracted(tt.ends)
		})
	}
}

func TestFileModerationAfterDeletion(t *testing.T) {
	for name, tt := range map[string]struct {
		retention         string
		reused, forwarded bool
	}{
		"restorable":                   {"1h", false, false},
		"erased":                       {"0s", false, false},
		"JID reused":                   {"1h", true, false},
		"erased and JID reused":        {"0s", true, false},
		"erased after a forward":       {"0s", false, true},
		"JID reused after the forward": {"1h", true, true},
	} {
		withRoom(t, name, "", func(m *mucRig) {
			m.must(config.SetEntry("account.deleted_retention", tt.retention, 0))
			m.must(files.PutEntry(files.File{ID: keyOf(plainFile), Owner: at("bob"), Digest: make([]byte, 32), Copy: "c", Object: "c"}))
			m.join("bob", "")
			posted := m.idOf("stanza-id", m.post("bob", "p", attachmentXML(plainFile)))
			if tt.forwarded {
				m.send("bob", "%s", directXML("carol", "1", attachmentXML(plainFile)))
			}
			time.Sleep(time.Minute)

			m.must(user.DeleteEntry(m.machine, at("bob")))
			time.Sleep(5 * time.Minute)
			if tt.reused {
				m.addUser("bob", false)
				time.Sleep(5 * time.Minute)
			}

			moderate := "<moderate xmlns='urn:xmpp:message-moderate:1' id='" + posted + "'><retract xmlns='urn:xmpp:message-retract:1'/></moderate>"
			m.has(m.iq("alice", "set", moderate), iqAccepted)
			m.wantFileRetracted(!tt.forwarded)
		})
	}
}

func (w *deletionWorld) wantDownload(kind string, want bool) {
	w.t.Helper()
	content, err := w.uploads().Find(w.t.Context(), keyOf(kind))
	if err == nil {
		content.Close()
	}
	if (err == nil) != want || fault.Is(err, fault.NotFound) == want {
		w.t.Errorf("%s should download: %t, error: %v", kind, want, err)
	}
}

func TestFileRetractionInPeersRoom(t *testing.T) {
	withDeletionWorld(t, fileSetup{}, func(w *deletionWorld) {
		if err := w.peer.call("room.create", map[string]any{"room": "far@conference." + domain, "owner": at("pat")}, nil); err != nil {
			w.t.Fatal(err)
		}

		m := &mucRig{world: w.world, t: t, room: jid.MustParse("far@conference-b." + domain)}
		m.step("online ann/pc")
		answer := func(early string) string {
			m.step("wait 5s")
			return early + m.received("ann")
		}
		m.has(answer(m.join("ann", "")), selfCode)
		posted := m.idOf("stanza-id", answer(m.post("ann", "1", attachmentXML(plainFile))))
		w.wantDownload(plainFile, true)

		answer(m.post("ann", "2", retractionXML(posted)))
		w.wantDownload(plainFile, false)
	})
}

func (w *deletionWorld) exportWithFiles(participant string) fs.FS {
	var x complianceapi.Requested
	w.mustOfficer("export", map[string]any{"format": "json", "participant": participant, "files": true}, &x)

	var out bytes.Buffer
	in := &complianceapi.Download{ID: fmt.Sprint(x.ID)}
	in.SetOutput(&out)
	download, _ := w.router.Executor().Lookup("compliance.download")
	if _, err := w.router.Executor().Do(asOfficer(at("olga")), download, in); err != nil {
		w.t.Fatal(err)
	}

	archive, err := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
	if err != nil {
		w.t.Fatal(err)
	}
	return archive
}

func TestFileRetractionUnderHold(t *testing.T) {
	withDeletionWorld(t, fileSetup{age: time.Hour}, func(w *deletionWorld) {
		for _, kind := range fileKinds {
			w.must(files.RetractEntry(keyOf(kind)))
			w.wantDownload(kind, false)
		}
		w.must(config.SetEntry("files.expiry", "1h", 0))
		time.Sleep(testGrace + 5*time.Minute)
		w.wantDeleted("after the expiry", plainFile)

		id := fileid.Public(keyOf(heldFile)) // no record links to it
		for participant, want := range map[string]bool{"hal": true, "ann": false} {
			export := w.exportWithFiles(participant)
			content, _ := fs.ReadFile(export, "files/"+id+"-a.pdf")
			manifest, _ := fs.ReadFile(export, "manifest.json")
			if (string(content) == heldFile) != want || strings.Contains(string(manifest), id) != want {
				t.Errorf("the export of %s has %q: %s", participant, content, manifest)
			}
		}
	})
}
