package scale

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/webchat"
	"muster/cmd/musterbench/wire"
)

// scriptedTab is a web chat whose server is a table.
type scriptedTab struct {
	*session
	served int
}

func newScriptedTab(t *testing.T, login string) *scriptedTab {
	p := testPool(t)
	p.config.Login = login
	return &scriptedTab{session: newSession(p, 1)}
}

// serve answers requests until the client is online, and returns how many were for the conversation list. The script
// has the frames for requests that contain its key; any other request gets an empty last page.
func (s *scriptedTab) serve(t *testing.T, resumed bool, script map[string][]string) (lists int) {
	if resumed {
		s.tab.beginResumption()
	} else {
		s.NewSession()
	}

	for ; !s.advanceLogin(); s.served++ {
		if s.served == len(s.Unacknowledged()) {
			t.Fatal("the client waits although every request is answered")
		}
		request := s.Unacknowledged()[s.served]
		lists += strings.Count(string(request), "<inbox ")
		var frames []string
		for key, answer := range script {
			if strings.Contains(string(request), key) {
				frames = slices.Clone(answer)
			}
		}
		for _, frame := range append(frames, "<iq type='result' id='$id'><fin complete='true'/></iq>") {
			s.handle([]byte(strings.ReplaceAll(frame, "$id", string(wire.Attr(request, "id")))))
		}
	}
	return lists
}

func archiveResult(message string) string {
	return "<message><result queryid='$id' id='a1'><forwarded>" + message + "</forwarded></result></message>"
}

func TestResumptionReadsTheListOnlyAfterAChange(t *testing.T) {
	const check, message = "<max>50</max>", "<message type='chat' from='u2@load.test/x'><stanza-id id='a1'/></message>"
	for name, c := range map[string]struct {
		login  string
		script map[string][]string
		lists  int
	}{
		"nothing":          {"webchat", nil, 0},
		"repeated message": {"webchat", map[string][]string{check: {message, archiveResult(message)}}, 0},
		"own message":      {"webchat", map[string][]string{check: {archiveResult("<message from='u1@load.test/x'/>")}}, 0},
		"missed message":   {"webchat", map[string][]string{check: {archiveResult(message)}}, 1},
		"missed marker":    {"webchat", map[string][]string{"max_items": {"<iq type='result' id='$id'><stanza-id id='a1'/></iq>"}}, 1},
		"failed check":     {"webchat", map[string][]string{check: {"<iq type='error' id='$id'/>"}}, 1},
	} {
		s := newScriptedTab(t, c.login)
		s.serve(t, false, nil)
		if got := s.serve(t, true, c.script); got != c.lists {
			t.Errorf("%s: %d requests for the list", name, got)
		}
	}
}

func TestListOfTwoPages(t *testing.T) {
	script := map[string][]string{"</max></set></inbox>": {"<iq type='result' id='$id'><last>cursor</last></iq>"}}
	if got := newScriptedTab(t, "webchat").serve(t, false, script); got != 2 {
		t.Errorf("%d requests", got)
	}
}

func TestLoginRetrievesOnlyUnreadMessages(t *testing.T) {
	for unread := range 2 {
		s := newScriptedTab(t, "webchat")
		message := s.Ledger.Send("u2@load.test", s.JID, time.Now())
		s.Ledger.Acknowledge(message, time.Now())

		s.serve(t, false, map[string][]string{
			"<inbox ":           {fmt.Sprintf("<message><entry jid='u2@load.test' unread='%d'><details queryid='$id'/></entry></message>", unread)},
			"<before></before>": {"<iq type='result' id='$id'><first>a2</first></iq>"},
			"<before>a2<":       {archiveResult(string(message))},
		})

		if got := summarize(s.Ledger, 0, 1); got.Retrieved != unread || got.Missing != 1-unread || got.Garbled != 0 {
			t.Errorf("%d unread: %+v", unread, got)
		}
	}
}

func TestUnansweredRequestsBackOff(t *testing.T) {
	for name, c := range map[string]struct {
		ask  func(*tab)
		want []int // the seconds at which it is sent
	}{
		"read marker": {(*tab).markRead, []int{0}},
		"roster": {func(page *tab) {
			page.ask(&webRequest{stanza: "<iq type='get'><query xmlns='jabber:iq:roster'/></iq>"})
		}, []int{0, 33, 69, 111, 165, 243, 369, 591, 921}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newScriptedTab(t, "webchat")
			c.ask(s.tab)

			var sent []int
			for second := range 1000 {
				s.tab.expireRequests(time.Now())
				if len(s.Unacknowledged()) > len(sent) {
					sent = append(sent, second)
				}
				time.Sleep(time.Second)
			}
			if !slices.Equal(sent, c.want) {
				t.Errorf("%s: sent at %v", name, sent)
			}
		})
	}
}

