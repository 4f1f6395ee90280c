package chat

import (
	"compress/gzip"
	"io"
	"io/fs"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

// maxTransfer is what a cold browser loads at most, compressed: less than a second on the slowest local network.
const maxTransfer = 300 << 10

func serve(t *testing.T, rig *fsmtest.Rig, path string, head nethttp.Header) *nethttp.Response {
	t.Helper()
	mux := nethttp.NewServeMux()
	for _, r := range New(Options{State: rig.M}).Routes() {
		mux.Handle(r.Pattern, r.Handler)
	}
	q := httptest.NewRequest(nethttp.MethodGet, path, nil)
	q.Header = head
	w := httptest.NewRecorder()
	mux.ServeHTTP(w, q)
	return w.Result()
}

func body(t *testing.T, r *nethttp.Response) string {
	t.Helper()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func rig(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, config.Module(), cluster.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Name: "test", Node: cluster.Member{
		Name: "node1", ClusterAddr: "n1:7400", Addrs: map[string]string{"https": "n1:8443"}, NewestVersion: log.NewestVersion}}), config.AddDomainEntry("example.test"))
	return r
}

func TestPage(t *testing.T) {
	r := rig(t)
	r.Must(config.SetEntry("chat.notice", "Alder <Hospitals>\nWrite only what is needed.", 0))
	got := serve(t, r, "/chat/", nil)
	text := body(t, got)
	for _, want := range []string{`data-domains="example.test"`, `data-nodes="n1:8443"`, "<h2>Alder &lt;Hospitals&gt;</h2><p>Write only what is needed.</p>"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
	policy := got.Header.Get("Content-Security-Policy")
	for _, want := range []string{"default-src 'none'; script-src 'self'; style-src 'self';", "connect-src 'self' wss://n1:8443 https://n1:8443;", "require-trusted-types-for 'script'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("the policy %q lacks %q", policy, want)
		}
	}
	if strings.Contains(policy, "unsafe") || strings.Contains(policy, "*") {
		t.Errorf("the policy is too wide: %q", policy)
	}
}

// TestSharedComputers: the test's requests come from 192.0.2.1.
func TestSharedComputers(t *testing.T) {
	r := rig(t)
	r.Must(config.SetEntry("chat.idle_timeout", "15m", 0))
	for _, c := range []struct {
		networks     string
		shared, idle bool
	}{{"", false, true}, {"10.0.0.0/8, 192.0.2.0/24", true, true}, {"10.0.0.0/8", false, false}} {
		r.Must(config.SetEntry("chat.shared_networks", c.networks, 0))
		text := body(t, serve(t, r, "/chat/", nil))
		shared, idle := strings.Contains(text, " data-shared"), strings.Contains(text, ` data-idle-timeout="900"`)
		if shared != c.shared || idle != c.idle {
			t.Errorf("networks %q: shared %v, idle timeout %v", c.networks, shared, idle)
		}
	}
}

// TestPolicyOfOddAddresses: what an administrator wrote cannot widen the policy.
func TestPolicyOfOddAddresses(t *testing.T) {
	r := rig(t)
	r.Must(cluster.UpdateEntry(1, "", map[string]string{"https": "n1:8443; script-src *"}))
	if policy := serve(t, r, "/chat/", nil).Header.Get("Content-Security-Policy"); strings.Contains(policy, "*") {
		t.Errorf("the policy is %q", policy)
	}
	if got := policy(nil, "wss://chat.example.test/x"); !strings.Contains(got, "connect-src 'self' wss://chat.example.test/x;") {
		t.Errorf("the address of web.address is missing in %q", got)
	}
	if got := policy(nil, "wss://chat.example.test; script-src *"); strings.Contains(got, "*") {
		t.Errorf("web.address widens the policy: %q", got)
	}
}

// TestFiles: all that the page and its scripts refer to is there, small, and kept by browsers as long as it is the same.
func TestFiles(t *testing.T) {
	r := rig(t)
	text := body(t, serve(t, r, "/chat/", nil))
	links := regexp.MustCompile(`(?:href|src)="(/chat/[^"]+)"`).FindAllStringSubmatch(text, -1)
	if len(links) < 3 || len(links) > 6 {
		t.Fatalf("the page refers to %d files: each costs a cold browser time", len(links))
	}
	seen, total := map[string]bool{}, len(text)
	for _, l := range links {
		if seen[l[1]] {
			continue
		}
		seen[l[1]] = true
		got := serve(t, r, l[1], nethttp.Header{"Accept-Encoding": {"gzip, br"}})
		packed := body(t, got)
		total += len(packed)
		if got.StatusCode != nethttp.StatusOK || !strings.Contains(got.Header.Get("Cache-Control"), "immutable") || got.Header.Get("Content-Type") == "" {
			t.Errorf("%s: %d %v", l[1], got.StatusCode, got.Header)
			continue
		}
		z, err := gzip.NewReader(strings.NewReader(packed))
		if err != nil {
			t.Fatal(err)
		}
		plain, err := io.ReadAll(z)
		if err != nil || string(plain) != body(t, serve(t, r, l[1], nil)) {
			t.Errorf("%s is not the same compressed: %v", l[1], err)
		}
	}
	if total > maxTransfer {
		t.Errorf("a cold browser loads %d bytes, more than %d", total, maxTransfer)
	}
	t.Logf("%d files, %d bytes", len(seen), total)
	if got := serve(t, r, "/chat/0123456789ab/app.js", nil); got.StatusCode != nethttp.StatusOK || got.Header.Get("Cache-Control") != "no-cache" {
		t.Errorf("another version's file: %d %v", got.StatusCode, got.Header)
	}
	if got := serve(t, r, "/chat/"+version()+"/..%2fpage.html", nil); got.StatusCode != nethttp.StatusNotFound {
		t.Errorf("a file that is none: %d", got.StatusCode)
	}
}

// TestWorker: the script that keeps the page may look after all of it, and load from its own node alone.
func TestWorker(t *testing.T) {
	head := serve(t, rig(t), "/chat/"+version()+"/"+worker, nil).Header
	if head.Get("Service-Worker-Allowed") != Root || head.Get("Content-Security-Policy") != "default-src 'none'; connect-src 'self'" {
		t.Errorf("the worker is served with %v", head)
	}
}

// TestFileNames: open pages, installed applications and service workers of earlier releases ask for these names.
func TestFileNames(t *testing.T) {
	r := rig(t)
	for _, name := range []string{"app.js", "worker.js", "chat.css", "mark.svg", "chat.webmanifest", "emoji.json", "zh-CN.json"} {
		if got := serve(t, r, "/chat/0123456789ab/"+name, nil); got.StatusCode != nethttp.StatusOK || got.Header.Get("Content-Type") == "" {
			t.Errorf("%s: %d %v", name, got.StatusCode, got.Header)
		}
	}
}

// scripts returns the source of each of the web chat's own modules by its path.
func scripts(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	err := filepath.WalkDir("static", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !slices.Contains([]string{".js", ".ts", ".tsx"}, filepath.Ext(name)) {
			return err
		}
		b, err := os.ReadFile(name)
		out[name] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestNoMarkupFromData: no script parses text as markup or code. Trusted Types enforce the same for the libraries.
func TestNoMarkupFromData(t *testing.T) {
	for name, text := range scripts(t) {
		for _, sink := range []string{"innerHTML", "dangerouslySetInnerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "new Function", "javascript:"} {
			if strings.Contains(text, sink) {
				t.Errorf("%s uses %s", name, sink)
			}
		}
	}
}
