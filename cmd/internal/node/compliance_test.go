package node

import (
	"archive/zip"
	"bytes"
	"io"
	"io/fs"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	files "muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/fsm/user"
)

// TestLegalHoldCoversFiles: a file that was sent to a held user outlasts its owner's account, and only an export has it.
func TestLegalHoldCoversFiles(t *testing.T) { nodetest.Run(t, testLegalHoldCoversFiles) }

func testLegalHoldCoversFiles(t *testing.T) {
	l := newLab(t, "local")
	l.commit(user.CreateEntry(user.User{Name: "hal@x.test", IM: true}), user.CreateEntry(user.User{Name: "root@x.test", IM: true, Admin: true}))
	l.set("compliance.enabled", "true")
	sent, unrelated := l.upload("deal.txt", "the deal"), l.upload("lunch.txt", "soup")
	c := l.session("sender")
	c.Exchange("<message type='chat' to='hal@x.test'><body>https://x.test"+sent+"</body></message>", "")
	c.pings()
	if !l.serves(sent, "the deal")() {
		t.Fatal("the file is not served")
	}
	l.admin("POST", "/operations/compliance.hold", `{"name":"case","jids":["hal@x.test"]}`)
	l.await("the download is not recorded, or the hold not secured", func() bool {
		return !compliance.Securing(l.State()) && strings.Contains(l.admin("POST", "/operations/compliance.search", `{"types":["download"]}`), "deal.txt")
	})
	client := adminapi.NewClient(l.o.Config.Data)
	remove := func(path string) error {
		return client.Call(t.Context(), "POST", "/operations/file.delete", map[string]any{"files": []string{path}}, &struct{}{})
	}
	if err := remove(sent); err == nil || !strings.Contains(err.Error(), "legal hold") {
		t.Errorf("deleting a held file: %v", err)
	}
	if l.check(remove(unrelated)); l.serves(unrelated, "soup")() {
		t.Error("a deleted attachment is still served")
	}
	l.commit(user.PurgeEntry(labUser.String()))
	if count, _ := files.Usage(l.State(), labUser); count != 0 || l.serves(sent, "the deal")() {
		t.Error("the purged user's file is still served, or counts for the JID's next holder")
	}

	l.admin("POST", "/operations/compliance.export", `{"format":"eml","participant":"lea@x.test","files":true}`)
	body, _, err := client.Stream(t.Context(), "GET", "/compliance/exports/1", nil)
	l.check(err)
	defer body.Close()
	archive, err := io.ReadAll(body)
	l.check(err)
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	l.check(err)
	names, _ := fs.Glob(z, "files/*")
	messages, _ := fs.Glob(z, "messages/*.eml")
	manifest, _ := fs.ReadFile(z, "manifest.json")
	if len(names) != 2 || len(messages) != 4 || bytes.Contains(manifest, []byte("missing_files")) {
		t.Fatalf("files %q, messages %q, manifest %s", names, messages, manifest)
	}
	for _, name := range names {
		if content, _ := fs.ReadFile(z, name); string(content) != "the deal" && string(content) != "soup" {
			t.Errorf("%s: %q", name, content)
		}
	}
}
