package scenarios_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/feature/messaging/bots"
	"muster/internal/testutil/slow"
	"muster/monitor/health"
)

// storm posts numbered alerts a millisecond apart, and returns a function that waits for their statuses.
func (b *botRig) storm(ctx context.Context, hook string, count int) (statuses func() []int) {
	all := make([]int, count)
	var running sync.WaitGroup
	for i := range count {
		running.Go(func() {
			w := httptest.NewRecorder()
			botHandler(b.nodes[uint32(i%len(b.nodes)+1)]).ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", hook, strings.NewReader(fmt.Sprintf(`{"text":"alert %03d"}`, i))))
			all[i] = w.Code
		})
		time.Sleep(time.Millisecond)
	}
	return func() []int {
		running.Wait()
		b.settle()
		return all
	}
}

func (b *botRig) wantStatuses(all []int, want map[int]int) {
	b.t.Helper()
	got := map[int]int{}
	for _, status := range all {
		got[status]++
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		b.t.Errorf("statuses %v, want %v", got, want)
	}
}

// wantLossReported checks every node's alarm and health check.
func (b *botRig) wantLossReported(want bool) {
	b.t.Helper()
	for _, n := range b.nodes {
		f := featureOf[*bots.Feature](n)
		alarmed := slices.ContainsFunc(f.Alarms(), func(a health.Alarm) bool {
			return a.Name == "webhook-rate-limited" && strings.Contains(a.Reason, "refused 20 messages")
		})
		results, err := f.Checks()[0].Run(b.t.Context())
		if err != nil || alarmed != want || (results[0].Status == health.Warning) != want {
			b.t.Errorf("node %d: alarms %v, health %v, %v", n.id, f.Alarms(), results, err)
		}
	}
}

func TestWebhookStorm(t *testing.T) {
	slow.Test(t)
	alerts := regexp.MustCompile(`alert \d+`)
	withBot(t, "order and refusals", func(b *botRig) {
		defer b.runNodeJobs()()
		hook := b.botHook(b.room.String())
		b.wantLossReported(false)
		b.wantStatuses(b.storm(b.t.Context(), hook, 160)(), map[int]int{200: 140, 429: 20})
		b.hook(200, hook, "") // an accepted message hides nothing
		time.Sleep(70 * time.Second)
		b.settle()
		got := b.received("bob")
		if posted := alerts.FindAllString(got, -1); len(posted) != 140 || !slices.IsSorted(posted) {
			b.t.Errorf("posted %q", posted)
		}
		announced := 0
		for _, m := range regexp.MustCompile(`refused (\d+) of this webhook`).FindAllStringSubmatch(got, -1) {
			var n int
			fmt.Sscan(m[1], &n)
			announced += n
		}
		if announced != 20 {
			b.t.Errorf("the room was told of %d refusals, want 20", announced)
		}
		b.wantLossReported(true)
		time.Sleep(time.Hour)
		b.wantLossReported(false)
		b.lacks(b.received("bob"), "refused")
	})
	withBot(t, "the sender disconnects", func(b *botRig) {
		ctx, disconnect := context.WithCancel(b.t.Context())
		hook := b.botHook(b.room.String())
		done := b.storm(ctx, hook, 110)
		disconnect()
		if done(); len(alerts.FindAllString(b.received("bob"), -1)) != 110 {
			b.t.Error("alerts are missing")
		}
		for want, what := range []string{"the retry", "a later message with the same text"} {
			w := httptest.NewRecorder()
			botHandler(b.nodes[1]).ServeHTTP(w, httptest.NewRequest("POST", hook, strings.NewReader(`{"text":"alert 108"}`)))
			if b.settle(); w.Code != 200 || strings.Count(b.received("bob"), "alert 108") != want {
				b.t.Errorf("%s: status %d, or not posted %d times", what, w.Code, want)
			}
		}
	})
	withBot(t, "revoked while waiting", func(b *botRig) {
		hook := b.botHook(b.room.String())
		done := b.storm(b.t.Context(), hook, 110)
		b.do("webhook.revoke", []string{"id=" + hook})
		b.wantStatuses(done(), map[int]int{200: 100, 404: 10})
	})
}

func TestWebhookMentions(t *testing.T) {
	withBot(t, "administrator's webhook", func(b *botRig) {
		create := func(name string) *bots.Webhook {
			return b.operate("webhook.create", "name="+name, "bot="+ciBot, "to="+b.room.String()).(*bots.Webhook)
		}
		allowed := create("Builds")
		hook := hookPath.FindString(allowed.URL)
		b.hook(200, hook, `{"text":"<!channel> down"}`)
		b.has(b.received("bob"), "#channel")
		b.hook(200, hook, `{"text":"&lt;!channel&gt;","attachments":[{"blocks":[{"type":"plain_text","text":"@all"}]}]}`)
		b.lacks(b.received("bob"), "#channel")

		b.operate("room.configure", "room="+b.room.String(), "mention_all=none")
		b.hook(200, hook, `{"text":"<!channel> down"}`)
		b.lacks(b.received("bob"), "#channel")
		if warning := create("Tests").Warning; allowed.Warning != "" || !strings.Contains(warning, "@all") {
			b.t.Errorf("warnings %q and %q", allowed.Warning, warning)
		}
		b.has(b.ownerCommand("alice", "create", "name=Alerts room="+b.room.String()), "will not notify")
	})
}
