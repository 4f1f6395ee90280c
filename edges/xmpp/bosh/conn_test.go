package bosh

import (
	"strings"
	"testing"
	"time"
)

// TestTooOften: a client that asks again and again, and has nothing to say, breaks the rules that it was told; one that keeps to them does not.
func TestTooOften(t *testing.T) {
	for name, tt := range map[string]struct {
		hold  int
		after []time.Duration // since the session began, for each request that carries nothing
		want  bool            // the last one is refused
	}{
		"polls as often as it may": {0, []time.Duration{Polling, 2 * Polling, 3 * Polling}, false},
		"polls too often":          {0, []time.Duration{Polling, Polling + jitter/2}, true},
		"asks when it is answered": {1, []time.Duration{Polling}, false},
		"asks while one is held":   {1, []time.Duration{Polling, Polling + jitter/2}, true},
		"asks again after a while": {1, []time.Duration{Polling, 3 * Polling}, false},
	} {
		c := New(Head{RID: 10, Hold: tt.hold, Wait: MaxWait, Version: "1.6"}, "example.com", func() {}, func() {})
		began, last := time.Now(), Answer{}
		ask := func(q *Request) {
			q.answer = make(chan Answer, 1)
			answer := q.answer
			if a, ok := c.take(q); ok {
				last = a
				return
			}
			if q.SID == "" {
				if _, err := c.Write([]byte("<features/>")); err != nil {
					t.Fatal(err)
				}
			}
			for c.Next() != nil { // it is read
			}
			select {
			case last = <-answer:
			default:
				last = Answer{}
			}
		}
		ask(&Request{RID: 10, came: began})
		for i, after := range tt.after {
			ask(&Request{RID: 11 + uint64(i), SID: c.SID, Empty: true, came: began.Add(after)})
		}
		if got := strings.Contains(string(last.Body), Policy); got != tt.want {
			t.Errorf("%s: answered %s", name, last.Body)
		}
		c.Close()
	}
}

// TestOvertaken: a client asks, and has something to say right after. If that arrives first, over the other connection, both count.
func TestOvertaken(t *testing.T) {
	c := New(Head{RID: 10, Hold: 1, Wait: MaxWait, Version: "1.6"}, "example.com", func() {}, func() {})
	defer c.Close()
	began := time.Now()
	for _, q := range []*Request{
		{RID: 10, came: began},
		{RID: 12, SID: c.SID, came: began.Add(Polling)},
		{RID: 11, SID: c.SID, Empty: true, came: began.Add(Polling + jitter/10)},
	} {
		q.answer = make(chan Answer, 1)
		if a, answered := c.take(q); answered {
			t.Fatalf("request %d: %s", q.RID, a.Body)
		}
		if q.RID == 10 {
			if _, err := c.Write([]byte("<features/>")); err != nil {
				t.Fatal(err)
			}
		}
		for c.Next() != nil { // it is read
		}
	}
	if c.next != 13 {
		t.Errorf("request %d is awaited", c.next)
	}
}

// A stream error goes out with the terminating response, also if the reader asks for input before the stream is closed.
func TestStreamErrorTerminates(t *testing.T) {
	arrived := make(chan struct{}, 1)
	head := Head{RID: 1, Hold: 1, Wait: MaxWait, Version: "1.11"}
	c := New(head, "example.com", func() { arrived <- struct{}{} }, func() {})
	defer c.Close()
	answer := make(chan Answer)
	go func() {
		a, _ := c.Serve(t.Context(), head, nil)
		answer <- a
	}()
	<-arrived
	c.Next()
	if _, err := c.Write([]byte("<stream:error/>")); err != nil {
		t.Fatal(err)
	}
	c.Next()
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got := string((<-answer).Body); !strings.Contains(got, "type='terminate' condition='"+StreamError+"'") {
		t.Errorf("got %s", got)
	}
}
