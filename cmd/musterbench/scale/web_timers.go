package scale

import (
	"context"
	"fmt"
	"time"

	"muster/internal/process/pause"
)

const (
	watchEvery  = 5 * time.Second
	watchSlices = 100 // of a pool's sessions, which take turns so that they do not all act at once
	readEvery   = time.Minute
)

const publishMarker = `<iq type='set'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='` + nsDisplayed + `'>` +
	`<item id='%s'><displayed xmlns='` + nsDisplayed + `'><stanza-id xmlns='urn:xmpp:sid:0' by='%s' id='read-%d'/></displayed></item></publish>` +
	`<publish-options><x xmlns='jabber:x:data' type='submit'>` +
	`<field var='FORM_TYPE' type='hidden'><value>http://jabber.org/protocol/pubsub#publish-options</value></field>` +
	`<field var='pubsub#persist_items'><value>true</value></field><field var='pubsub#max_items'><value>max</value></field>` +
	`<field var='pubsub#access_model'><value>whitelist</value></field>` +
	`<field var='pubsub#send_last_published_item'><value>never</value></field></x></publish-options></pubsub></iq>`

// watchTabs runs the timers of all web chats.
func (p *pool) watchTabs(ctx context.Context) {
	for turn := 0; pause.For(ctx, watchEvery/watchSlices) == nil; turn++ {
		for i := turn % watchSlices; i < len(p.sessions); i += watchSlices {
			s := p.sessions[i]
			s.Lock()
			s.tab.watch(ctx, time.Now())
			s.Unlock()
		}
	}
}

func (t *tab) watch(ctx context.Context, now time.Time) {
	if t.heard.IsZero() || t.LoggedOut() {
		return
	}
	t.expireRequests(now)
	t.continueLogin()

	if t.Online() && t.pool.config.reads(t.user) && now.After(t.nextMarker) {
		t.nextMarker = now.Add(readEvery)
		t.markRead()
	}

	t.checkConnection(ctx, now)
}

// markRead publishes a read marker. Like the page, it does not repeat one that times out on the same connection.
func (t *tab) markRead() {
	t.markerLost = false
	stanza := fmt.Sprintf(publishMarker, t.stranger(), t.JID, t.serial)
	t.ask(&webRequest{stanza: stanza, once: true, done: func(result []byte) { t.markerLost = result == nil }})
}
