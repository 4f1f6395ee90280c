package push

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// Held notifications exist only in the home node's memory. A node that may have become a user's home node therefore
// submits the messages of the last alert.Window again. The gate ignores those that this node has had.

const askReplay rpc.Node[rpc.None, rpc.None] = "push.replay"

const (
	replayDelay = time.Second // combines the steps of a fallback
	replayPause = 4           // times the duration of a replay, before the next
	maxRetained = 8 << 20     // bytes of peers' reports that are retained for a replay
)

// retained has the recent reports of peer clusters, which are not in the message log.
type retained struct {
	mu    sync.Mutex
	all   []report // oldest first
	bytes int
}

func (r *retained) add(latest report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all, r.bytes = append(r.all, latest), r.bytes+latest.size()
	for len(r.all) > 0 && (r.bytes > maxRetained || time.Since(r.all[0].time) > alert.Window) {
		r.bytes -= r.all[0].size()
		r.all[0], r.all = report{}, r.all[1:]
	}
}

func (r *retained) list() []report {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}

func (f *Feature) setupReplay(reg *router.Registry) {
	ctx, cancel := context.WithCancel(context.Background())
	var (
		mu               sync.Mutex
		running          sync.WaitGroup
		started, pending bool
	)
	next := func() bool {
		mu.Lock()
		defer mu.Unlock()
		started, pending = pending, false
		return started
	}
	run := func() {
		for pause := replayDelay; next(); {
			select {
			case <-time.After(pause):
			case <-ctx.Done():
				return
			}
			start := time.Now()
			f.r.Guard("push replay", func() { f.replay(ctx) })
			pause = replayDelay + replayPause*time.Since(start)
		}
	}
	request := func() {
		mu.Lock()
		defer mu.Unlock()
		if pending = true; !started && ctx.Err() == nil {
			started = true
			running.Go(run)
		}
	}
	reg.OnReload(request)
	reg.OnRehome(request)
	reg.OnCallNode(askReplay, func(rpc.None) rpc.None {
		request()
		return rpc.None{}
	})
	reg.OnBind(f.replayJoined)
	reg.OnStop(func(context.Context) {
		mu.Lock()
		cancel()
		mu.Unlock()
		running.Wait()
	})
}

// handOver has a user's new home node replay. That node gets no event of its own if only the user's assignment has changed.
func (f *Feature) handOver(user jid.JID) {
	if home, ok := f.r.HomeOf(user); ok {
		ctx, cancel := context.WithTimeout(context.Background(), askTime)
		defer cancel()
		_, _ = f.r.CallNode(ctx, home.Node, askReplay, rpc.None{}) // if that node is down, its successor replays
	}
}

func (f *Feature) replay(ctx context.Context) {
	if isolated, _ := f.r.Isolated(); isolated || !state.Any(f.r.State()) { // an isolated node takes itself for every user's home
		return
	}
	f.findPauses(ctx)

	since := time.Now().Add(-alert.Window)
	message.EachSince(f.r.Messages(), since, func(m *message.Message) bool {
		f.notify(m, true)
		return ctx.Err() == nil
	})
	for _, r := range f.reports.list() {
		if r.replayed = true; r.time.After(since) {
			f.notifyOf(r)
		}
	}
}

// replayJoined replays the rooms that a session has joined, when it attaches to a new home node. Its user need not be a member.
func (f *Feature) replayJoined(c *router.Ctx) {
	at := c.Session
	if !at.Reattached() || c.ReadOnly() || !slices.ContainsFunc(f.servicesOf(c), func(s state.Service) bool { return alert.Owns(s, at.JID.Resource) }) {
		return
	}
	after := message.FirstSince(c.Messages(), time.Now().Add(-alert.Window)) - 1
	at.Attrs(router.ServiceAttr, func(key, _ string) {
		room := strings.TrimPrefix(key, router.ServiceAttr)
		message.Walk(c.Messages(), message.Range{Owner: room, AfterNumber: after}, func(m *message.Message) bool {
			p, err := stanza.ParsePacket(m.XML)
			if err != nil || m.Number == 0 || p.MessageType() != stanza.TypeGroupchat || !readable(p) {
				return true
			}
			posted := f.describe(m, p)
			if posted.replayed = true; f.mayNotify(posted, c.User()) && f.r.Accepts(c.User(), p).Passes() {
				f.notifyOccupant(c, at, posted)
			}
			return true
		})
	})
}
