package router

import (
	"time"

	"muster/fsm/config"
	"muster/router/session"
)

// The policies for a client that binds a resource already in use (RFC 6120 section 7.7.2.2).
const (
	conflictReplace = "replace"
	conflictReject  = "reject"
	conflictRename  = "rename"
)

// ResumeTimeout is enforced by the XMPP edge. The router remembers for as long which resources went offline.
var ResumeTimeout = config.Duration("c2s.resume_timeout", 5*time.Minute, 0, 24*time.Hour, config.Cluster,
	"Time in which a disconnected client can resume its session (XEP-0198). 0: resumption is off.")

// The router's settings.
var (
	settingConflict = config.Enum("session.conflict", conflictReplace, []string{conflictReplace, conflictReject, conflictRename}, config.Cluster,
		"Action when a client binds a resource that is in use. replace: end the older session. reject: refuse the new one. rename: assign another resource.")
	settingMaxSessions = config.Int("session.max_per_user", 10, 1, 1000, config.Cluster,
		"Maximum concurrent sessions per user.")
	settingLinger = config.Duration("session.resume_grace", 30*time.Second, 0, 10*time.Minute, config.Cluster,
		"Grace period during which the users of a failed node still appear online, also in MUC rooms, while their clients reconnect to another node. While logins are queued, the period is extended to at most 5 minutes. 0: the users appear offline immediately.")
	settingGrace = config.Duration("session.isolation_grace", 30*time.Second, time.Second, time.Hour, config.Cluster,
		"Time after which a node that has lost contact with the cluster closes its client sessions, so that they reconnect to other nodes.")
	settingBounce = config.Bool("session.bounce_without_quorum", true, config.Cluster,
		"Return an error for messages that cannot be stored without a quorum, even if the session is resumable (XEP-0198). A partitioned node does so at once, other nodes after session.isolation_grace. Off: the messages stay unacknowledged. Either way, a client resends them if it resumes on another node.").Since(7)
)

// Fixed limits and timeouts.
const (
	MaxMailbox        = 1024                  // maximum number of stanzas queued for one actor; further ones are bounced
	InputWindow       = session.InputWindow   // maximum number of stanzas from one session that its actor has not finished handling
	IsolationAfter    = 3 * time.Second       // a node stops acting as a home node after this long without contact with the control log's leader
	SilentAfter       = 3 * time.Second       // Router.Silent reports another node as unresponsive after it has sent nothing for this long
	maxCalls          = 1 << 16               // maximum number of events queued for one actor; large, because every contact of a user may cause an event at the same time
	workersPerCPU     = 32                    // number of goroutines per CPU that run actors; further actors are queued
	maxSpareEvents    = 64                    // maximum capacity of the event buffer that an idle actor keeps for reuse
	maxOutstanding    = 64                    // maximum number of proposals and other asynchronous operations in progress per user actor
	maxHops           = 4                     // maximum number of times a stanza is forwarded while its recipient's home node changes
	maxFeed           = 1 << 18               // maximum number of state changes waiting to be passed to features; when it is reached, applying the Raft log pauses
	proposeTimeout    = 10 * time.Second      // timeout of a control log proposal or other asynchronous work of an actor
	attachWaitTimeout = 2 * time.Second       // how long a new home node waits for the user's known sessions to attach
	sweepEvery        = 20 * time.Second      // interval of the idle actor sweep; an actor idle for two intervals is evicted
	stopPoll          = 10 * time.Millisecond // interval at which Stop checks whether all sessions have left
)
