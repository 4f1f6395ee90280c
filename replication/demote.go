package replication

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// leaveTimeout is how long a node counts as leaving after the last Release request. It is long enough for the removal
// that follows, and short enough to undo an abandoned removal soon.
const leaveTimeout = time.Minute

// Release demotes a node to a non-voter in this log, and returns when that is committed, so that the node can be shut
// down. It can be called on any node. Replacements are promoted first where possible. Unless the node is deleted from
// the node table within leaveTimeout, it may be promoted again.
//
// Faults: Unavailable (the leader could not demote it before ctx ended; the text names the remedy), NoQuorum and
// Timeout (no leader, or no reply).
func (g *Group) Release(ctx context.Context, node uint32) error {
	const op = "replication.release"
	request := binary.BigEndian.AppendUint32(nil, node)
	g.forEachMember(func(_ int, m Member) { // notify all members, or a new leader would not know who is leaving and could demote the wrong voter
		ctx, cancel := context.WithTimeout(ctx, peerCheckTimeout)
		defer cancel()
		_, _ = g.Call(ctx, m.ID, releaseRPC, request) // best effort; the leader is called again below
	})
	var why string
	err := g.retry(ctx, op, func(ctx context.Context) error {
		reply, err := g.requestRelease(ctx, request)
		if err != nil || len(reply) == 0 {
			return err
		}
		why = string(reply)
		return fault.New(fault.Unavailable, op, fmt.Sprint(node), why)
	})
	if code := fault.CodeOf(err); code == fault.Timeout && why != "" {
		return &fault.Error{Code: fault.Unavailable, Op: op, Subject: fmt.Sprint(node), Text: why, Err: err}
	} else if err != nil {
		return &fault.Error{Code: code, Op: op, Subject: fmt.Sprint(node), Text: "the " + g.cfg.Name + " log: " + fault.Public(err), Err: err}
	}
	return nil
}

// requestRelease calls the leader once. The reply explains why the node is still a voter, and is empty once it is
// demoted.
func (g *Group) requestRelease(ctx context.Context, request []byte) ([]byte, error) {
	leader := g.Leader()
	if g.raft.State() == raft.Leader || leader == g.cfg.NodeID || leader == 0 {
		return g.serveRelease(ctx, g.cfg.NodeID, request)
	}
	return g.callLeader(ctx, leader, releaseRPC, request)
}

// serveRelease records that a node is leaving. On the leader, reconcileLoop demotes it and the reply reports the
// progress.
func (g *Group) serveRelease(ctx context.Context, _ uint32, request []byte) ([]byte, error) {
	r := reader{b: request}
	node := r.u32()
	if r.bad {
		return nil, fault.New(fault.BadRequest, "replication.release", "", "the other node's cluster membership request is malformed")
	}
	g.mu.Lock()
	g.leaving[node] = time.Now().Add(leaveTimeout)
	g.mu.Unlock()
	if !g.IsLeader() {
		return nil, errNotLeader
	}
	if s := g.membershipState(); slices.Contains(s.voters, node) {
		return []byte(s.stillVotes(node, g.cfg.Name)), nil
	}
	return nil, g.commitBarrier(ctx) // wait until the demotion is committed; until then the next leader could undo it
}

// stays reports whether a node is a member and not leaving, and thus eligible to vote.
func (s *membershipState) stays(node uint32) bool { return s.isMember(node) && !s.leaving[node] }

// isResponding reports whether node is this node, or a member that replied to the last check.
func (s *membershipState) isResponding(node uint32) bool {
	p, ok := s.peers[node]
	return node == s.self || ok && s.isMember(node) && p.since.IsZero()
}

// leave returns the next configuration change that demotes a node being removed. If the leader is being removed too, it
// is handled last, by a leadership transfer.
func (s *membershipState) leave() change {
	last := change{}
	for _, n := range s.voters {
		switch {
		case !s.leaving[n] || !s.isMember(n) || s.obstacle(n) != "":
		case n != s.self:
			return change{demote, n}
		default:
			last = change{transferLeader, n}
		}
	}
	return last
}

// obstacle returns why a leaving node cannot be demoted yet, with the remedy, or "" if it can.
func (s *membershipState) obstacle(node uint32) string {
	if have, want := s.votes(); have < want {
		if successor := s.nextToPromote(0); successor != 0 {
			return fmt.Sprintf("its replacement %s has not caught up yet; wait until it has, or stop it", s.names(successor))
		}
	}
	left, well := 0, 0
	for _, n := range s.voters {
		if n == node {
			continue
		}
		if left++; s.isResponding(n) {
			well++
		}
	}
	if 2*well > left {
		return ""
	}
	var silent []uint32
	for _, m := range s.members {
		if m.ID != node && !s.isResponding(m.ID) {
			silent = append(silent, m.ID)
		}
	}
	if len(silent) == 0 {
		return "removing it would lose quorum; wait until another node becomes a voter or finishes leaving"
	}
	return fmt.Sprintf("removing it would lose quorum while %s cannot be reached; start the nodes that are down", s.names(silent...))
}

// stillVotes returns the operator message for a leaving node that is still a voter.
func (s *membershipState) stillVotes(node uint32, log string) string {
	why := s.obstacle(node)
	if why == "" {
		why = "its vote is being removed; wait a moment"
	}
	return fmt.Sprintf("%s is still a voter of the %s log: %s, and try again", s.names(node), log, why)
}

func (s *membershipState) names(nodes ...uint32) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = fmt.Sprint("node ", n) // fallback for a node that is no longer in the table
		for _, m := range s.members {
			if m.ID == n {
				names[i] = m.Name
			}
		}
	}
	return strings.Join(names, ", ")
}
