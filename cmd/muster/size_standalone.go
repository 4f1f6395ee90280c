package main

import "math"

// Figures of a node without redundancy, as docs/operator/planning.md has them. A test compares the two.
// They are extrapolated from 9,500 and 19,000 clients.
const (
	standaloneUsers      = 25_000 // per node, with one minimal client each
	standaloneMiB        = 1280
	standaloneLoginCPU   = 86 // s for all of them
	standalonePresenceUS = 42 // µs of CPU for a presence that reaches one client
)

// restartTime is the time in which all clients of a restarted node are to log in again, in seconds.
const restartTime = 60.0

const standaloneBasis = "Extrapolated from 9,500 and 19,000 clients on one node (docs/operator/planning.md), for 50 % CPU load in the busiest hour and all clients back a minute after a restart. The web chat's costs are scaled from a failover of 12,500 users."

// sizeStandalone sets the nodes, cores and memory for groups without high availability. reached is the number of
// presences per second that reach a client.
func (c *sizeCmd) sizeStandalone(s *size, costs clientCosts, reached float64) {
	s.Nodes = s.Groups
	s.FailoverCores, s.FailoverMemoryBytes = 0, 0

	nodes := float64(s.Nodes)
	clients := float64(s.Sessions) / nodes / standaloneUsers // relative to the extrapolation
	busy := s.Messages*scaleMessageCPU/1e3 + reached*standalonePresenceUS/1e6/nodes
	logins := clients * standaloneLoginCPU * float64(costs.failoverCPU) / float64(minimalClients.failoverCPU) / restartTime
	s.Cores = max(2, int(math.Ceil(busy/headroom+logins)))

	sessions := clients * standaloneMiB * (1 << 20) * float64(costs.steadyMiB) / float64(minimalClients.steadyMiB)
	memory := baseMemory + sessions + float64(c.Users)*float64(c.Contacts)*contactMemory
	s.MemoryBytes = int64(math.Ceil(memory/(1<<30))) << 30
}
