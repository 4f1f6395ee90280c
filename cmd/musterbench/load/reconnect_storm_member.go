package load

import (
	"context"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/wire"
)

const rosterID = "roster"

// member is a client of a Herd. A new session is complete when it has the roster, and then sends presence.
type member struct {
	roamer
	run     *herd
	backoff client.Backoff
	back    time.Time // zero until it has come back
	resumed bool      // how it came back
}

// addMember logs member i in at the node that will lose it. Later it tries the other nodes in turn.
func (run *herd) addMember(ctx context.Context, i int) error {
	m := &member{run: run, user: run.users[i], Unmanaged: run.Anew}
	m.route = func(attempt int) client.Options {
		if attempt == 0 {
			return run.env.optionsAt(i, run.at)
		}
		return run.env.optionsAt(i, run.others[(i+attempt)%len(run.others)])
	}
	run.members[i] = m
	return m.open(ctx, m)
}

// NewSession implements client.Owner.
func (*member) NewSession() [][]byte {
	return [][]byte{client.IQ("get", rosterID, "", client.RosterQuery)}
}

// Connected implements client.Owner.
func (m *member) Connected(resumed bool) {
	if resumed {
		m.arrive(true)
	}
}

// Receive implements client.Owner.
func (m *member) Receive(frame []byte) {
	m.reply(frame)
	if !m.Online() && wire.Named(frame, "iq") && attr(frame, "id") == rosterID {
		m.Queue(available)
		m.arrive(false)
	}
}

func (m *member) arrive(resumed bool) {
	if m.online() && m.back.IsZero() {
		m.back, m.resumed = time.Now(), resumed
		m.run.back.Add(1)
	}
}

// Disconnected implements client.Owner. The first attempt follows at once.
func (m *member) Disconnected(wasOnline bool, err error) time.Duration {
	m.moveOn(wasOnline, err)
	if wasOnline {
		m.run.broken.CompareAndSwap(nil, new(time.Now()))
		return 0
	}

	m.run.why.CompareAndSwap(nil, &err)
	return m.backoff.Next()
}

// account adds the member's outages to r, and returns when it was back.
func (m *member) account(r *Return) time.Time {
	m.Lock()
	defer m.Unlock()
	for _, o := range m.Outages() {
		r.Retries += uint64(o.Attempts)
		if o.Refusal != "" {
			r.Gone++
		}
	}

	switch {
	case m.back.IsZero():
		r.Stuck++
	case m.resumed:
		r.Resumed++
	default:
		r.Anew++
	}
	return m.back
}
