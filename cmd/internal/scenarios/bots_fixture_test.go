package scenarios_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"muster/edges/http/rest"
	"muster/feature/messaging/bots"
	"muster/fsm/config"
	"muster/router/jobs"
)

const (
	ciBot     = "ci-bot@" + domain
	botMarker = `<bot xmlns="urn:muster:bot:0"/>`
)

var hookPath = regexp.MustCompile(`/hooks/\w+`)

// botRig has a room that alice owns and bob has joined, and a bot.
type botRig struct {
	*mucRig
	token string
}

func withBot(t *testing.T, name string, play func(b *botRig)) {
	withRoom(t, name, "", func(m *mucRig) {
		m.startRecording(false)
		m.must(config.SetEntry("bots.owner_webhooks", "true", 0))
		m.join("bob", "")
		b := &botRig{mucRig: m}
		b.operate("bot.create", "bot="+ciBot, "name=CI")
		b.token = b.operate("bot.token", "bot="+ciBot).(*bots.Token).Token
		play(b)
	})
}

func botHandler(n *node) http.Handler {
	mux := http.NewServeMux()
	for _, route := range rest.BotRoutes(featureOf[*bots.Feature](n), n.router.Logger()) {
		mux.Handle(route.Pattern, route.Handler)
	}
	return mux
}

func (b *botRig) operate(name string, fields ...string) any {
	b.t.Helper()
	defer b.settle()
	return b.do(name, fields)
}

// ownerCommand runs an ad-hoc command and returns the response.
func (b *botRig) ownerCommand(who, verb, fields string) string {
	const iq = "<iq type='set' id='c' to='example.com'><command xmlns='http://jabber.org/protocol/commands' node='urn:muster:operations#webhook.owner-%s' %s>%s</command></iq>"
	session := regexp.MustCompile(`sessionid="\w+"`).FindString(b.send(who, iq, verb, "", ""))
	return b.send(who, iq, verb, session, dataForm("", fields))
}

func (b *botRig) ownerHook() string {
	b.t.Helper()
	response := b.ownerCommand("alice", "create", "name=Alerts room="+b.room.String())
	b.has(response, "/hooks/")
	return hookPath.FindString(response)
}

func (b *botRig) botHook(to string) string {
	return hookPath.FindString(b.operate("webhook.create", "name=Builds", "bot="+ciBot, "to="+to).(*bots.Webhook).URL)
}

// request posts to a path and checks the status. An empty body stands for a short text.
func (b *botRig) request(status int, path, body, key string) string {
	b.t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", path, strings.NewReader(cmp.Or(body, `{"text":"disk full"}`)))
	r.Header.Set("Authorization", "Bearer "+b.token)
	r.Header.Set("Idempotency-Key", key)
	botHandler(b.living()).ServeHTTP(w, r)
	if retry := w.Header().Get("Retry-After"); w.Code != status || (retry != "") != (status == 429 || status == 503) {
		b.t.Errorf("status %d with Retry-After %q, want %d: %s", w.Code, retry, status, w.Body)
	}
	return w.Body.String()
}

func (b *botRig) hook(status int, path, body string) string {
	b.t.Helper()
	defer b.settle()
	return b.request(status, path, body, "")
}

func (b *botRig) asBot(status int, to, text string) string {
	b.t.Helper()
	return b.hook(status, "/api/messages", fmt.Sprintf(`{"to":%q,"text":%q}`, to, text))
}

// runNodeJobs runs every node's own jobs until stop is called.
func (w *world) runNodeJobs() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	for _, n := range w.nodes {
		running.Go(func() { n.router.Jobs().Run(ctx, func(where jobs.Placement) bool { return where == jobs.EveryNode }) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
