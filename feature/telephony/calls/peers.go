package calls

import (
	"context"
	"sync"
	"time"

	"muster/feature/telephony/calls/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/log"
)

// A hangup is an IQ, which is lost while the link to a peer cluster is down. An ended call is therefore retained until
// the other party's cluster has confirmed its end.

const (
	methodEnded rpc.Peer[[]endedCall, rpc.None] = "calls.ended"

	maxReported = 256 // calls per peer and round
)

// Peers is the link to the peer clusters. Its methods are documented in feature/peering/relay.
type Peers interface {
	rpc.PeerLink
	Owns(peerID string, j jid.JID) bool
}

// UsePeers connects the peer clusters. Call it before Setup.
func (f *Feature) UsePeers(p Peers) {
	f.peers = p
	methodEnded.Handle(p, f.serveEnded)
}

type endedCall struct {
	ID   string `json:"id"`
	From string `json:"from"` // the reporting cluster's user
	To   string `json:"to"`
	Time int64  `json:"time"` // Unix milliseconds
}

// peerParty returns the party whose cluster must confirm a call's end; nil if there is none.
func (f *Feature) peerParty(call *state.Call) *state.Party {
	if f.peers == nil || !state.Answered(call) || time.Since(time.UnixMilli(call.Offered)) > maxDuration {
		return nil
	}
	for _, p := range []*state.Party{call.Caller, call.Callee} {
		if u := realJID(p); f.r.IsPeer(u) && !f.r.IsPeerService(u) {
			return p
		}
	}
	return nil
}

// confirmEnded returns those of the ended calls that may be deleted.
func (s *supervisor) confirmEnded(ctx context.Context, ended []*state.Call) (confirmed []*state.Call) {
	calls, reports, users := map[string][]*state.Call{}, map[string][]endedCall{}, map[string]jid.JID{}
	for _, call := range ended {
		remote := s.peerParty(call)
		if remote == nil {
			confirmed = append(confirmed, call)
		} else if peer := s.r.PeerName(realJID(remote)); len(calls[peer]) < maxReported {
			_, local := state.Sides(call, state.Bare(remote))
			calls[peer], users[peer] = append(calls[peer], call), realJID(remote).Bare()
			reports[peer] = append(reports[peer], endedCall{call.Id, state.Bare(local), state.Bare(remote), call.Ended})
		}
	}
	var mu sync.Mutex
	s.parallel(ctx, func(run func(func(context.Context))) {
		for peer, report := range reports {
			run(func(ctx context.Context) {
				if _, err := methodEnded.CallHome(ctx, s.peers, users[peer], report); err == nil {
					mu.Lock()
					defer mu.Unlock()
					confirmed = append(confirmed, calls[peer]...)
				}
			})
		}
	})
	return confirmed
}

func (f *Feature) serveEnded(ctx context.Context, peerID string, report []endedCall) (none rpc.None, _ error) {
	if len(report) > maxReported {
		return none, fault.New(fault.BadRequest, string(methodEnded), "", "internal error: another node sent an invalid list of ended calls")
	}
	if !f.tracking() {
		return none, nil
	}
	var entries []*log.Entry
	for _, e := range report {
		from, err := jid.Parse(e.From)
		if err != nil || !f.peers.Owns(peerID, from) {
			continue
		}
		for _, call := range state.OpenOf(f.r.Messages(), e.From) {
			if _, local := state.Sides(call, e.From); call.Id == e.ID && state.Bare(local) == e.To {
				end := min(max(e.Time, call.Offered), time.Now().UnixMilli())
				entries = append(entries, state.Entry(abort(call, reasonPeer, time.UnixMilli(end))))
			}
		}
	}
	return none, f.commit(ctx, entries)
}
