package relay

import (
	"encoding/json"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"muster/internal/jid"
	"muster/router/wire"
)

// viewers are the peers' nodes that watch the composed presence of local users at this node.
type viewers struct {
	count atomic.Int64 // read for each presence change

	mu  sync.Mutex
	all map[jid.JID]map[viewer]uint32 // by subject: the checksum of the view last sent
	of  map[*inbound]int
}

type viewer struct {
	in      *inbound
	watcher jid.JID
}

// request begins or ends a watch.
func (vs *viewers) request(in *inbound, body []byte, watch bool) error {
	p, ok := readPair(&wire.Reader{B: body})
	if !ok {
		return errMalformed
	}
	v := viewer{in, p.to}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	vs.remove(p.from, v)
	if !watch || vs.of[in] >= maxViews {
		return nil
	}
	if vs.all == nil {
		vs.all, vs.of = map[jid.JID]map[viewer]uint32{}, map[*inbound]int{}
	}
	if vs.all[p.from] == nil {
		vs.all[p.from] = map[viewer]uint32{}
	}
	vs.of[in]++
	vs.count.Add(1)
	vs.all[p.from][v] = 0
	vs.send(p.from, v)
	return nil
}

// send writes a view unless the viewer has it. The caller holds mu.
func (vs *viewers) send(subject jid.JID, v viewer) {
	f, watcher := v.in.f, v.watcher
	if !f.Owns(v.in.peer, watcher) {
		watcher = jid.JID{} // a peer sees through the eyes of its own users, or of a stranger
	}
	body, _ := json.Marshal(f.composed.ViewOf(subject, watcher)) // texts and times
	if sum := crc32.ChecksumIEEE(body) | 1; sum != vs.all[subject][v] && len(body) <= maxViewSize {
		vs.all[subject][v] = sum
		v.in.stream.write(frameView, pair{subject, v.watcher}.encode(), body)
	}
}

// remove ends a watch. The caller holds mu.
func (vs *viewers) remove(subject jid.JID, v viewer) {
	if _, ok := vs.all[subject][v]; !ok {
		return
	}
	if delete(vs.all[subject], v); len(vs.all[subject]) == 0 {
		delete(vs.all, subject)
	}
	vs.of[v.in]--
	vs.count.Add(-1)
}

// drop ends the watches of a stream.
func (vs *viewers) drop(in *inbound) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for subject, all := range vs.all {
		for v := range all {
			if v.in == in {
				vs.remove(subject, v)
			}
		}
	}
	delete(vs.of, in)
}

func (vs *viewers) wanted(user jid.JID) bool {
	if vs.count.Load() == 0 {
		return false
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	return vs.all[user] != nil
}

func (vs *viewers) changed(user jid.JID) {
	if vs.count.Load() == 0 {
		return
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for v := range vs.all[user] {
		vs.send(user, v)
	}
}
