package replication

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/log"
	"muster/replication/mesh"
	"muster/replication/pki"
)

// Config configures a Group. Zero durations and counts select the defaults documented below.
type Config struct {
	Name    string       // ControlLog or MessageLog; names the mesh streams ("raft/control")
	NodeID  uint32       // ID of this node
	FS      vfs.FS       // file system of Dir; nil: the OS file system
	Dir     string       // directory that holds the Raft log, the snapshots and the state store
	Store   Store        // Machine's storage, on the same file system as Dir
	Machine *fsm.Machine // the state machine, backed by Store
	Mesh    *mesh.Mesh   // connections to the other members
	Logger  *slog.Logger // nil: slog.Default()
	Version string       // software version, reported by Health

	// LogStore and StableStore replace the on-disk stores in Dir, for in-process simulations. Set both or neither.
	LogStore    raft.LogStore
	StableStore raft.StableStore

	Members      func() []Member        // returns the node table, with which the leader reconciles the Raft configuration; nil: no reconciliation
	DelayRemoval func(node uint32) bool // while true, a deleted node stays in the Raft configuration, for up to MaxRemovalDelay; may be nil

	Peers func() []pki.Peer // returns all members and their addresses, for a node that must resync; may be nil
	// Restart ends the process and starts it again, after this node's log was marked for resync (PrepareResync) or for a
	// recovery. If nil, the process re-executes itself.
	Restart func(reason string)

	// CheckOtherLogs reports whether a non-voter has caught up in the other Raft logs, and whether its services are
	// running. If nil, both are assumed.
	CheckOtherLogs func(ctx context.Context, node uint32) (upToDate, serves bool)

	Service func() string // returns which critical service is not running and why, for health reports; may be nil

	Timing Timing
	Batch  func() Batch // returns the batching limits, called for each record; nil: DefaultBatch

	// Limits returns the disk space and bandwidth that this node may use to help lagging members catch up. It is called
	// frequently. If nil, the zero Limits apply.
	Limits func() Limits
	// NewMachine opens a second state machine, with the same tables as Config.Machine, on the given view of the state
	// store. The group uses it to verify a received snapshot in the background. If nil, installing a snapshot blocks
	// until the snapshot is verified.
	NewMachine func(fsm.Store) (*fsm.Machine, error)

	// FreeSpace returns the disk's free space level and, unless that is SpaceOK, the reason. It is called frequently.
	// If nil, SpaceOK is assumed.
	FreeSpace func() (FreeSpace, string)
	// ReclaimSpace frees disk space after a write failed on a full disk. The write is then retried once. It may be nil.
	ReclaimSpace func()

	// Now returns the timestamp for this node's entries. A NoQuorum fault means that it is not known yet; any other
	// rejects the proposal. If nil, entries keep their Time, or get the local time.
	Now func() (time.Time, error)

	// FormerMembers are the nodes that this one knew when it joined, or when it last discarded a log.
	FormerMembers []pki.Peer
	// Control is the log whose state holds the node table; nil if it is this one.
	Control *Group

	// Patience returns the factor by which a CPU shortage extends a follower's Raft timeouts; at least 1. It may be nil.
	Patience func() int
	// DiskPatience returns the factor by which this node's own CPU shortage extends Timing.StallWarn, StallSilent and
	// StallExit; at least 1. It may be nil.
	DiskPatience func() int

	// Exit terminates the process with ExitStatus or RestartStatus. The reason is logged first. If nil, os.Exit is used.
	Exit func(status int, reason string)
	// OnUnhealthy is called with the reason when this node becomes unhealthy, and with "" when it recovers.
	OnUnhealthy func(reason string)
	// OnRemoved is called when this node has been removed from the cluster.
	OnRemoved func(reason string)
	// OnReplaced is called after a snapshot replaced the whole state. Rows may have changed without appearing in the
	// change feed.
	OnReplaced func(index uint64)

	observer recordObserver // test hook that sees every stored and applied record; nil in production
}

// Limits bounds the disk space and bandwidth that a node uses to help lagging members catch up.
//
// Only the leader learns the members' log positions through replication. The code that opens a Group must call
// Group.Health regularly, so that followers learn them too.
type Limits struct {
	LogBudget    int64         // maximum bytes of old records kept in addition to Timing.TrailingLogs or TrailingBytes; 0: none
	Absence      time.Duration // how long records are kept for a member that makes no progress; 0: keep them only for snapshot transfers
	StartupHold  time.Duration // how long compaction waits after a restart, so that callers can repeat Group.RetainFrom
	TransferRate int64         // combined limit for all outgoing snapshots, in bytes per second (minimum 32 KiB); 0: unlimited
	Disk         *SpareSpace   // disk space still available for old records and snapshots; nil if unknown
}

