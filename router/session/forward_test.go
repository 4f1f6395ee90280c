package session

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/router/frame"
	"muster/router/stanza"
)

// slowRecorder commits only when the test says so.
type slowRecorder struct {
	Recorder
	waiting []func()
}

func (*slowRecorder) Record(Recorded)                   {}
func (*slowRecorder) Claims(uint64) uint64              { return 0 }
func (r *slowRecorder) Confirm(_ Progress, done func()) { r.waiting = append(r.waiting, done) }

func (r *slowRecorder) commit() {
	waiting := r.waiting
	r.waiting = nil
	for _, done := range waiting {
		done()
	}
}

// wantInput checks the sequence numbers that were sent to the home node since the last call.
func (g *rig) wantInput(want ...uint64) {
	g.t.Helper()
	synctest.Wait()
	var got []uint64
	for _, payload := range g.frames(frame.KindInput) {
		in, err := frame.ParseInput(frame.KindInput, payload)
		if err != nil {
			g.t.Fatal(err)
		}
		got = append(got, in.Seq)
	}
	if !slices.Equal(got, want) {
		g.t.Fatalf("the home node received input %v, want %v", got, want)
	}
}

func TestMessageWaitsForTheRecord(t *testing.T) {
	for name, release := range map[string]func(*rig, *Session, *slowRecorder){
		"commit":  func(_ *rig, _ *Session, log *slowRecorder) { log.commit() },
		"timeout": func(*rig, *Session, *slowRecorder) { time.Sleep(recordTimeout) },
		"end":     func(_ *rig, s *Session, _ *slowRecorder) { s.End(true, nil) },
		"new home": func(g *rig, s *Session, log *slowRecorder) {
			g.accept(g.move(s, 3))
			g.wantInput()
			log.commit()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, log := newRig(t), &slowRecorder{}
				g.table.Recorder = log
				s, _, req := g.login()
				s.Record(Record{Key: []byte("k")})
				s.Confirm(0, true) // requested before the presence, so it does not cover that
				available, chat := presence("bob/b", ""), message(stanza.TypeChat, "ann", "m")
				for _, p := range []*stanza.Packet{available, chat, chat} {
					if err := s.Receive(t.Context(), p); err != nil {
						t.Fatal(err)
					}
				}
				early := &slowRecorder{waiting: log.waiting}
				log.waiting = nil
				g.wantInput(1)
				g.update(req, frame.Item{Op: frame.OpPublish, N: 1, Packet: available}, frame.Item{Op: frame.OpCredit, N: 1})
				early.commit()
				g.wantInput()
				release(g, s, log)
				g.wantInput(2, 3)
				if s.Receive(t.Context(), chat) == nil {
					g.wantInput(4) // without a further change, nothing waits
				}
			})
		})
	}
}

func TestSuspendedSessionForwardsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, log := newRig(t), &slowRecorder{}
		g.table.Recorder = log
		s, _, _ := g.login()
		s.Record(Record{Key: []byte("k")})
		if err := s.Receive(t.Context(), message(stanza.TypeChat, "ann", "m")); err != nil {
			t.Fatal(err)
		}
		s.advanceCustody(suspended)
		log.commit()
		g.wantInput()
		s.End(false, nil) // it cannot be resumed after all
		g.wantInput(1)
	})
}
