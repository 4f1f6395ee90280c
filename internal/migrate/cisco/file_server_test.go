package cisco

import (
	"cmp"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/fileserver"
	"muster/internal/storage/fileserver/fileservertest"
)

func TestFilesStayBelowTheRoot(t *testing.T) {
	dir := t.TempDir()
	root := dir + "/root"
	if err := cmp.Or(os.MkdirAll(root+"/im/09", 0o700), os.WriteFile(root+"/im/09/a", []byte("inside"), 0o600), os.WriteFile(dir+"/other", []byte("outside"), 0o600),
		os.Symlink(dir+"/other", root+"/im/link"), os.Symlink("..", root+"/up")); err != nil {
		t.Fatal(err)
	}
	server := fileservertest.New(t, "")
	for _, location := range []string{root, "sftp://mft@" + server.Address + root} {
		var s Sources
		if err := s.AddFileServer(t.Context(), "Files1="+location, fileserver.Place{HostKeys: server.Key, Password: fileservertest.Password}); err != nil {
			t.Fatal(err)
		}
		files := &fileReader{roots: s.roots}
		defer files.close()
		for source, want := range map[string]fault.Code{
			"files1:/opt/mft/im/09/a": 0, "files1:im/09/a": 0, "files1:/opt/mft/im/09/b": fault.NotFound, "files1:" + dir + "/other": fault.NotFound,
			"files1:../other": fault.NotAcceptable, "files1:im/link": fault.NotAcceptable, "files1:up/other": fault.NotAcceptable,
			"files1:im/09": fault.NotAcceptable, "files2:im/09/a": fault.NotAcceptable,
		} {
			name, path, _ := strings.Cut(source, ":")
			content, _, err := files.open(t.Context(), &transfer{server: name, path: path})
			var got []byte
			if err == nil {
				got, _ = io.ReadAll(content)
				content.Close()
			}
			if want == 0 && string(got) != "inside" || want != 0 && !fault.Is(err, want) {
				t.Errorf("%s in %s: %q, %v", source, location, got, err)
			}
		}
	}
}

func TestFileBelongsToItsMessage(t *testing.T) {
	sent := time.Date(2024, 3, 5, 9, 0, 0, 0, time.UTC)
	m := &message{from: parseJID("a@x/1"), to: parseJID("b@x/2"), stanza: "<url>https://imp1/files/0123456789abcdef</url>"}
	upload := func(sender, path string, seconds time.Duration) *transfer {
		return &transfer{at: sent.Add(seconds * time.Second), sender: sender, path: path}
	}
	for name, c := range map[string]struct {
		uploads []*transfer
		want    string
	}{
		"two of a sender":  {[]*transfer{upload("a@x", "1", -3), upload("a@x", "2", 1)}, ""},
		"named in the URL": {[]*transfer{upload("a@x", "1", 0), {resource: "0123456789abcdef", path: "2"}}, ":2"},
		"too early":        {[]*transfer{upload("a@x", "1", -4)}, ""},
		"another sender":   {[]*transfer{upload("c@x", "1", 0), upload("a@x", "2", 2)}, ":2"},
		"unknown senders":  {[]*transfer{upload("", "1", 0), upload("", "2", 2)}, ""},
	} {
		if got, _ := (transferLog{{"b@x", "f"}: c.uploads}).find(m, "f", sent); got.source() != c.want {
			t.Errorf("%s: %q", name, got.source())
		}
	}
}
