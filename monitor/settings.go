package monitor

import (
	"time"

	"muster/fsm/config"
)

// PublisherTimeout is the setting for how long the publisher waits for start preconditions before it starts its
// services anyway.
var PublisherTimeout = config.Duration("monitor.publisher_timeout", 5*time.Minute, time.Second, 24*time.Hour, config.Cluster,
	"Maximum time the publisher waits at startup for replication and the first CUCM synchronization. It then starts its services anyway.")

// ReadyDelay is the setting that delays readiness changes after a loss or recovery of quorum, so that load balancers do
// not flap.
var ReadyDelay = config.Duration("health.ready_delay", 3*time.Second, time.Second, 10*time.Minute, config.Node,
	"Delay before the load balancer health check /health/ready reports that a node has lost or regained quorum, or that it can no longer store messages or changes.").Since(2)

// High availability settings. They correspond to the service parameters of Cisco IM and Presence.
var (
	ServiceDelay = config.Duration("ha.critical_service_delay", 10*time.Second, time.Second, time.Hour, config.Cluster,
		"Time a critical service may be down before the node's users fail over. A service is critical if XMPP clients cannot work without it, such as client-connections.")
	AutoFallback = config.Bool("ha.auto_fallback", true, config.Cluster,
		"Fall back users automatically once their node is healthy again. Off: run muster ha fallback.")
	FallbackDelay = config.Duration("ha.fallback_delay", time.Minute, 0, 24*time.Hour, config.Cluster,
		"Time a failed-over node and its critical services must be up before automatic fallback starts. 0: no delay.")
	FallbackRate = config.Int("ha.fallback_rate", 500, 1, 100_000, config.Cluster,
		"Rate at which users move back to their home node after a failover, in users per second.")
	RebalanceRate = config.Int("assign.rebalance_rate", 100, 1, 10_000, config.Cluster,
		"Rate at which muster assign rebalance or a node's join moves users, in users per second.")
)
