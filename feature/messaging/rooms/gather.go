package rooms

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/internal/process/pause"
)

// gatherTime is for the nodes to say who is in a room. One that is only slow is asked again, with twice the time.
const gatherTime = 2 * time.Second

// Delays before the nodes are asked again; each is twice the previous one.
const (
	firstGatherDelay = 50 * time.Millisecond
	lastGatherDelay  = 800 * time.Millisecond
)

// gather asks the nodes about a room.
func (f *Feature) gather(ctx context.Context, room jid.JID) map[uint32]present {
	ask := func(ctx context.Context) map[uint32]present { return f.r.CallNodes(ctx, askHere, room.String()) }
	return gatherFrom(ctx, ask, f.reachableNodes)
}

// reachableNodes returns the nodes that can have a copy of a room and whose links work.
func (f *Feature) reachableNodes() (ids []uint32) {
	if isolated, _ := f.r.Isolated(); isolated {
		return nil
	}

	silent := f.r.Silent()
	for _, n := range cluster.Serving(cluster.Nodes(f.r.State())) {
		if n.Up && !slices.Contains(silent, n.ID) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// gatherFrom repeats the question while the room's last copy may still turn up: the previous node can be slow, or learn
// of the move later than this one. A room that begins without a copy ends its occupants' sessions.
func gatherFrom(ctx context.Context, ask func(context.Context) map[uint32]present, reachable func() []uint32) map[uint32]present {
	parts := map[uint32]present{}
	unanswered := func(node uint32) bool {
		_, answered := parts[node]
		return !answered
	}

	timeout := gatherTime
	for delay := firstGatherDelay; ; delay *= 2 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		maps.Copy(parts, ask(attempt))
		cancel()

		running, guests, copies := tally(parts)
		if !running && copies > 0 {
			return parts
		}

		slow := slices.ContainsFunc(reachable(), unanswered)
		awaitsCopy := running || guests > 0 || slow
		if !awaitsCopy || delay > lastGatherDelay || pause.For(ctx, delay) != nil {
			return parts
		}
		if slow {
			timeout = 2 * gatherTime
		}
	}
}

func tally(parts map[uint32]present) (running bool, guests, copies int) {
	for _, part := range parts {
		running = running || part.Running
		guests += len(part.Guests)
		copies += len(part.Copies)
	}
	return running, guests, copies
}
