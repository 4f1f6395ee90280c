package session

import (
	"maps"
	"sync"
	"time"

	"muster/log"
	"muster/router/frame"
)

// Each node reports the digests of its sessions' views to the others, which keep them in memory. A node at which a
// client resumes can then tell which presence the client has (DESIGN.md, Presence digests).

const (
	// ReportEvery is the interval at which the router calls ViewReports.
	ReportEvery = 2 * time.Second

	refreshRounds  = 30               // an unchanged report is repeated after so many intervals, for nodes that have restarted
	reportLifetime = 10 * time.Minute // of a report that is not repeated
	sinceDigests   = log.ClusterVersion(7)
)

// viewReports holds the latest report for each session of the other nodes.
type viewReports struct {
	mu    sync.Mutex
	byID  map[uint64]viewReport
	round uint64
}

type viewReport struct {
	frame.View
	round uint64 // of its arrival
}

// ViewReports returns the reports that are due, or all of them.
func (t *Table) ViewReports(all bool) (views []frame.View) {
	if t.node.ClusterVersion() < sinceDigests {
		return nil
	}
	round := t.reports.nextRound()
	for _, s := range t.All() {
		if v, ok := s.viewReport(all || (s.id+round)%refreshRounds == 0); ok {
			views = append(views, v)
		}
	}
	return views
}

// viewReport returns false if the report would be inexact, or is unchanged and need not be repeated.
func (s *Session) viewReport(repeat bool) (v frame.View, ok bool) {
	sink, ok := s.sink.(Numberer)
	if !ok {
		return v, false
	}
	s.out.Lock()
	defer s.out.Unlock()
	if s.closed || len(s.view.seen) == 0 {
		return v, false
	}
	count, ok := sink.Numbered()
	if !ok || count == s.view.reported && !repeat {
		return v, false
	}
	s.view.reported = count
	s.mu.Lock()
	defer s.mu.Unlock()
	return frame.View{Session: s.id, Claims: s.claims, Count: count, Digest: s.view.digest()}, true
}

func (r *viewReports) nextRound() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.round++; r.round%refreshRounds == 0 {
		maps.DeleteFunc(r.byID, func(_ uint64, v viewReport) bool { return r.round-v.round > uint64(reportLifetime/ReportEvery) })
	}
	return r.round
}

func (r *viewReports) receive(payload []byte) error {
	views, err := frame.ParseViews(payload)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byID == nil {
		r.byID = map[uint64]viewReport{}
	}
	for i := range views {
		if v := &views[i]; v.Claims >= r.byID[v.Session].Claims {
			r.byID[v.Session] = viewReport{*v, r.round}
		}
	}
	return nil
}

// find returns the digest for a client that has received count stanzas, the last of them under that claim; nil: unknown.
func (r *viewReports) find(session, claims uint64, count uint32) *frame.Digest {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v, ok := r.byID[session]; ok && v.Claims == claims && v.Count == count {
		return &v.Digest
	}
	return nil
}