// SpareSpace is the free disk space that may still be used, in bytes. A negative value is a deficit.
type SpareSpace struct {
	ForLog      int64 // space for old log records, and for old snapshots that are still being sent
	ForSnapshot int64 // space for an incoming snapshot
}

// FreeSpace is the free space level of a node's disk. A leader with a full disk would reject writes that the other
// nodes could store, so leadership is moved to a node with more space.
type FreeSpace uint8

// The free space levels.
const (
	SpaceOK        FreeSpace = iota
	SpaceLow                 // space is low: the node still replicates, but leads only if no other node can
	SpaceExhausted           // proposals and replicated records are rejected; only Raft's internal records are stored
)

// Batch limits how proposals are batched into one record. Proposals accumulate while the node's earlier records are in
// flight. On an idle node a proposal is sent at once, or after Delay.
type Batch struct {
	Entries int           // a batch is sent once it has this many entries; a proposal is never split
	Bytes   int           // a batch is sent once its entry bodies total this many bytes
	Delay   time.Duration // how long to wait for more proposals even if no record is in flight; 0: no wait
	Pace    time.Duration // interval between batches on a loaded leader that has followers (pacer.go); 0 disables pacing
}

// DefaultBatch holds the batching limits that are used if Config.Batch is nil.
var DefaultBatch = Batch{Entries: 64, Bytes: 1 << 20}

// Store is the storage of a group's state machine (store.DB).
type Store interface {
	fsm.Store
	// Checkpoint creates a consistent copy of the store in dir, using hard links.
	Checkpoint(dir string) error
	// Replace replaces the store's contents with the checkpoint in dir. The directory is moved, not copied.
	Replace(dir string) error
	// Flush makes all writes so far durable.
	Flush() error
	// Scrub removes deleted values from the store's files, and calls pace before each step.
	Scrub(ctx context.Context, pace func() error) error
}

// Member holds the fields of a node table row that matter to Raft.
type Member struct {
	ID   uint32
	Name string
	Down bool // the control log says that the node is down

	Site    string // name of the node's site (data center); empty if none is set
	Primary bool   // true if the node is in the primary site, which is preferred when one site must hold a quorum
	Witness bool   // true if the node only votes; if elected, it transfers leadership at once
}

// The exit statuses of a process that cannot continue, as in sysexits.h.
const (
	ExitStatus    = 70 // a write failed or data is damaged; a restart does not help
	RestartStatus = 75 // a restart may help or is needed, as after a write that exceeded Timing.StallExit
)

// Timing holds a group's timeouts, intervals and snapshot thresholds. The Raft timeouts are long enough for a loaded
// machine. Group.Campaign replaces a failed leader sooner.
type Timing struct {
	Heartbeat, Election, Lease time.Duration // Raft heartbeat, election and leader lease timeouts (default 1 s each)
	Commit                     time.Duration // the library repeats its last request after one to two times this long without a record (default 2 s)
	RPC                        time.Duration // timeout of one Raft RPC (default 5 s)

	NoQuorum time.Duration // how long a proposal waits for a leader before it fails with fault.NoQuorum (default 4.5 s)
	Propose  time.Duration // overall timeout of a proposal, unless its context ends earlier (default 15 s)

	// Durations of one disk write after which the node warns (default 3 s), drops all Raft traffic (5 s) and exits (15 min).
	StallWarn, StallSilent, StallExit time.Duration

	Reconcile      time.Duration // how often the leader compares members with the Raft configuration (default 400 ms)
	DeadVoter      time.Duration // a voter unreachable for this long is replaced by a healthy non-voter (default 5 min)
	VerifyInterval time.Duration // how often the leader sends heartbeats and verifies its leadership with them (default 200 ms)

	SnapshotInterval  time.Duration // how often to check whether a snapshot is due (default 2 min)
	SnapshotThreshold uint64        // number of new records that triggers a snapshot (default 8192)
	TrailingLogs      uint64        // number of records retained after compaction, for lagging followers (default 10240)
	SnapshotBytes     int64         // size of new records that also triggers a snapshot; 0: no size trigger
	TrailingBytes     int64         // bytes retained after compaction; replaces TrailingLogs if SnapshotBytes is set
}

