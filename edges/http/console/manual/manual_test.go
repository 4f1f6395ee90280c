package manual

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var sample = fstest.MapFS{
	"operator/backup.md": {Data: []byte(`# Backups
Import a file, or [restore](#restore-pitr) it. See [the *design*](../../DESIGN.md) and [alarms](../reference/alarms.md).

## Restore (PITR)
Senders get <gone/> on port 5222. [Run](javascript:alert(1))

<script>alert(1)</script>

## Verify
    muster backup check

## Verify
`)},
	"reference/alarms.md": {Data: []byte("# Reference\n| Name | Cause |\n|---|--:|\n| `node-down/NODE` | It is silent |\n| `--flag` | None |\n")},
	"many.md":             {Data: []byte(strings.Repeat("# Again\n", maxHits+1))},
}

func TestRendering(t *testing.T) {
	pages, err := New(sample).Pages()
	if err != nil {
		t.Fatal(err)
	}
	html := string(pages[1].HTML + pages[2].HTML)

	for text, want := range map[string]bool{
		`<h2 id="restore-pitr">`:            true,
		`<h2 id="verify-1">`:                true,
		`<tr id="node-down">`:               true,
		`<a href="../reference/alarms.md">`: true,
		`See the <em>design</em> and`:       true,
		`&lt;gone/&gt;`:                     true,
		`align="right" data-name="Cause"`:   true,
		`id="--flag"`:                       false,
		`<script`:                           false,
		`javascript:`:                       false,
	} {
		if strings.Contains(html, text) != want {
			t.Errorf("%s: want %v in\n%s", text, want, html)
		}
	}
}

func TestHas(t *testing.T) {
	for target, want := range map[string]bool{
		"operator/backup.md":        true,
		"operator/backup.md#verify": true,
		"operator/backup.md#other":  false,
		"operator/other.md":         false,
		"":                          false,
	} {
		if New(sample).Has(target) != want {
			t.Errorf("%q: want %v", target, want)
		}
	}
}

type recordingFS struct{ opened []string }

func (r *recordingFS) Open(name string) (fs.File, error) {
	r.opened = append(r.opened, name)
	return sample.Open(name)
}

func TestOnlyRequestedPagesAreRead(t *testing.T) {
	files := &recordingFS{}
	m := New(files)
	for range 2 {
		if _, err := m.Page("many.md"); err != nil {
			t.Fatal(err)
		}
	}

	if !slices.Equal(files.opened, []string{"many.md"}) {
		t.Errorf("opened %v", files.opened)
	}
}

func TestSearch(t *testing.T) {
	m := New(sample)
	for _, c := range []struct {
		name, query, want string
		partial           bool
	}{
		{"a heading ranks first", "RESTORING", "restore-pitr backups", false},
		{"all words of a question", "How do I restore a file?", "backups", false},
		{"beginnings of words", "port", "restore-pitr", false},
		{"commands", "muster backup check", "verify", false},
		{"a reference row", "node-down", "node-down", false},
		{"an active alarm's name", "node-down/im1@im2", "node-down", true},
		{"some words", "node7 silent", "node-down", true},
		{"no match", "备份", "", false},
		{"no word", "?! \xff", "", false},
	} {
		results, err := m.Search(c.query)
		var anchors []string
		for _, hit := range results.Hits {
			anchors = append(anchors, hit.Section.Anchor)
		}
		if got := strings.Join(anchors, " "); err != nil || got != c.want || results.Partial != c.partial {
			t.Errorf("%s: %q, partial %v, %v", c.name, got, results.Partial, err)
		}
	}

	if results, _ := m.Search("again"); len(results.Hits) != maxHits || !results.More {
		t.Errorf("%d hits, more: %v", len(results.Hits), results.More)
	}
}

func TestIncidentalMatchHidesNoBetterSection(t *testing.T) {
	m := New(fstest.MapFS{"many.md": sample["many.md"], "page.md": {Data: []byte(`# Guide
## Calls
A stale route can replace the certificate.
## Replace a certificate
Upload the certificate.
## Ports
This one needs no certificate.
`)}})

	results, err := m.Search("replace stale certificate")
	var anchors []string
	for _, hit := range results.Hits {
		anchors = append(anchors, hit.Section.Anchor)
	}
	if err != nil || results.Partial || !slices.Equal(anchors, []string{"replace-a-certificate", "calls"}) {
		t.Errorf("%q, partial %v, %v", anchors, results.Partial, err)
	}
}

func TestExcerptHasTheMostTerms(t *testing.T) {
	filler := strings.Repeat("word ", 100)
	got := excerpt("disk "+filler+"Full disk. "+filler, []string{"disk", "full"})

	got = slices.DeleteFunc(got, func(w Word) bool { return w.Text == "word" })
	if !slices.Equal(got, []Word{{"…", false}, {"Full", true}, {"disk.", true}, {"…", false}}) {
		t.Error(got)
	}
}

func FuzzSearch(f *testing.F) {
	f.Add("restoring İ \xff node-down/x")
	m := New(sample)
	f.Fuzz(func(t *testing.T, query string) {
		results, err := m.Search(query)
		if err != nil || len(results.Hits) > maxHits {
			t.Fatal(len(results.Hits), err)
		}
	})
}
