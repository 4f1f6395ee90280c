package node

import (
	"time"

	"muster/cmd/internal/node/options"
	"muster/internal/process/pause"
)

// Options say what a node is made of.
type Options = options.Options

// Timing of a node's own duties.
const (
	dutyStep   = 2 * pause.Grid         // between rounds of periodic duties
	haStep     = 500 * time.Millisecond // between steps of a fallback or a rebalancing
	healthStep = 2 * time.Second        // between questions to the other nodes about their health
	retryStep  = 500 * time.Millisecond // between attempts of what the cluster cannot take just now
	killTime   = 10 * time.Second       // for the parts of a killed node to end
	farewell   = 3 * time.Second        // for the log to take this node's own departure
)
