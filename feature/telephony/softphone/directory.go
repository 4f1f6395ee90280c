package softphone

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/model/softphone"
	"muster/internal/rpc"
	"muster/router/presencestore"
)

// Each call is a row of the soft state. The rows tell every node where a call is and how many there are. If a node fails,
// the router gives its rows to other nodes, which end the calls.

const (
	rowPrefix  = "softphone/"
	rowSession = 1

	rpcAbort rpc.Node[[]byte, rpc.Flag] = "softphone.abort" // only the gateway reads the dialog

	usedMemory = 10 * time.Second // for the last stanzas of ended calls
)

// record is the content of a row.
type record struct {
	softphone.Call
	Dialog []byte `json:"dialog,omitempty"`
}

// directory is this node's view of the rows.
type directory struct {
	mu  sync.Mutex // held while a call of this node is added or removed
	own map[softphone.Key]bool

	total   atomic.Int64
	changed atomic.Int64 // when a row last changed, in Unix milliseconds
}

func (d *directory) recentlyUsed() bool {
	return d.total.Load() > 0 || time.Since(time.UnixMilli(d.changed.Load())) < usedMemory
}

func resourceOf(k softphone.Key) string { return rowPrefix + k.Party.Local + "/" + k.ID }

// Open implements softphone.Switch. Calls that begin at the same moment on different nodes can each take the last place.
func (f *Feature) Open(c softphone.Call) *softphone.Reason {
	f.calls.mu.Lock()
	defer f.calls.mu.Unlock()
	switch live := f.r.Live(); {
	case c.Emergency:
	case len(f.r.Soft().RowsOf(c.User, rowPrefix)) >= int(live.Int(setUserCalls)):
		f.count.refused.Add(1)
		return softphone.TooManyCalls.With("You have too many calls. End one first.")
	case f.calls.total.Load() >= live.Int(setClusterCalls):
		f.count.refused.Add(1)
		f.count.lastFull.Store(time.Now().Unix())
		return &softphone.TooManyCalls
	}
	f.calls.own[c.Key()] = true
	f.Save(c, nil)
	return nil
}

// Save implements softphone.Switch.
func (f *Feature) Save(c softphone.Call, dialog []byte) {
	body, _ := json.Marshal(record{c, dialog}) // plain values
	// It is far below the size limit.
	_, _ = f.r.Soft().Put(presencestore.Row{User: c.User, Resource: resourceOf(c.Key()), Session: rowSession, Lingers: true, Presence: body})
}

func (f *Feature) deleteRow(k softphone.Key) {
	f.calls.mu.Lock()
	defer f.calls.mu.Unlock()
	f.r.Soft().Delete(k.User, resourceOf(k), rowSession, nil, "")
	delete(f.calls.own, k)
}

// nodeOf returns the node that has a call.
func (f *Feature) nodeOf(k softphone.Key) (uint32, bool) {
	row, ok := f.r.Soft().Row(k.User, resourceOf(k))
	return row.Node, ok
}

func (f *Feature) rowChanged(change presencestore.Change) {
	if !strings.HasPrefix(change.Resource, rowPrefix) {
		return
	}
	f.calls.changed.Store(time.Now().UnixMilli())
	switch {
	case change.Before == nil && change.After != nil:
		f.calls.total.Add(1)
	case change.Before != nil && change.After == nil:
		f.calls.total.Add(-1)
	}
}

// findInherited ends the calls whose rows this node has taken over.
func (f *Feature) findInherited() {
	if f.calls.total.Load() == 0 {
		return
	}
	f.r.Soft().Each(f.r.Node(), func(head presencestore.Row) bool {
		if !strings.HasPrefix(head.Resource, rowPrefix) {
			return true
		}
		f.calls.mu.Lock()
		defer f.calls.mu.Unlock()
		var r record
		if row, ok := f.r.Soft().Row(head.User, head.Resource); ok && json.Unmarshal(row.Presence, &r) == nil && !f.calls.own[r.Key()] {
			f.calls.own[r.Key()] = true
			go f.guard(func() { f.endInherited(r) })
		}
		return true
	})
}

// endInherited tells both parties that a call's node has failed.
func (f *Feature) endInherited(r record) {
	f.r.Logger().Warn("softphone_call_lost", "user", r.User, "node", r.Node)
	f.End(r.Call, softphone.ServerStopped, false)
	if r.Dialog == nil {
		return
	}
	for _, node := range f.candidates(f.r.Node()) {
		ctx, cancel := context.WithTimeout(f.running, rpcTimeout)
		taken, _ := f.r.CallNode(ctx, node, rpcAbort, r.Dialog)
		cancel()
		if taken {
			return
		}
	}
}

// serveAbort responds with false if this node cannot send SIP requests.
func (f *Feature) serveAbort(dialog []byte) rpc.Flag {
	return rpc.Flag(f.gateway != nil && f.gateway.Abort(dialog))
}
