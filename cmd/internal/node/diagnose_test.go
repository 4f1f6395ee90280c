package node

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	private "muster/feature/clients/private/state"
	roster "muster/feature/contacts/roster/state"
	vcard "muster/feature/contacts/vcard/state"
	roles "muster/feature/identity/roles/state"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/process/logging"
	"muster/log"
)

// canaries are secrets by where they stand, so that one that gets out says whence.
type canaries map[string][]byte

// in makes a secret for a place.
func (c canaries) in(place string) string {
	secret := fmt.Sprintf("canary%d-%s", len(c), strings.ReplaceAll(place, " ", "-"))
	c[place] = []byte(secret)
	return secret
}

// TestDiagnosisHoldsNoSecrets plants secrets wherever they stand, the log included, and looks for them in every form.
func TestDiagnosisHoldsNoSecrets(t *testing.T) {
	nodetest.Real(t, "the CPU profiler would stop virtual time")
	planted, recent := canaries{}, logging.NewRecent(1<<20)
	hook := nodetest.HTTPServer(t, nethttp.HandlerFunc(func(nethttp.ResponseWriter, *nethttp.Request) {})) // gets the alarms of this test
	c, _ := nodetest.NewCluster(t)
	logger := slog.New(slog.NewTextHandler(recent, nil))
	n := nodetest.StartReady(t, Open, Options{Config: c, Logger: logger, Recent: recent, Features: modules.Features("")})
	plant(t, n, planted, hook.URL)

	vaulted := string(planted["vault calls.turn"])
	logger.Info("odd", "text", "it said "+vaulted, "url", "https://user:"+planted.in("address")+"@example.com/", "header", "Authorization: Bearer "+planted.in("header"))
	logger.Info("odd", "url", "https://example.com/hooks/"+planted.in("path in the log"))
	logger.Info("odd password=" + planted.in("word in the log"))
	logger.Info("odd", "json", `{"token": "`+planted.in("quoted word in the log")+`"}`)
	planted["cluster key"] = n.identity.ClusterKey
	keys, _ := filepath.Glob(filepath.Join(c.Data, "*.key"))
	for _, file := range append(keys, c.Key) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		planted["file "+file] = []byte(strings.Split(string(text)+"\n\n", "\n")[1]) // the first line of what a PEM file holds
	}

	w := httptest.NewRecorder()
	n.answerDiagnosis(w, httptest.NewRequestWithContext(operation.As(t.Context(), operation.Caller{Role: operation.Administrator}), "GET", "/admin/diagnosis?profile=10ms", nil))
	files := unpack(t, w.Body.Bytes())
	for _, want := range []string{"version.txt", "status.json", "replication.json", "services.json", "alarms.json", "ha.json", "settings.json", "digests-control.json", "digests-message.json",
		"metrics.txt", "log.txt", "goroutines.txt", "heap.pprof", "cpu.pprof"} {
		if len(files["n1/"+want]) == 0 {
			t.Errorf("there is no %s", want)
		}
	}
	if !bytes.Contains(files["n1/log.txt"], []byte("it said [removed]")) || !bytes.Contains(files["n1/settings.json"], []byte("notify.webhook")) {
		t.Error("the log or the settings are not there")
	}
	for place, secret := range planted {
		if len(secret) < minCanary {
			continue
		}
		for _, form := range []string{string(secret), hex.EncodeToString(secret), base64.StdEncoding.EncodeToString(secret)[:len(secret)], base64.RawURLEncoding.EncodeToString(secret)} {
			for name, text := range files {
				if i := bytes.Index(text, []byte(form)); i >= 0 {
					t.Errorf("%s has the secret of %s: %q", name, place, text[max(i-60, 0):min(i+60, len(text))])
				}
			}
		}
	}
}