func TestOnlyTheListIsAwaitedAfterAFailure(t *testing.T) {
	for namespace, want := range map[string]bool{"jabber:iq:roster": true, nsInbox: false} {
		s := newScriptedTab(t, "webchat")
		s.tab.ask(&webRequest{stanza: "<iq type='get'><query xmlns='" + namespace + "'/></iq>"})
		if s.advanceLogin() {
			t.Errorf("%s: the first attempt is not awaited", namespace)
		}

		s.tab.expireRequests(time.Now().Add(answerTimeout))
		if got := s.advanceLogin(); got != want || len(s.tab.requests) != 1 {
			t.Errorf("%s: online is %v, with %d requests to repeat", namespace, got, len(s.tab.requests))
		}
	}
}

func TestUnansweredJoinIsRepeatedAfterAnInterruption(t *testing.T) {
	s := newScriptedTab(t, "webchat")
	s.join("a@rooms.load.test")
	s.join("b@rooms.load.test")
	s.handle([]byte("<presence from='a@rooms.load.test/u1'><status code='110'/></presence>"))

	s.tab.continueSession()
	sent := s.Unacknowledged()
	if len(sent) != 3 {
		t.Fatalf("sent %q", sent)
	}
	before, after, hasID := strings.Cut(string(sent[2]), " id='join-1'")
	if !hasID || before+after != string(sent[1]) {
		t.Errorf("sent %q", sent)
	}
}

// The cases of the current page are those of edges/http/chat/jstest/reconnection.test.mjs.
func TestDialer(t *testing.T) {
	const dead, silent = -1, 1000
	for _, c := range []struct {
		login string
		opens []time.Duration // by node, in seconds
		want  string
	}{
		{"webchat", []time.Duration{dead, 0, 0}, "node 1 after 0s, 0 failed"},
		{"webchat", []time.Duration{silent, 0, 0}, "node 1 after 4s, 0 failed"},
		{"webchat", []time.Duration{dead, 14, 14}, "node 1 after 14s, 0 failed"},
		{"webchat", []time.Duration{dead, silent, 6}, "node 2 after 10s, 0 failed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, start := testPool(t), time.Now()
			p.down = 0
			d := dialer{Connection: webchat.Pages[c.login].Connection, order: []int{0, 1, 2}, failed: p.dialFailed}
			d.open = func(ctx context.Context, node int) (*client.Conn, error) {
				if c.opens[node] == dead {
					return nil, io.EOF
				}
				select {
				case <-ctx.Done():
				case <-time.After(c.opens[node] * time.Second):
				}
				return nil, ctx.Err()
			}

			node := d.dial(t.Context()).node
			if got := fmt.Sprintf("node %d after %v, %d failed", node, time.Since(start), p.status.Failed); got != c.want {
				t.Errorf("%s with %d: %s", c.login, c.opens, got)
			}
		})
	}
}

func TestBusyNodesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts, waiting atomic.Int32
		d := dialer{Connection: webchat.Pages["webchat"].Connection, order: []int{0, 1}, failed: func(int, error) {}}
		d.open = func(_ context.Context, node int) (*client.Conn, error) {
			attempt, others := int(attempts.Add(1))-1, waiting.Add(1)-1
			defer waiting.Add(-1)
			if node != attempt%2 || attempt > 2 && others > 0 {
				t.Errorf("attempt %d is at node %d, beside %d others", attempt, node, others)
			}
			if attempt == 8 {
				return nil, nil
			}

			time.Sleep(15 * time.Second)
			return nil, io.EOF
		}
		d.dial(t.Context())
	})
}

func TestSlowNodeKeepsItsPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScriptedTab(t, "webchat")
		var attempts atomic.Int32
		s.dialer = &dialer{Connection: s.tab.page.Connection, order: []int{0}, failed: func(int, error) {}}
		s.dialer.open = func(ctx context.Context, _ int) (*client.Conn, error) {
			attempts.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		}

		for range 3 {
			s.tab.expectAck(time.Now())
			time.Sleep(15 * time.Second)
			s.tab.checkConnection(t.Context(), time.Now())
			time.Sleep(5 * time.Second)
			s.tab.hear([]byte("<a h='0'/>"))
		}

		if attempts.Load() != 1 || s.replacement != nil {
			t.Errorf("%d attempts, want one that the first answer cancels", attempts.Load())
		}
	})
}
