package console

import (
	"strings"

	"muster/internal/admin/peeringapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// peerStep is one of the steps that the status shows separately.
type peerStep struct{ Name, State string }

// PeerSteps returns a peer's steps in the order in which they depend on each other.
func (*view) PeerSteps(p peeringapi.PeerStatus) []peerStep { return stepsOf(p) }

func stepsOf(p peeringapi.PeerStatus) []peerStep {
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
func (q *request) peerStatus() (s peeringapi.Status) {
	if q.mayRun("peer.status") {
		s, _ = query(q, peeringapi.OpStatus) // the page is useful without it
	}
	return s
}

type peersPage struct {
	peeringapi.Status
	Invitation peeringapi.Invitation // shown once
}

func showPeers(q *request) error { return q.showPeers(peersPage{}) }

func (q *request) showPeers(page peersPage) (err error) {
	if page.Status, err = query(q, peeringapi.OpStatus); err != nil {
		return err
	}
	return q.page("peers", page)
}

func invitePeer(q *request) error {
	invitation, err := submit(q, peeringapi.OpInvite)
	if err != nil {
		return q.again(showPeers, err)
	}
	return q.showPeers(peersPage{Invitation: invitation})
}

func addPeer(q *request) error {
	added, err := submit(q, peeringapi.OpAdd)
	if err != nil {
		return q.again(showPeers, err)
	}
	return q.done(Root+"peers", "peers.added", added.Peer)
}

func syncPeer(q *request) error {
	name := q.PostFormValue("peer")
	if _, err := execute(q, peeringapi.OpSync, peeringapi.Named{Peer: name}); err != nil {
		return q.again(showPeers, err)
	}
	return q.done(Root+"peers", "peers.synced", name)
}

func removePeer(q *request) error {
	name := q.PostFormValue("peer")
	if strings.TrimSpace(q.PostFormValue("confirm")) != name {
		return q.again(showPeers, fault.New(fault.BadRequest, "peer.remove", name, q.texts.say("peers.confirm", name)))
	}

	q.setConsent(operation.Confirmed) // by typing the name
	if _, err := execute(q, peeringapi.OpRemove, peeringapi.Removal{Peer: name}); err != nil {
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
		for _, s := range stepsOf(p) {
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
