package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
)

// askedOften are requests that features answer from the logs' states, and some that write to them.
var askedOften = []string{
	`<message to='NAME@example.test' type='chat'><body>busy</body></message>`,
	`<iq type='get' id='ID'><query xmlns='jabber:iq:roster'/></iq>`,
	`<iq type='set' id='ID'><query xmlns='jabber:iq:roster'><item jid='friend@example.test'/></query></iq>`,
	`<iq type='set' id='ID'><query xmlns='urn:xmpp:mam:2'/></iq>`,
	`<iq type='get' id='ID'><metadata xmlns='urn:xmpp:mam:2'/></iq>`,
	`<iq type='get' id='ID' to='example.test'><query xmlns='http://jabber.org/protocol/disco#items'/></iq>`,
	`<iq type='get' id='ID'><vCard xmlns='vcard-temp'/></iq>`,
	`<iq type='set' id='ID'><pubsub xmlns='http://jabber.org/protocol/pubsub'><publish node='busy'><item id='1'><busy xmlns='urn:example:busy'/></item></publish></pubsub></iq>`,
	`<iq type='get' id='ID'><pubsub xmlns='http://jabber.org/protocol/pubsub'><items node='busy'/></pubsub></iq>`,
	`<presence to='room@conference.example.test/NAME'><x xmlns='http://jabber.org/protocol/muc'/></presence>`,
	`<message to='room@conference.example.test' type='groupchat'><body>busy</body></message>`,
	`<presence><status>busy</status></presence>`,
	`<iq type='get' id='ID' to='search.example.test'><query xmlns='jabber:iq:search'/></iq>`,
}

// TestEndsWhileBusy: a node that stops or dies while all of it is at work leaves nothing behind that
// reads what is closed, which would end the process, and its data is whole at the next start.
func TestEndsWhileBusy(t *testing.T) {
	slow.Test(t)
	nodetest.Real(t, "its clients never pause, so virtual time would not advance")
	t.Parallel()
	r := newRig(t, 1)
	r.users("alice", "bob")
	for life := range 3 {
		if life > 0 {
			r.start(0)
			r.ready(0)
		}
		n, done := r.nodes[0], make(chan struct{})
		var work sync.WaitGroup
		for _, name := range []string{"alice", "bob"} {
			client, err := r.tryLogin(0, name, true)
			if err != nil {
				t.Fatalf("life %d: %v", life, err)
			}
			work.Go(func() { client.keepAsking(name, done) })
		}
		var answered sync.WaitGroup
		for _, path := range []string{"/status", "/users", "/alarms", "/replication/digests", "/certificates", "/settings", "/sessions", "/services", "/ha"} {
			answered.Add(1)
			work.Go(func() { r.keepCalling(http.MethodGet, path, &answered, done) })
		}
		for _, f := range features() {
			d, ok := f.(operation.Declarer)
			if !ok {
				continue
			}
			for _, o := range d.Operations() {
				if !o.Changes {
					answered.Add(1)
					work.Go(func() { r.keepCalling(http.MethodPost, "/operations/"+o.Name, &answered, done) })
				}
			}
		}
		answered.Wait()
		switch life {
		case 0:
			n.Kill()
		case 1: // with no time for anybody
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			_ = n.Stop(ctx)
		default:
			if err := n.Stop(t.Context()); err != nil {
				t.Errorf("life %d: %v", life, err)
			}
		}
		close(done)
		work.Wait()
		r.nodes[0] = nil
	}
	r.start(0)
	r.ready(0)
	if err := r.nodes[0].State().VerifyDigests(); err != nil {
		t.Error(err)
	}
	if err := r.nodes[0].MessageState().VerifyDigests(); err != nil {
		t.Error(err)
	}
}

// keepAsking sends all of askedOften over and over, and takes what comes.
func (p *person) keepAsking(name string, done chan struct{}) {
	go func() {
		for {
			select {
			case <-p.messages:
			case <-p.presence:
			case <-done:
				return
			}
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-done:
			return
		default:
		}
		text := strings.NewReplacer("ID", fmt.Sprint(i), "NAME", name).Replace(askedOften[i%len(askedOften)])
		if err := p.client.SendXML(context.Background(), text); err != nil {
			return
		}
	}
}

// keepCalling asks the node's administrative socket over and over. answered hears of the first answer, be it a refusal.
func (r *rig) keepCalling(method, path string, answered *sync.WaitGroup, done chan struct{}) {
	client, first := adminapi.NewClient(r.confs[0].Data), true
	for {
		var pause time.Duration
		if client.Call(context.Background(), method, path, struct{}{}, nil) != nil {
			pause = 10 * time.Millisecond // nobody may be there any more
		}
		if first {
			answered.Done()
			first = false
		}
		select {
		case <-done:
			return
		case <-time.After(pause):
		}
	}
}
