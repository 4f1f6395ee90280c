package replication

import (
	"bytes"
	"math/rand/v2"

	"github.com/hashicorp/raft"
)

// voteTransport requests votes in a way that lets a node with an outdated configuration grant them.
//
// A vote must depend only on the log: a node that has not yet learned of a promotion must still vote for the promoted
// node (Ongaro's thesis, section 4.1). Otherwise the two could be the only remaining quorum and have no leader until a
// third node returns. But hashicorp/raft rejects a candidate that is not a voter in the receiver's configuration.
//
// That check uses the ID in the request header, which has no other purpose. The transport therefore repeats the request
// with each voter's ID until the receiver recognizes one; the new voter may be the candidate, the receiver or both.
// Removed nodes cannot connect at all.
type voteTransport struct {
	*trackingTransport
	self raft.ServerID
}

// voterIDs returns the IDs that a candidate tries as the sender of its vote request, until the receiver recognizes one
// as a voter (see voteTransport). The order is random, because the election may time out before all are tried.
func (t voteTransport) voterIDs(asked raft.ServerID) (names []raft.ServerID) {
	if r := t.raft.Load(); r != nil {
		for _, s := range r.GetConfiguration().Configuration().Servers {
			if s.Suffrage == raft.Voter {
				names = append(names, s.ID)
			}
		}
	}
	if len(names) == 0 {
		return []raft.ServerID{asked}
	}
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

// followKnownLeader makes this node a follower if it is a candidate that still has a known leader. The follower's
// heartbeat timeout can then clear that leader.
//
// This works around a bug in the Raft library (v1.7.3). A candidate that starts receiving a snapshot in its own term
// records the sender as the leader but remains a candidate. If that leader then fails, the candidate rejects all vote
// requests forever.
func (t voteTransport) followKnownLeader() {
	r := t.raft.Load()
	if r == nil {
		return
	}
	term := r.CurrentTerm() // read the term first, so that the request below never pairs an old leader with a newer term
	addr, id := r.LeaderWithID()
	if addr == "" || id == t.self { // no leader is known, or this node has already won the election
		return
	}
	t.deliver(oneWayRPC(&raft.AppendEntriesRequest{RPCHeader: t.header(id), Term: term}))
}

// tryVoterIDs sends a vote request with each voter's ID until the vote is granted, or the receiver reports a later
// term, in which case no ID would succeed.
func (t voteTransport) tryVoterIDs(asked raft.ServerID, send func(name []byte) (granted, later bool, err error)) error {
	for _, name := range t.voterIDs(asked) {
		granted, later, err := send([]byte(name))
		for retries := maxPool; err != nil && retries > 0; retries-- { // a stale pooled connection must not cost an election round
			granted, later, err = send([]byte(name))
		}
		if granted || later || err != nil {
			return err
		}
	}
	return nil
}

// RequestVote implements raft.Transport.
func (t voteTransport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	t.followKnownLeader()
	return t.tryVoterIDs(id, func(name []byte) (granted, later bool, err error) {
		asked := *args
		asked.ID, *resp = name, raft.RequestVoteResponse{}
		err = t.NetworkTransport.RequestVote(id, target, &asked, resp)
		return resp.Granted, resp.Term > args.Term, err
	})
}

// RequestPreVote implements raft.WithPreVote.
func (t voteTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	t.followKnownLeader()
	return t.tryVoterIDs(id, func(name []byte) (granted, later bool, err error) {
		asked := *args
		asked.ID, *resp = name, raft.RequestPreVoteResponse{}
		err = t.NetworkTransport.RequestPreVote(id, target, &asked, resp)
		return resp.Granted, resp.Term > args.Term, err
	})
}

// Stable store keys under which the Raft library saves its last vote.
var (
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// orderedVotes is a stable store that writes a vote's candidate before its term. The Raft library (v1.7.3) writes the
// term first. A crash between the two writes would then pair the new term with an earlier term's candidate, who would
// get the vote without a log comparison (hashicorp/raft issue 661). With the candidate written first, a crash only
// changes the vote of a term that has ended.
type orderedVotes struct {
	raft.StableStore
	term uint64 // term of the vote being stored; needs no lock, because only Raft's main loop votes
}

// SetUint64 implements raft.StableStore.
func (v *orderedVotes) SetUint64(key []byte, val uint64) error {
	if bytes.Equal(key, keyVoteTerm) {
		v.term = val
		return nil
	}
	return v.StableStore.SetUint64(key, val)
}

// Set implements raft.StableStore.
func (v *orderedVotes) Set(key, val []byte) error {
	if err := v.StableStore.Set(key, val); err != nil || !bytes.Equal(key, keyVoteCandidate) {
		return err
	}
	return v.StableStore.SetUint64(keyVoteTerm, v.term)
}
