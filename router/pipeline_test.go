package router

import (
	"slices"
	"testing"

	"muster/log"
	"muster/router/stanza"
)

// The stages run in their order, whatever the order of registration, and none after the one that rejects.
func TestPipelineOrder(t *testing.T) {
	order := []string{"SenderBlocks", "Content", "SenderPolicy", "Observe", "Rewrite", "Take", "RecordTransient",
		"RecipientBlocks", "RecipientPolicy", "Intercept", "Delivered"}
	seen := make(chan string, 2*len(order))
	refuse := func(stage string, p *stanza.Packet) *stanza.Error {
		if p.Kind != stanza.KindMessage || p.IsError() {
			return nil
		}
		seen <- stage
		if p.ID == stage {
			return stanza.NewError(stanza.NotAcceptable, "")
		}
		return nil
	}
	decide := func(stage string, p *stanza.Packet) Verdict {
		if err := refuse(stage, p); err != nil {
			return Bounce(err)
		}
		return Pass
	}

	simulateWith(t, 1, func(reg *Registry) {
		s := &reg.Pipeline
		s.Delivered.Add(func(_ *Ctx, p *stanza.Packet, _ []*Attached) { refuse("Delivered", p) })
		s.Intercept.Add(func(_ *Ctx, p *stanza.Packet) Verdict { return decide("Intercept", p) })
		s.RecipientPolicy.Add(func(_ Recipient, p *stanza.Packet) Verdict { return decide("RecipientPolicy", p) })
		s.RecipientBlocks.Add(func(_ Recipient, p *stanza.Packet) Verdict { return decide("RecipientBlocks", p) })
		s.RecordTransient.Add(func(_ *Ctx, p *stanza.Packet) *log.Entry { refuse("RecordTransient", p); return nil })
		s.Take.Add(func(_ *Ctx, p *stanza.Packet) bool { return refuse("Take", p) != nil })
		s.Rewrite.Add(func(_ *Ctx, p *stanza.Packet) *stanza.Packet { refuse("Rewrite", p); return p })
		s.Observe.Add(func(_ *Ctx, p *stanza.Packet) { refuse("Observe", p) })
		s.SenderPolicy.Add(func(_ *Ctx, p *stanza.Packet) *stanza.Error { return refuse("SenderPolicy", p) })
		s.Content.Add(func(p *stanza.Packet) *stanza.Error { return refuse("Content", p) })
		s.SenderBlocks.Add(func(_ *Ctx, p *stanza.Packet) *stanza.Error { return refuse("SenderBlocks", p) })
	}, func(g *rig) {
		g.users(1, "alice", "bob")
		alice := g.online(1, "alice/a")
		g.online(1, "bob/b")
		for _, last := range []string{"SenderBlocks", "Content", "SenderPolicy", "RecipientBlocks", "RecipientPolicy", "Intercept"} {
			alice.message("bob", last)
			alice.want("message error bob " + last + " not-acceptable")

			var got []string
			for len(seen) > 0 {
				got = append(got, <-seen)
			}
			if want := order[:slices.Index(order, last)+1]; !slices.Equal(got, want) {
				t.Errorf("a message that %s rejects passed %v, want %v", last, got, want)
			}
		}
	})
}
