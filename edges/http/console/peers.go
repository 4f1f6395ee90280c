package console

import (
	"strings"
	"time"

	"muster/internal/fault"
)

// peerStatus is the result of peer.status.
type peerStatus struct {
	LocalName  string `json:"local_name"`
	SyncAgent  string `json:"sync_agent"`
	Duplicates int
	Peers      []peerRow
}

type peerRow struct {
	Peer, Problem       string
	Domains             []string
	Nodes, Users        int
	DNS, TCP, TLS, Sync string
	Verified            time.Time
}

// peerStep is one of the steps that the status shows separately.
type peerStep struct{ Name, State string }

// Steps returns the steps in the order in which they depend on each other.
func (p peerRow) Steps() []peerStep {
	return []peerStep{{"dns", p.DNS}, {"tcp", p.TCP}, {"tls", p.TLS}, {"sync", p.Sync}}
}

// Icon returns the icon of the step's state.
func (s peerStep) Icon() string {
	switch s.State {
	case "ok":
		return "ok"
	case "failed":
		return "bad"
	case "degraded":
		return "warn"
	}
	return "unknown"
}

// peerStatus asks all nodes. Without peers or the right to see them, it is empty.
func (q *request) peerStatus() (s peerStatus) {
	if q.mayRun("peer.status") {
		_ = q.call("peer.status", nil, &s) // the page is useful without it
	}
	return s
}

type peersPage struct {
	peerStatus
	Invitation struct {
		Address, Token string
		Expires        time.Time
	} // shown once
}

func showPeers(q *request) error { return q.showPeers(peersPage{}) }

func (q *request) showPeers(page peersPage) error {
	if err := q.call("peer.status", nil, &page.peerStatus); err != nil {
		return err
	}
	return q.page("peers", page)
}

func invitePeer(q *request) error {
	var page peersPage
	if err := q.call("peer.invite", map[string]any{"local_name": q.PostFormValue("local_name")}, &page.Invitation); err != nil {
		return q.again(showPeers, err)
	}
	return q.showPeers(page)
}

func addPeer(q *request) error {
	var added struct{ Peer string }
	in := map[string]any{"address": q.PostFormValue("address"), "token": q.PostFormValue("token"), "local_name": q.PostFormValue("local_name")}
	if err := q.call("peer.add", in, &added); err != nil {
		return q.again(showPeers, err)
	}
	return q.done(Root+"peers", "peers.added", added.Peer)
}

func syncPeer(q *request) error {
	name := q.PostFormValue("peer")
	if err := q.call("peer.sync", map[string]any{"peer": name}, nil); err != nil {
		return q.again(showPeers, err)
	}
	return q.done(Root+"peers", "peers.synced", name)
}

func removePeer(q *request) error {
	name := q.PostFormValue("peer")
	if strings.TrimSpace(q.PostFormValue("confirm")) != name {
		return q.again(showPeers, fault.New(fault.BadRequest, "peer.remove", name, q.texts.say("peers.confirm", name)))
	}
	if err := q.call("peer.remove", map[string]any{"peer": name}, nil); err != nil {
		return q.again(showPeers, err)
	}
	return q.done(Root+"peers", "peers.removed", name)
}

// peerSystems returns a line of the overview for each peer.
func (q *request) peerSystems() (all []system) {
	for _, p := range q.peerStatus().Peers {
		line := system{Name: "peer", Note: p.Peer, Icon: "ok", URL: Root + "peers"}
		if p.Problem != "" {
			line.Icon = "warn"
		}
		var steps []string
		for _, s := range p.Steps() {
			steps = append(steps, q.texts.say("peers."+s.Name)+" "+q.texts.word("peerstate", s.State))
			if s.State == "failed" {
				line.Icon = "bad"
			}
		}
		line.Text = strings.Join(steps, " · ")
		all = append(all, line)
	}
	return all
}
