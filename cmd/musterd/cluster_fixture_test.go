package main

import (
	"time"

	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/replication"
)

// simTiming makes snapshots frequent, so that nodes that were away need one.
var simTiming = replication.Timing{SnapshotInterval: 2 * time.Second, SnapshotThreshold: 48, TrailingLogs: 24}

// simNode opens a node with all features and simTiming.
var simNode = nodetest.With(node.Open, func(o *node.Options) { o.Features, o.Raft = features(), simTiming })
