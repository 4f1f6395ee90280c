package replication

import "time"

// Position is the subset of Status that is cheap enough to compute for every heartbeat.
type Position struct {
	Leader    uint32 // node ID of the leader, or 0 if no leader is known
	Term      uint64
	LastTerm  uint64 // the latest term of which this node has stored a record
	LastIndex uint64
	Applied   uint64
	FreeSpace FreeSpace

	LostLeader uint32 // while Leader is 0: the leader of this term, if an earlier call saw one
}

// Position returns this node's current log position.
func (g *Group) Position() Position {
	g.trans.mu.Lock()
	end := logEnd{g.trans.termStart.Term, g.raft.LastIndex()}
	if !g.trans.appendFailed { // count the records that are being stored: a vote request would be compared with them
		end.Index = max(end.Index, g.trans.appended)
	}
	g.trans.mu.Unlock()
	if end.Term == 0 { // nothing was appended since startup, so fall back to the Raft library's costly Stats call
		end = g.end()
	}
	space, _ := g.cfg.freeSpace()
	p := Position{Term: g.raft.CurrentTerm(), LastTerm: end.Term, LastIndex: end.Index, Applied: g.Applied(), FreeSpace: space}
	if p.Leader = g.Leader(); p.Leader != 0 { // read after the term, so that no old leader is paired with a newer term
		g.led.Store(&p)
	} else if led := g.led.Load(); led != nil && led.Term == p.Term {
		p.LostLeader = led.Leader
	}
	return p
}

// Releasing reports whether this node is giving up its vote before its removal (Release).
func (g *Group) Releasing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Now().Before(g.leaving[g.cfg.NodeID])
}
