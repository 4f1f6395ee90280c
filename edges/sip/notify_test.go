package sip

import (
	"testing"
	"time"

	"muster/internal/jid"
)

// A watcher whose turn has not come when presence changes again is shown the later one.
func TestLaterChange(t *testing.T) {
	s := &service{watches: watches{all: map[watchKey]*watch{}, telling: true}} // nobody works on the queue yet
	k := watchKey{jid.MustParse("alice@example.com"), subscriptionPrefix + "one.presence"}
	s.serve(k)
	first, second := s.render(k.user), s.render(k.user)
	s.wake(k, false, first)
	s.wake(k, false, second)
	if w := s.watches.all[k]; len(s.watches.queue) != 1 || w.next != second {
		t.Errorf("%d turns, and the watcher is shown rendering %d, want 1 and %d", len(s.watches.queue), w.next.at, second.at)
	}
}

// Storing a subscription counts as a change of presence, which must not be notified before the response, nor twice.
func TestFirstNotifyFollowsTheResponse(t *testing.T) {
	s := &service{watches: watches{all: map[watchKey]*watch{}, telling: true}} // nobody works on the queue yet
	k := watchKey{jid.MustParse("alice@example.com"), subscriptionPrefix + "one.dialog"}
	accepted := s.begin(k)

	s.wake(k, false, s.render(k.user))
	if turns := len(s.watches.queue); turns != 0 {
		t.Fatalf("%d notifications are due before the response", turns)
	}

	accepted()
	if turns := len(s.watches.queue); turns != 1 || !s.watches.all[k].always {
		t.Errorf("%d notifications are due after the response, want one with the full state", turns)
	}
}

func TestAfterFailure(t *testing.T) {
	for name, c := range map[string]struct {
		answer answer
		failed uint8
		retry  time.Duration
		end    bool
	}{
		"503":             {answer{status: 503}, 1, 2 * retryNotify, false},
		"503 again":       {answer{status: 503}, maxFailures, 0, false},
		"Retry-After":     {answer{503, time.Minute}, maxFailures, time.Minute, false},
		"rejected":        {answer{status: 415}, 0, 0, false},
		"too large":       {answer{status: 513}, 0, 0, false},
		"timeout":         {answer{status: 408}, 0, 0, true},
		"not implemented": {answer{status: 501}, 0, 0, true},
		"unsent":          {answer{}, 0, retryNotify, false},
		"unreachable":     {answer{}, maxFailures, 0, true},
	} {
		if retry, end := afterFailure(c.answer, c.failed); retry != c.retry || end != c.end {
			t.Errorf("%s: retry %s, end %t", name, retry, end)
		}
	}
}

// Versions of documents begin at 0 and rise by one. Those of the node that goes on with a subscription are higher.
func TestVersions(t *testing.T) {
	s := &service{}
	d := &subscription{Began: time.Now()}
	first, last := &watch{begun: true}, uint32(0)
	for want := range uint32(5) {
		if _, last = s.number(first, d); last != want {
			t.Fatalf("version %d, want %d", last, want)
		}
	}
	d.Turn++
	next := &watch{}
	_, version := s.number(next, d)
	if _, after := s.number(next, d); version <= last || after != version+1 {
		t.Errorf("versions %d and %d after %d", version, after, last)
	}
}
