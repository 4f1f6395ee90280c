package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// sinkFunc is a client that hands on what it receives.
type sinkFunc func(*stanza.Packet)

func (f sinkFunc) Deliver(p *stanza.Packet) error   { f(p); return nil }
func (sinkFunc) End(stanza.StreamCondition, string) {}

// BenchmarkAnnouncement posts to a room whose members are all online and acknowledge at once, while two other users chat.
// It measures three nodes with their logs and stores in one process, without the clients' connections.
func BenchmarkAnnouncement(b *testing.B) {
	for _, members := range []int{1000, 10000} {
		b.Run(fmt.Sprint("members=", members), func(b *testing.B) { benchAnnouncement(b, members) })
	}
}

// threeNodes starts a cluster with all features on real disks.
func threeNodes(b *testing.B) []peerNode {
	first, ca := nodetest.NewCluster(b)
	all := []peerNode{startPeerNode(b, first, nil, nodetest.Address(b))}
	for _, name := range []string{"n2", "n3"} {
		entry, token := all[0].keeper.NewToken(time.Hour)
		all[0].check(all[0].router.Propose(b.Context(), entry))

		open := nodetest.With(Open, func(o *Options) { o.Features = modules.Features("test") })
		h := nodetest.NewHost(b, nodetest.Config(b, name, nodetest.Domain, ca), open)
		all[0].check(h.Join(cluster.Nodes(all[0].machine)[0].ClusterAddr, token))
		n := h.Restart().(*Node)
		nodetest.AwaitReady(b, n)
		all = append(all, peerNode{n, b})
	}

	all[0].await("three voters", func() bool { return len(all[0].Messages().Status().Voters) == len(all) })
	return all
}

// awaitIdle waits until the process uses less than a fifth of a core.
func awaitIdle() {
	for range 120 {
		before := cpuTime()
		time.Sleep(time.Second)
		if cpuTime()-before < time.Second/5 {
			return
		}
	}
}

func benchAnnouncement(b *testing.B, members int) {
	nodetest.Real(b, "it measures disks and real time")
	const nsAck, newsRoom = "urn:muster:acknowledge:0", "news@conference." + nodetest.Domain
	at := func(name string) string { return name + "@" + nodetest.Domain }

	nodes := threeNodes(b)
	w := nodes[0]
	w.check(w.router.Propose(b.Context(),
		config.SetEntry("rooms.presence_threshold", "100", 0), // shortens the joins
		config.SetEntry("compliance.enabled", "true", 0)))

	send := func(s *router.Session, format string, args ...any) {
		p, err := stanza.ParsePacket(fmt.Appendf(nil, format, args...))
		if err == nil {
			p.From = s.JID()
			err = s.Receive(context.Background(), p)
		}
		if err != nil {
			b.Error(err)
		}
	}
	bind := func(i int, sink sinkFunc) *router.Session {
		s, err := nodes[i%len(nodes)].router.Bind(context.Background(), router.BindRequest{User: jid.MustParse(at(fmt.Sprint("u", i))), Resource: "r", Sink: sink})
		if err != nil {
			b.Fatal(err)
		}
		return s
	}
	await := func(n *atomic.Int64, want int) {
		for end := time.Now().Add(time.Minute); n.Load() < int64(want); time.Sleep(time.Millisecond) {
			if time.Now().After(end) || b.Failed() {
				b.Fatalf("got %d of %d", n.Load(), want)
			}
		}
		n.Store(0)
	}

	var locals, names []string
	for i := range members + 2 {
		locals = append(locals, fmt.Sprint("u", i))
		names = append(names, at(locals[i]))
	}
	for chunk := range slices.Chunk(locals, 500) {
		w.create(chunk...)
	}
	for _, err := range []error{
		w.call("room.create", map[string]any{"room": newsRoom, "owner": names[0], "announcements": true}, nil),
		w.call("usergroup.add", map[string]any{"group": "staff", "users": names[:members]}, nil),
		w.call("room.add-group", map[string]any{"room": newsRoom, "group": "staff"}, nil),
	} {
		if err != nil {
			b.Fatal(err)
		}
	}

	const wave = 100 // simultaneous joins
	var joined, reached, acknowledged, repeated, chatted atomic.Int64
	var refused sync.Once
	sessions := make([]*router.Session, members)
	for i := range members {
		var id string
		acknowledge := func() {
			send(sessions[i], "<iq type='set' id='ack'><acknowledge xmlns='%s' room='%s' id='%s'/></iq>", nsAck, newsRoom, id)
		}
		sessions[i] = bind(i, func(p *stanza.Packet) {
			request, asks := p.Child(nsAck, "request")
			switch {
			case p.Type == stanza.TypeError && p.ID == "ack":
				repeated.Add(1)
				time.AfterFunc(time.Second, acknowledge)
			case p.Type == stanza.TypeError:
				refused.Do(func() { b.Errorf("u%d got %s", i, p.AppendTo(nil)) })
			case p.ID == "join" && p.From.Resource == fmt.Sprint("u", i):
				joined.Add(1)
			case p.ID == "ack" && p.Type == stanza.TypeResult:
				acknowledged.Add(1)
			case asks && i > 0:
				reached.Add(1)
				id = p.Element(request).Attr("id")
				go acknowledge()
			}
		})
		send(sessions[i], "<presence id='join' to='%s/u%d'><x xmlns='%s'/></presence>", newsRoom, i, stanza.NSMUC)
		if i%wave == wave-1 {
			await(&joined, wave)
		}
	}

	writer := bind(members, func(p *stanza.Packet) {
		if p.Type == stanza.TypeError {
			b.Errorf("a chat message bounced: %s", p.AppendTo(nil))
		}
	})
	listener := bind(members+1, func(p *stanza.Packet) {
		if p.Type == stanza.TypeChat {
			chatted.Add(1)
		}
	})
	awaitIdle() // the members get their bookmarks

	var reach, all, delay, delayCPU time.Duration
	before := cpuTime()
	for n := 0; b.Loop(); n++ {
		var done atomic.Bool
		var chat sync.WaitGroup
		chat.Go(func() {
			for i := 0; !done.Load(); i++ {
				start, spent := time.Now(), cpuTime()
				send(writer, "<message type='chat' id='c%d-%d' to='%s'><body>hi</body></message>", n, i, listener.JID())
				await(&chatted, 1)
				delay = max(delay, time.Since(start))
				delayCPU = max(delayCPU, cpuTime()-spent)
				time.Sleep(20 * time.Millisecond)
			}
		})

		start := time.Now()
		send(sessions[0], "<message type='groupchat' id='p%d' to='%s'><body>hello</body><request xmlns='%s'/></message>", n, newsRoom, nsAck)
		await(&reached, members-1)
		reach = max(reach, time.Since(start))
		await(&acknowledged, members-1)
		all = max(all, time.Since(start))
		done.Store(true)
		chat.Wait()
	}

	b.ReportMetric(float64(reach.Milliseconds()), "max-ms-to-all")
	b.ReportMetric(float64(all.Milliseconds()), "max-ms-to-last-ack")
	b.ReportMetric(float64(repeated.Load()), "repeated-acks")
	b.ReportMetric(float64(delay.Milliseconds()), "max-ms-other-chat")
	b.ReportMetric(float64(delayCPU.Milliseconds()), "max-cpu-ms-during-other-chat") // depends less on the machine's load
	b.ReportMetric(float64((cpuTime()-before).Microseconds())/float64(b.N*members), "cpu-µs/member")
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it cannot fail for this process
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