// Status is a group's state on this node.
type Status struct {
	Node          uint32        `json:"node"`
	Role          string        `json:"role"` // leader, follower, candidate, stopped
	Voter         bool          `json:"voter"`
	Term          uint64        `json:"term"`
	Leader        uint32        `json:"leader"` // node ID of the leader, or 0 if no leader is known
	Commit        uint64        `json:"commit"`
	Applied       uint64        `json:"applied"`
	Lag           uint64        `json:"lag"` // number of committed records that are not applied yet
	LastLog       uint64        `json:"last_log"`
	LastTerm      uint64        `json:"last_term"` // term of the last record in the log
	FirstLog      uint64        `json:"first_log"`
	Voters        []uint32      `json:"voters"`
	NonVoters     []uint32      `json:"non_voters"`
	LastContact   time.Duration `json:"last_contact_ns"` // time since the last contact with the leader
	DiskP99       time.Duration `json:"disk_p99_ns"`     // 99th percentile latency of recent log writes
	DiskBytes     int64         `json:"disk_bytes"`      // size of the log directory: log, state and snapshots
	SnapshotIndex uint64        `json:"snapshot_index"`
	SnapshotAge   time.Duration `json:"snapshot_age_ns"`          // 0 if there is no snapshot (SnapshotIndex is 0)
	Copied        int64         `json:"copied,omitempty"`         // bytes received of an incoming snapshot
	CopySize      int64         `json:"copy_size,omitempty"`      // total size of the incoming snapshot in bytes; 0 if there is none
	CopyIndex     uint64        `json:"copy_index,omitempty"`     // last log index that the incoming snapshot covers
	CopyRate      int64         `json:"copy_rate,omitempty"`      // recent rate of the incoming snapshot, in bytes per second; 0 if unknown or interrupted
	CopyError     string        `json:"copy_error,omitempty"`     // why the transfer of the incoming snapshot is suspended
	Verifying     bool          `json:"verifying,omitempty"`      // an installed snapshot is being verified in the background
	Damaged       bool          `json:"damaged,omitempty"`        // true if the background verification of an installed snapshot failed
	RetainedBytes int64         `json:"retained_bytes,omitempty"` // size of the old records whose compaction is postponed; limited by Limits.LogBudget
	OverBudget    []string      `json:"over_budget,omitempty"`    // members and RetainFrom callers that need records which were deleted for lack of space
	Abstains      bool          `json:"abstains,omitempty"`       // see Group.Abstains
	Halted        string        `json:"halted,omitempty"`
	FreeSpace     FreeSpace     `json:"room,omitempty"`   // free space level of the disk
	Reason        string        `json:"reason,omitempty"` // why the node is unhealthy; "" if healthy
	Since         time.Time     `json:"since,omitzero"`   // when the node became unhealthy
}

// NodeHealth is the health report of one node, as returned by Group.Health.
type NodeHealth struct {
	Node      uint32             `json:"node"`
	Name      string             `json:"name"`
	Reachable bool               `json:"reachable"`
	Version   string             `json:"version"`
	Supports  log.ClusterVersion `json:"supports,omitempty"` // the release's newest cluster version; 0 from releases before 2.0
	Status    Status             `json:"status"`
	Ping      time.Duration      `json:"ping_ns"`
	Index     uint64             `json:"digest_index"`
	Digests   []fsm.TableDigest  `json:"digests,omitempty"`
	Reason    string             `json:"reason,omitempty"`
	Since     time.Time          `json:"since,omitzero"`
	Rollbacks []Rollback         `json:"put_back,omitempty"` // nodes known to have lost committed records, for example by a VM snapshot rollback
	Service   string             `json:"service,omitempty"`  // which critical service of the node is not running, and why; empty if all run
}

// Report is the result of comparing all nodes' table digests at the same log index.
type Report struct {
	Index   uint64        `json:"index"`
	Tables  []TableReport `json:"tables"`
	Equal   bool          `json:"equal"`   // true if every table has the same digest on all nodes that replied
	Missing []uint32      `json:"missing"` // nodes that returned no digests for this index
}

// TableReport holds each node's digest of one state machine table, and whether the digests match.
type TableReport struct {
	Table   string            `json:"table"`
	Equal   bool              `json:"equal"`
	Digests map[uint32]uint64 `json:"digests"`
}

// The names of a node's Raft logs, used for Config.Name and as directory names.
const (
	ControlLog = "control"
	MessageLog = "message"
)

// LogDir returns a log's directory (Config.Dir) within a data directory.
func LogDir(data, name string) string { return filepath.Join(data, name) }

// StateDir returns the directory of a log's state store, for store.Open.
func StateDir(data, name string) string { return filepath.Join(data, name, "state") }

// InitOptions describe a new cluster and its first node.
type InitOptions struct {
	Dir         string         // data directory; must not contain an identity yet
	ClusterName string         // display name
	Node        cluster.Member // the first node, the publisher
	Domain      string         // the first IM domain
}

// JoinOptions describe a node that wants to become a member.
type JoinOptions struct {
	Dir     string         // data directory; must not contain an identity yet
	Addr    string         // host:port of any existing member's cluster port
	Token   pki.Token      // the join token
	Node    cluster.Member // the new node's name, addresses and version
	Network mesh.Network   // network used to reach the member; nil means TCP
}
