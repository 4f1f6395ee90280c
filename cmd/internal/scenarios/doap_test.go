package scenarios_test

import (
	"encoding/xml"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/fsm/config"
)

func (r discoRows) specification(feature string) (xep string, known bool) {
	longest := ""
	for begin, number := range r.specs {
		if strings.HasPrefix(feature, begin) && len(begin) >= len(longest) {
			longest, xep, known = begin, number, true
		}
	}
	return xep, known
}

// TestSpecifications: docs/doap.xml and docs/xmpp.md say what the server advertises, and nothing else.
func TestSpecifications(t *testing.T) {
	listed, rows := readDOAP(t), readDiscoRows(t)
	shown := map[string]bool{}
	inWorld(t, func(t *testing.T, w *world) {
		w.addUser("alice", false)
		w.must(config.SetEntry("register.enabled", "true", 0))
		w.must(config.SetEntry("calls.servers", "stun:stun.example.com", 0))
		alice := w.login("alice/phone")
		alice.send("<presence/>")
		alice.send("<presence to='lobby@conference.example.com/al'/>")
		for _, to := range []string{domain, "", "conference." + domain, "pubsub." + domain, "search." + domain, "upload." + domain, "lobby@conference." + domain} {
			for _, feature := range alice.shown(to) {
				xep, known := rows.specification(feature)
				if !known {
					t.Errorf("%q shows %s: add a spec row to its feature's testdata/disco.txt", to, feature)
				}
				if shown[xep] = true; xep != "" && listed[xep] == "" {
					t.Errorf("%q shows %s, and docs/doap.xml lacks XEP-%s", to, feature, xep)
				}
			}
		}
	})
	for xep := range listed {
		if !shown[xep] && rows.unadvertised[xep] == "" {
			t.Errorf("docs/doap.xml has XEP-%s, and the server shows nothing of it", xep)
		}
	}
	table, err := os.ReadFile("../../../docs/xmpp.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := regexp.MustCompile(`(?m)^\| \[(\d{4})\]\(https://xmpp[^|]*\|[^|]*\| ([^ |]*) \|`).FindAllStringSubmatch(string(table), -1)
	for _, row := range documented {
		if listed[row[1]] != row[2] {
			t.Errorf("docs/xmpp.md has version %s of XEP-%s, docs/doap.xml %q", row[2], row[1], listed[row[1]])
		}
	}
	if len(documented) != len(listed) {
		t.Errorf("docs/xmpp.md has %d extensions, docs/doap.xml %d", len(documented), len(listed))
	}
}

// readDOAP returns the extensions of docs/doap.xml with their versions.
func readDOAP(t *testing.T) map[string]string {
	t.Helper()
	var file struct {
		Implements []struct {
			Xep struct {
				About struct {
					Resource string `xml:"resource,attr"`
				} `xml:"xep"`
				Status  string `xml:"status"`
				Version string `xml:"version"`
			} `xml:"SupportedXep"`
		} `xml:"Project>implements"`
	}
	raw, err := os.ReadFile("../../../docs/doap.xml")
	if err == nil {
		err = xml.Unmarshal(raw, &file)
	}
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]string{}
	for _, i := range file.Implements {
		if at := strings.LastIndex(i.Xep.About.Resource, "xep-"); at >= 0 {
			number := i.Xep.About.Resource[at+4:][:4]
			if listed[number] != "" || !slices.Contains([]string{"complete", "partial"}, i.Xep.Status) || i.Xep.Version == "" {
				t.Errorf("XEP-%s: twice, or without a version or a known status", number)
			}
			listed[number] = i.Xep.Version
		}
	}
	return listed
}
