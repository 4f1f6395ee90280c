package node_test

import (
	nethttp "net/http"
	"strings"
	"testing"
	"testing/fstest"

	"muster/edges/http/console"
	"muster/monitor/health"
)

func TestConsoleServesTheManual(t *testing.T) {
	d := newDesk(t)
	d.manual = fstest.MapFS{
		"operator/README.md": {Data: []byte("# Guide\n## Jobs\nThey send `<gone/>`.\n")},
		"operator/a.svg":     {Data: []byte("<svg/>")},
		"doap.xml":           {Data: []byte("<rdf/>")},
	}
	d.open()
	d.world.Alarms.Raise(health.Alarm{Name: "job-failed/erasure", Severity: health.Warning, Reason: "the job failed"})
	sessions := d.sessions()

	const alarmHelp = `href="/console/manual/reference/alarms.md#job-failed"`
	for _, c := range []struct {
		path   string
		status int
		want   string // in the location, the media type or the body
	}{
		{"manual", nethttp.StatusSeeOther, "/console/manual/operator/README.md"},
		{"manual/", nethttp.StatusSeeOther, "/console/manual/operator/README.md"},
		{"manual/operator/README.md", nethttp.StatusOK, `<h2 id="jobs">`},
		{"manual/operator/a.svg", nethttp.StatusOK, "image/svg+xml"},
		{"manual/doap.xml", nethttp.StatusOK, "text/plain"},
		{"manual/operator", nethttp.StatusNotFound, "text/html"},
		{"manual/operator/none.md", nethttp.StatusNotFound, "text/html"},
		{"manual?search=gone", nethttp.StatusOK, "<mark>&lt;gone/&gt;.</mark>"},
		{"manual?search=%3Cb%3E", nethttp.StatusOK, "“&lt;b&gt;”"},
		{"settings", nethttp.StatusOK, `href="/console/manual/operator/settings.md"`},
		{"overview", nethttp.StatusOK, alarmHelp},
		{"alarms", nethttp.StatusOK, alarmHelp},
		{"checks", nethttp.StatusOK, alarmHelp},
	} {
		for role, session := range sessions {
			r := d.ask(console.Root+c.path, session, nil)
			got := r.Header.Get("Location") + r.Header.Get("Content-Type") + text(t, r)
			if r.StatusCode != c.status || !strings.Contains(got, c.want) {
				t.Errorf("%q as %s: status %d, want %d with %s", c.path, role, r.StatusCode, c.status, c.want)
			}
		}

		if to := d.ask(console.Root+c.path, "", nil).Header.Get("Location"); !strings.HasPrefix(to, console.Root+"login") {
			t.Errorf("%q without a session leads to %q", c.path, to)
		}
	}
}
