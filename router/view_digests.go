package router

import (
	"slices"
	"time"

	"muster/router/frame"
	"muster/router/session"
)

const viewsPerFrame = 256

// reportViews periodically sends the other nodes the digests of the presence that this node's clients have.
func (r *Router) reportViews() {
	tick := time.NewTicker(session.ReportEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			r.sendViews(false)
		case <-r.ctx.Done():
			return
		}
	}
}

func (r *Router) sendViews(all bool) {
	nodes := r.homes.Nodes()
	if len(nodes) < 2 || r.isolated.Load() {
		return
	}
	for views := range slices.Chunk(r.sessions.ViewReports(all), viewsPerFrame) {
		payload := frame.EncodeViews(views)
		for id, n := range nodes {
			if id != r.node && n.Up && !n.Witness && !r.links.Full(id) {
				_ = r.sendFrame(id, frame.KindViews, payload, false) // without the report, a resumption sends all presence
			}
		}
	}
}

// KeepPresence takes the digest of all presence that a session may see, and returns the buckets that its client already
// has. The snapshot must omit those and contain all others. The result is empty outside an OnBind handler.
func (at *Attached) KeepPresence(visible *frame.Digest) frame.Buckets {
	if at.view == nil {
		return 0
	}
	at.kept, at.view = at.view.Match(visible), nil
	return at.kept
}
