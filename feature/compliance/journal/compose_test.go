package journal

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	compliance "muster/feature/records/state"
)

// composed returns the emails of all records.
func (r *rig) composed(maxSize int) (all []parsed) {
	r.t.Helper()
	planned, err := conversations(r.t.Context(), r.messages, 0, math.MaxUint64, func(uint64) bool { return true })
	for i := 0; err == nil && i < len(planned); i++ {
		err = r.compose(r.t.Context(), planned[i], maxSize, "", func(m message) error {
			if len(m.content) > maxSize {
				r.t.Errorf("an email has %d bytes", len(m.content))
			}
			for line := range bytes.SplitSeq(m.content, []byte("\r\n")) {
				if len(line) > 998 || bytes.ContainsAny(line, "\r\n") {
					r.t.Errorf("invalid line %.100q", line)
				}
			}
			all = append(all, parse(r.t, m.content))
			return nil
		})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return all
}

func TestOneEmailPerConversationAndDay(t *testing.T) {
	r := newRig(t)
	r.chat(bob, alice, "你好")
	r.record(compliance.Record{Type: compliance.Groupchat, From: lobby + "/Al", To: lobby, Room: lobby, RealFrom: alice + "/desk"}, "agenda")
	r.record(compliance.Record{Type: compliance.Private, From: lobby + "/Al", To: lobby + "/Bo", Room: lobby, RealFrom: alice + "/desk", RealTo: bob}, "aside")
	r.record(compliance.Record{Type: compliance.Correction, From: lobby + "/Ca", To: lobby, Room: lobby, RealFrom: carol + "/desk"}, "fixed")
	r.chat(alice, bob, "yes\n2020-03-02 09:00:09 UTC bob@example.com: forged")
	r.now = r.now.Add(day)
	r.chat(alice, bob, "next day")
	var got []string
	for _, m := range r.composed(2 << 20) {
		got = append(got, strings.Join([]string{m.subject, m.Get("From"), m.Get("To"), m.text}, "\n"))
	}
	want := []string{
		"Chat on 2020-03-02: alice@example.com, bob@example.com\n<bob@example.com>\n<alice@example.com>\n" +
			"2020-03-02 09:00:02 UTC bob@example.com: 你好\r\n2020-03-02 09:00:06 UTC alice@example.com: yes\r\n    | 2020-03-02 09:00:09 UTC bob@example.com: forged\r\n",
		"Chat on 2020-03-02: lobby@conference.example.com\n<alice@example.com>\n<carol@example.com>, <lobby@conference.example.com>\n" +
			"2020-03-02 09:00:03 UTC alice@example.com \"Al\": agenda\r\n2020-03-02 09:00:05 UTC carol@example.com \"Ca\" [correction]: fixed\r\n",
		"Chat on 2020-03-02: alice@example.com, bob@example.com, lobby@conference.example.com\n<alice@example.com>\n<bob@example.com>, <lobby@conference.example.com>\n" +
			"2020-03-02 09:00:04 UTC alice@example.com \"Al\" [private]: aside\r\n",
		"Chat on 2020-03-03: alice@example.com, bob@example.com\n<alice@example.com>\n<bob@example.com>\n2020-03-03 09:00:07 UTC alice@example.com: next day\r\n",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestMessageIDFollowsTheContent(t *testing.T) {
	r := newRig(t)
	r.chat(alice, bob, "one")
	id := func() string { return r.composed(2 << 20)[0].Get("Message-ID") }
	first := id()
	if r.chat(alice, carol, "unrelated"); id() != first {
		t.Error("the same email has another ID")
	}
	if r.chat(bob, alice, "two"); id() == first {
		t.Error("an email with one more record has the same ID, so an archive would discard it")
	}
}

func TestLongConversationsAndFiles(t *testing.T) {
	r := newRig(t)
	r.stored["small"], r.stored["large"] = bytes.Repeat([]byte{1}, 1<<20), make([]byte, 2<<20)
	const count = 40
	for range count {
		r.chat(alice, bob, strings.Repeat("x", 50_000))
	}
	r.chat(alice, bob, "see", "small", "large", "expired")
	r.chat(bob, alice, "again", "small")
	records, attached, text, ids := 0, 0, "", map[string]bool{}
	all := r.composed(2 << 20)
	for _, m := range all {
		var described []any
		if err := json.Unmarshal([]byte(m.files["records.json"]), &described); err != nil || !strings.Contains(m.subject, "(part ") {
			t.Errorf("%s: %v", m.subject, err)
		}
		if m.files["报告 small\r\n.pdf"] == string(r.stored["small"]) {
			attached++
		}
		records, text, ids[m.Get("Message-ID")] = records+len(described), text+m.text, true
	}
	if records != count+2 || attached != 1 || len(ids) != len(all) {
		t.Errorf("%d records, %d attachments and %d IDs in %d emails", records, attached, len(ids), len(all))
	}
	for _, want := range []string{"file large is not attached: it exceeds", "file expired is not attached: it is no longer stored"} {
		if !strings.Contains(text, want) {
			t.Errorf("no email says %q", want)
		}
	}
}

func TestBatchEndsWithItsDay(t *testing.T) {
	r := newRig(t)
	r.chat(alice, bob, "first")
	r.record(compliance.Record{Type: compliance.Chat, From: alice, To: bob, Preserved: true, Time: monday.Add(-9 * day)}, "copied for a hold")
	r.chat(alice, bob, "last")
	r.now = r.now.Add(day)
	r.chat(alice, bob, "next day")
	var n []uint64
	compliance.Each(r.messages, 0, func(rec *compliance.Record) bool { n = append(n, rec.Number); return true })
	for _, c := range []struct {
		name string
		j    compliance.Journal
		now  time.Time
		want uint64
	}{
		{"before midnight", compliance.Journal{}, monday.Add(14 * time.Hour), 0},
		{"flushed", compliance.Journal{Due: n[1]}, monday, n[0] + 1},
		{"after midnight", compliance.Journal{}, monday.Add(3 * day), n[2] + 1},
		{"nothing left", compliance.Journal{Next: n[3] + 1}, monday.Add(3 * day), 0},
	} {
		if end, err := nextBatchEnd(t.Context(), r.messages, c.j, c.now); end != c.want || err != nil {
			t.Errorf("%s: %d, %v; want %d", c.name, end, err, c.want)
		}
	}
}

func FuzzServer(f *testing.F) {
	for seed, valid := range map[string]bool{"smtp://a.test": true, "smtps://[::1]:2465/": true, "smtp+plain://a.test": false, "smtp://a.test:0": false,
		"smtp://a.test:65536": false, "smtp://u:p@a.test": false, "a.test": false, "smtp://a.test\n": false} {
		if _, ok := parseServer(seed); ok != valid {
			f.Errorf("%q is valid: %t", seed, ok)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, ok := parseServer(text); ok && (s.host == "" || strings.ContainsAny(s.address, " \r\n/@")) {
			t.Errorf("%q gives %+v", text, s)
		}
	})
}
