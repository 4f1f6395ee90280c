package routertest

import (
	"context"
	"flag"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/log"
)

var jitter = flag.Bool("jitter", false, "apply each log entry at the nodes in random order and yield in between, to make rare races frequent")

// Log is a replicated log that always has a quorum.
type Log struct {
	c        *Cluster
	name     log.Name
	modules  []fsm.Module
	records  [][]byte
	replicas []*Replica
}

// Propose implements router.Proposer. The entries are one record, which every replica that does not lag applies at once.
func (l *Log) Propose(_ context.Context, entries ...*log.Entry) (results []fsm.Result, err error) {
	for _, e := range entries {
		if e.Time.IsZero() {
			e.Time = time.Now()
		}
	}
	record, err := log.Encode(entries)
	if err != nil {
		return nil, err
	}

	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	l.records = append(l.records, record)
	if *jitter {
		rand.Shuffle(len(l.replicas), func(i, j int) { l.replicas[i], l.replicas[j] = l.replicas[j], l.replicas[i] })
	}
	for _, r := range l.replicas {
		if !r.Lags() {
			results = r.M.Apply(uint64(len(l.records)), record)
		}
		if *jitter {
			for range rand.N(50) {
				runtime.Gosched()
			}
		}
	}
	return results, nil
}

// Must commits one record, and fails the test if an entry is rejected. It returns the last result.
func (l *Log) Must(entries ...*log.Entry) (last fsm.Result) {
	l.c.tb.Helper()
	results, err := l.Propose(context.Background(), entries...)
	l.c.check(err)
	for i, result := range results {
		if result.Err != nil {
			l.c.tb.Fatalf("%v: %v", entries[i].Kind, result.Err)
		}
		last = result
	}
	return last
}

// Records returns the committed records.
func (l *Log) Records() [][]byte {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return slices.Clip(l.records)
}

// Replica is one node's state of a log.
type Replica struct {
	M     *fsm.Machine
	Store *fsmtest.Store

	log  *Log
	lags atomic.Bool
}

func (l *Log) newReplica() *Replica {
	r := &Replica{Store: fsmtest.NewStore(), log: l}
	r.M = fsmtest.OverLog(l.c.tb, r.Store, l.name, l.modules...).M
	l.replicas = append(l.replicas, r)
	return r
}

// Lag makes the replica apply nothing until CatchUp. It waits for a record that is being applied.
func (r *Replica) Lag() {
	r.log.c.mu.Lock()
	defer r.log.c.mu.Unlock()
	r.lags.Store(true)
}

// Lags reports whether the replica is between Lag and CatchUp.
func (r *Replica) Lags() bool { return r.lags.Load() }

// CatchUp applies the outstanding records.
func (r *Replica) CatchUp() {
	r.log.c.mu.Lock()
	defer r.log.c.mu.Unlock()
	r.lags.Store(false)
	for index := r.M.Applied(); index < uint64(len(r.log.records)); index++ {
		r.M.Apply(index+1, r.log.records[index])
	}
}
