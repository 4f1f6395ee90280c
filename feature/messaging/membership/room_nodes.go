package membership

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
)

// Clients join a room as soon as they get its bookmark, and do not retry after a refusal. A bookmark therefore waits
// until the room's node has applied the membership.

// methodApplied returns a node's applied index of the control log.
const methodApplied rpc.Node[rpc.None, appliedIndex] = "membership.applied"

// appliedIndex is sent in eight bytes.
type appliedIndex uint64

// EncodeRPC implements rpc.Encoding.
func (i *appliedIndex) EncodeRPC() []byte { return binary.BigEndian.AppendUint64(nil, uint64(*i)) }

// DecodeRPC implements rpc.Encoding.
func (i *appliedIndex) DecodeRPC(body []byte) error {
	_, err := binary.Decode(body, binary.BigEndian, i)
	return err
}

const (
	roomNodeTimeout = 5 * time.Second // so that a stalled node does not stop the bookmarks of all rooms
	roomNodeRetry   = time.Minute     // how long the job then does not wait for that node
	roomNodePoll    = 10 * time.Millisecond
)

func (f *Feature) serveApplied(rpc.None) appliedIndex { return appliedIndex(f.r.State().Index()) }

// dueUpdates returns the updates of a batch, after waiting for the nodes of their rooms.
func (f *Feature) dueUpdates(ctx context.Context, b *backlog, batch []pair) []update {
	updates := f.compare(batch)
	index := f.r.State().Index()
	start := time.Now()

	for _, node := range f.roomNodes(updates) {
		if time.Since(b.stalled[node]) < roomNodeRetry {
			continue
		}

		err := f.awaitNode(ctx, node, index)
		if err != nil && ctx.Err() == nil {
			b.stalled[node] = time.Now()
			f.r.Logger().Warn("room_bookmarks_unconfirmed", "room_node", node, "error", err,
				"consequence", "new members of that node's rooms may not join them until their next login")
		}
	}

	if time.Since(start) >= roomNodePoll {
		return f.compare(batch) // a membership may have ended during the wait
	}
	return updates
}

func (f *Feature) roomNodes(updates []update) (nodes []uint32) {
	seen := map[string]bool{}
	for _, u := range updates {
		if seen[u.Room] {
			continue
		}
		seen[u.Room] = true

		node, ok := f.r.ServiceHome(jid.MustParse(u.Room))
		if ok && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// awaitNode waits until a node has applied an index.
func (f *Feature) awaitNode(ctx context.Context, node uint32, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, roomNodeTimeout)
	defer cancel()

	for {
		applied, err := f.r.CallNode(ctx, node, methodApplied, rpc.None{})
		if err == nil && uint64(applied) >= index {
			return nil
		}

		if expired := pause.For(ctx, roomNodePoll); expired != nil {
			return cmp.Or(err, expired)
		}
	}
}
