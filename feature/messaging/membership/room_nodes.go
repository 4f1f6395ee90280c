package membership

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"muster/internal/jid"
	"muster/internal/process/pause"
)

// Clients join a room as soon as they get its bookmark, and do not retry after a refusal. A bookmark therefore waits
// until the room's node has applied the membership.

// methodApplied returns a node's applied index of the control log, in eight bytes.
const methodApplied = "membership.applied"

const (
	roomNodeTimeout = 5 * time.Second // per batch, so that a stalled node does not stop the bookmarks of all rooms
	roomNodePoll    = 10 * time.Millisecond
)

func (f *Feature) serveApplied([]byte) []byte {
	return binary.BigEndian.AppendUint64(nil, f.r.State().Index())
}

// dueUpdates returns the updates of a batch, after waiting for the nodes of their rooms.
func (f *Feature) dueUpdates(ctx context.Context, batch []pair) []update {
	updates := f.compare(batch)
	index := f.r.State().Index()

	ctx, cancel := context.WithTimeout(ctx, roomNodeTimeout)
	defer cancel()
	for _, node := range f.roomNodes(updates) {
		f.awaitNode(ctx, node, index)
	}

	if f.r.State().Index() != index {
		return f.compare(batch) // a membership may have ended meanwhile
	}
	return updates
}

func (f *Feature) roomNodes(updates []update) (nodes []uint32) {
	for _, u := range updates {
		home, ok := f.r.HomeOf(jid.MustParse(u.Room))
		if ok && !slices.Contains(nodes, home.Node) {
			nodes = append(nodes, home.Node)
		}
	}
	return nodes
}

// awaitNode waits until a node has applied an index. It gives up on a node that is down or has an earlier release.
func (f *Feature) awaitNode(ctx context.Context, node uint32, index uint64) {
	for {
		reply, err := f.r.CallNode(ctx, node, methodApplied, nil)
		behind := err == nil && len(reply) == 8 && binary.BigEndian.Uint64(reply) < index
		if !behind || pause.For(ctx, roomNodePoll) != nil {
			return
		}
	}
}
