package compliance

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"io/fs"
	"mime/multipart"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/storage/fileid"
	"muster/log"
)

const boundary = "=_muster_" // of internal/format/email

const alice, bob = "alice@example.com", "bob@example.com"

func chat(n int, from, to, text string) *log.Entry {
	xml := "<message type='chat' from='" + from + "' to='" + to + "'><body>" + html.EscapeString(text) + "</body></message>"
	return state.RecordEntry(state.Record{Type: state.Chat, From: from, To: to, XML: []byte(xml)}, fmt.Append(nil, n))
}

func newRecord(t *testing.T, texts ...string) *fsmtest.Rig {
	r := fsmtest.NewMessage(t, state.MessageModule(), cluster.MessageModule())
	r.Must(cluster.MessageVersionEntry(state.Since))
	for i, text := range texts {
		r.Must(chat(i, alice+"/desk", bob, text), chat(i, alice+"/desk", bob, text)) // and its retry
	}
	return r
}

func export(tb testing.TB, s source, format string, q state.Query, to io.Writer) (records int64, checksum string) {
	e := &exporter{control: newControl(tb).M, source: s, request: state.Export{Format: format}, query: q, progress: &progress{}, permitted: func() error { return nil }}
	checksum, err := e.write(context.Background(), to, func(string) error { return nil })
	if err != nil {
		tb.Fatal(err)
	}
	return e.progress.records.Load(), checksum
}

// verified opens an archive and checks that SHA256SUMS covers every other entry.
func verified(t *testing.T, archive []byte) *zip.Reader {
	z, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	var want bytes.Buffer
	for _, f := range z.File[:len(z.File)-1] {
		content, err := fs.ReadFile(z, f.Name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&want, "%x  %s\n", sha256.Sum256(content), f.Name)
	}
	if sums, _ := fs.ReadFile(z, sumsName); !bytes.Equal(sums, want.Bytes()) {
		t.Fatalf("checksums:\n%.500s\nwant:\n%.500s", sums, &want)
	}
	return z
}

func TestUnknownDownloaderIsShown(t *testing.T) {
	r := &state.Record{Type: state.Download, From: alice}
	if line, x := lineOf(nil, r), exported(nil, r); line.To != "unknown" || x.To != "unknown" {
		t.Errorf("search %+v, export %+v", line, x)
	}
}

func TestExportKeepsTextAsText(t *testing.T) {
	texts := []string{"=1+1", " @SUM(A1)", "'quoted", "第一行\n\"二\", <b>\nBcc: x@y\n\n--" + boundary + "--"}
	s := source{messages: newRecord(t, texts...).M}
	var archive bytes.Buffer
	_, checksum := export(t, s, "csv", state.Query{}, &archive)
	z := verified(t, archive.Bytes())
	if sums, _ := fs.ReadFile(z, sumsName); fmt.Sprintf("%x", sha256.Sum256(sums)) != checksum {
		t.Error("the stored checksum is not that of SHA256SUMS")
	}
	file, _ := z.Open("records.csv")
	rows, err := csv.NewReader(file).ReadAll()
	if err != nil || len(rows) != len(texts)+1 {
		t.Fatal(rows, err)
	}
	for i, want := range []string{"'=1+1", "' @SUM(A1)", "''quoted", texts[3]} {
		if got := rows[i+1][slices.Index(rows[0], "text")]; got != want {
			t.Errorf("cell %q, want %q", got, want)
		}
	}

	archive.Reset()
	export(t, s, "eml", state.Query{}, &archive)
	for i, f := range verified(t, archive.Bytes()).File[:len(texts)] {
		file, _ := f.Open()
		m, err := mail.ReadMessage(file)
		if err != nil {
			t.Fatal(err)
		}
		part, err := multipart.NewReader(m.Body, boundary).NextPart()
		if err != nil {
			t.Fatal(err)
		}
		if text, _ := io.ReadAll(base64.NewDecoder(base64.StdEncoding, part)); string(text) != texts[i] || m.Header.Get("From") != "<"+alice+">" {
			t.Errorf("%v: %q, want %q", m.Header, text, texts[i])
		}
	}
}

// faultyFiles has a file for each way in which reading can fail.
type faultyFiles struct{ Files }

func (faultyFiles) HeldUploads(context.Context, *state.Query) []state.Record { return nil }

func (faultyFiles) Evidence(_ context.Context, id string) (string, io.ReadCloser, error) {
	lost := fault.New(fault.Unavailable, "file.get", id, "no intact replica")
	content, ok := map[string]io.Reader{"whole": strings.NewReader("content"), "damaged": iotest.ErrReader(lost),
		"cut": io.MultiReader(strings.NewReader("con"), iotest.ErrReader(lost))}[id]
	if !ok {
		return "", nil, lost
	}
	return "a.txt", io.NopCloser(content), nil
}