// TestDiagnosisHidesTheWebhookHost: some services put the token into the host name.
func TestDiagnosisHidesTheWebhookHost(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		c, _ := nodetest.NewCluster(t)
		n := nodetest.StartReady(t, Open, Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features("")})
		if _, err := n.propose(t.Context(), config.SetEntry("notify.webhook", "https://canary.hooks.test:8443", 0)); err != nil {
			t.Fatal(err)
		}

		archive, err := n.serveDiagnosis(t.Context(), 0, diagnosisQuery{})
		if err != nil {
			t.Fatal(err)
		}
		if settings := unpack(t, archive)["settings.json"]; !bytes.Contains(settings, []byte("https://[removed]:8443")) {
			t.Errorf("the settings are %s", settings)
		}
	})
}

const minCanary = 8 // bytes; an empty line of a file is none

// plant puts a secret into everything that a cluster keeps and may not tell.
func plant(t *testing.T, n *Node, planted canaries, hook string) {
	t.Helper()
	outcomes, err := n.Operator().CreateUsers(t.Context(), []adminapi.NewUser{{JID: "alice@x.test", Password: planted.in("password")}, {JID: "bob@x.test", Password: planted.in("password of bob")}})
	if err != nil || outcomes[0].Code != "" {
		t.Fatal(outcomes, err)
	}
	u, _ := user.Get(n.State(), "alice@x.test")
	planted["verifier"], planted["salt"] = u.SHA256.StoredKey, u.SHA256.Salt
	alice, bob, lobby := jid.MustParse("alice@x.test"), jid.MustParse("bob@x.test"), jid.MustParse("lobby@conference.x.test")
	entries := []*log.Entry{
		roles.TokenEntry(roles.Token{Hash: roles.HashToken(planted.in("token of a program")), Name: "backup", Owner: "alice@x.test", Role: operation.Reader, Expires: time.Now().Add(time.Hour)}),
		rooms.SetEntry(rooms.Change{Room: lobby, Limit: 10, Create: true, Config: &rooms.Config{Name: "Lobby", Persistent: true, Password: planted.in("room password")}}),
		private.SetEntry(alice, "storage", "storage:x", []byte("<storage xmlns='storage:x'>"+planted.in("private storage")+"</storage>")),
		vcard.SetEntry(alice, []byte("<vCard xmlns='vcard-temp'><NOTE>"+planted.in("vcard")+"</NOTE></vCard>")),
		roster.SetEntry(alice, bob, planted.in("contact"), nil),
		config.SetEntry("notify.webhook", hook+"/services/"+planted.in("address in a setting"), 0),
		config.SetEntry("calls.meeting_url", "https://meet.x.test/{id}?pwd="+planted.in("query in a setting"), 0),
	}
	v := vault{n}
	for _, name := range []string{"calls.turn", "ldap.bind", "notify.webhook", "notify.mail", "notify.snmp", "notify.snmp-privacy"} {
		sealed, err := v.Seal(name, planted.in("vault "+name))
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, cluster.SecretEntry(name, sealed))
	}
	for _, e := range entries {
		if _, err := n.propose(t.Context(), e); err != nil {
			t.Fatal(e.Kind, err)
		}
	}
	invitation, err := n.Operator().NewToken(t.Context(), &adminapi.NewToken{For: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	planted["invitation"] = []byte(invitation.Token)
	body := "<message xmlns='jabber:client' from='alice@x.test/a' to='bob@x.test' type='chat'><body>" + planted.in("message") + "</body></message>"
	results, err := keeper{n}.Propose(t.Context(), message.PutEntry(message.Put{From: "alice@x.test", To: "bob@x.test", XML: []byte(body), SenderID: 1, RecipientID: 2, KeepSent: true, KeepReceived: true, Limit: 10}))
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
}

// unpack returns what an archive holds, profiles as they are before compression.
func unpack(t *testing.T, archive []byte) map[string][]byte {
	t.Helper()
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{}
	for _, f := range r.File {
		in, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(in)
		if err == nil && strings.HasSuffix(f.Name, ".pprof") {
			var z *gzip.Reader
			if z, err = gzip.NewReader(bytes.NewReader(b)); err == nil {
				b, err = io.ReadAll(z)
			}
		}
		if err != nil {
			t.Fatal(f.Name, err)
		}
		files[f.Name] = slices.Clone(b)
	}
	return files
}
