package scenarios_test

import (
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/cmd/internal/modules"
	"muster/feature/messaging/bots"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
	"muster/store"
)

// roomEcho signals each groupchat message.
type roomEcho chan struct{}

func (roomEcho) End(stanza.StreamCondition, string) {}

func (e roomEcho) Deliver(p *stanza.Packet) error {
	if p.Type == stanza.TypeGroupchat {
		e <- struct{}{}
	}
	return nil
}

// BenchmarkBotMessage compares the CPU time of a room message from a webhook and from an XMPP client, from parsing to
// delivery. It excludes TLS, Raft and the disk.
func BenchmarkBotMessage(b *testing.B) {
	const room, text = "ops@conference." + domain, "The disk of db1 is 95% full"
	for _, source := range []string{"webhook", "xmpp"} {
		b.Run(source, func(b *testing.B) {
			w, echo := newCluster(b, 1, onPebble(b)), make(roomEcho, 1)
			defer w.close()
			w.real = true
			w.startRecording(false)
			w.addUser("alice", false)
			w.must(config.SetEntry("bots.message_rate", "100000", 0))
			w.do("room.create", []string{"room=" + room, "owner=alice@" + domain})
			w.do("bot.create", []string{"bot=" + ciBot})
			url, handler := w.do("webhook.create", []string{"name=CI", "bot=" + ciBot, "to=" + room}).(*bots.Webhook).URL, botHandler(w.node)
			s, err := w.router.Bind(b.Context(), router.BindRequest{User: jid.MustParse("alice@" + domain), Resource: "r", Sink: echo, Transport: "bench"})
			if err != nil {
				b.Fatal(err)
			}
			send := func(xml string) {
				p, _ := stanza.ParsePacket([]byte(xml))
				p.From = s.JID()
				if err := s.Receive(b.Context(), p); err != nil {
					b.Fatal(err)
				}
			}
			send("<presence to='" + room + "/alice'><x xmlns='" + stanza.NSMUC + "'/></presence>")
			<-echo // the subject
			start := processCPU()
			for b.Loop() {
				if source == "xmpp" {
					send("<message type='groupchat' to='" + room + "'><body>" + text + "</body></message>")
				} else {
					response := httptest.NewRecorder()
					if handler.ServeHTTP(response, httptest.NewRequest("POST", url, strings.NewReader(`{"text":"`+text+`"}`))); response.Code != 200 {
						b.Fatal(response.Body)
					}
				}
				<-echo
			}
			b.ReportMetric(float64(processCPU()-start)/float64(b.N)/1000, "cpu-µs/message")
		})
	}
}

func processCPU() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // the arguments are valid
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// onPebble replaces the default test stores, which keep their rows in a sorted slice.
func onPebble(b *testing.B) equipment {
	open := func(name log.Name, all []fsm.Module) *fsm.Machine {
		db, err := store.Open("state", store.Options{FS: vfs.NewMem()})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = db.Close() })

		m, err := fsm.New(db, name, all...)
		if err != nil {
			b.Fatal(err)
		}
		return m
	}
	return func(n *node, _ *router.Env) {
		n.machine, n.messages = open(log.Control, modules.Control()), open(log.Message, modules.Message())
	}
}