func TestExportNamesUnreadableFiles(t *testing.T) {
	r := newRecord(t)
	r.Must(state.RecordEntry(state.Record{Type: state.Chat, From: alice, To: bob, Files: []string{"cut", "damaged", "lost", "whole"}}, []byte("1")))
	e := &exporter{control: newControl(t).M, source: source{messages: r.M}, request: state.Export{Format: "json"}, files: faultyFiles{},
		progress: &progress{}, permitted: func() error { return nil }}
	var archive bytes.Buffer
	if _, err := e.write(t.Context(), &archive, func(string) error { return nil }); err != nil {
		t.Fatal(err)
	}
	var m manifest
	z := verified(t, archive.Bytes())
	text, _ := fs.ReadFile(z, "manifest.json")
	if err := json.Unmarshal(text, &m); err != nil || m.Files != 1 || len(m.MissingFiles) != 3 || !strings.Contains(m.MissingFiles[fileid.Public("cut")], "first 3 bytes") {
		t.Errorf("%v: %s", err, text)
	}
	for _, id := range []string{"cut", "damaged", "lost"} {
		if id = fileid.Public(id); !strings.Contains(m.MissingFiles[id], "no intact replica") || !strings.Contains(m.Warning, id) {
			t.Errorf("%s is not named: %s", id, text)
		}
	}
	entries, _ := fs.Glob(z, "files/*")
	if content, _ := fs.ReadFile(z, "files/"+fileid.Public("whole")+"-a.txt"); string(content) != "content" || len(entries) != 2 {
		t.Errorf("%q in %v", content, entries)
	}
}

func TestBundleNestsVolumes(t *testing.T) {
	var archive bytes.Buffer
	b := &bundle{volume: newVolume(&archive, fsmtest.Start)}
	b.entries = volumeEntries - 1
	for i := range 4 {
		if i == 3 {
			b.nested.entries = volumeEntries
		}
		w, err := b.add(fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(w, "entry ", i)
	}
	if b.endNested() != nil || b.close() != nil {
		t.Fatal("cannot close")
	}
	z := verified(t, archive.Bytes())
	for name, entries := range map[string]int{"volume-00002.zip": 2, "volume-00003.zip": 1} {
		if nested, _ := fs.ReadFile(z, name); len(verified(t, nested).File) != entries+1 {
			t.Errorf("%s does not have %d entries", name, entries)
		}
	}
}

// replica is an external store that has a copy of the records.
type replica struct{ *fsmtest.Rig }

func (r replica) Search(_ context.Context, q state.Query) (state.Page, error) {
	q.Max = min(q.Max, 2)
	return state.Search(r.M, q, 1), nil
}

func TestSearchContinuesInExternalStore(t *testing.T) {
	texts := strings.Fields("0 1 2 3 4 5 6 7 8")
	local := newRecord(t, texts...)
	all := state.Search(local.M, state.Query{Max: 100}, 100).Records
	local.Must(state.CursorEntry("db", all[5].Number), state.DropEntry(all[3].Number), state.ExpireEntry([]uint64{all[8].Number}))
	if left := state.Search(local.M, state.Query{Max: 100}, 100).Records; len(left) != 6 {
		t.Fatalf("%d records on the node; exported ones must be dropped and others must not expire", len(left))
	}
	s := source{messages: local.M, external: replica{newRecord(t, texts[:7]...)}} // ahead of the cursor
	if oldest, newest := s.span(t.Context()); !oldest.Equal(all[0].Time) || !newest.Equal(all[8].Time) {
		t.Errorf("the record spans %v to %v, want %v to %v", oldest, newest, all[0].Time, all[8].Time)
	}
	for _, reverse := range []bool{false, true} {
		var got []string
		for q := (selection{With: bob, Reverse: reverse, Max: 4}); ; {
			page, err := s.page(t.Context(), q, func() bool { return false })
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range page.Records {
				got = append(got, r.Text())
			}
			if q.After = page.Next; page.Next.IsZero() {
				break
			}
		}
		if reverse {
			slices.Reverse(got)
		}
		if !slices.Equal(got, texts) {
			t.Errorf("reverse %v: %q", reverse, got)
		}
	}
	local.Verify()
}

func FuzzInput(f *testing.F) {
	for _, seed := range []string{"2026-03-31", "2026-03-31 14:00", `"a b" “合同`, "7y", "1-1", "<a b='>'><body>x&amp;</body></a>", "<>x<", "\xff="} {
		f.Add(seed)
	}
	control := fsmtest.New(f, cluster.Module(), config.Module(), state.Module()).M
	f.Fuzz(func(t *testing.T, text string) {
		for _, c := range []criteria{{Participant: text}, {Domain: text}, {Room: text}, {Until: text}, {Text: text}, {Types: []string{text}}} {
			_, _ = c.query(control)
		}
		if d, err := parsePeriod(text); err == nil && (d < 0 || d == 0 != (text == forever)) {
			t.Errorf("period %q: %v", text, d)
		}
		if at, err := parseID("id", text); err == nil && at.Time.Before(time.Unix(0, 0)) {
			t.Errorf("ID %q: %v", text, at)
		}
		r := state.Record{XML: []byte(text), From: "a@b/" + text, Room: "a@b"}
		var eml bytes.Buffer
		writeEML(&eml, nil, &r)
		if m, err := mail.ReadMessage(&eml); err != nil || m.Header.Get("MIME-Version") == "" || !strings.HasSuffix(sheet.GuardFormula(text), text) {
			t.Errorf("%q: %v", text, err)
		}
		r.SearchText()
	})
}
