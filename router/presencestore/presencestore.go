// Package presencestore holds each node's replica of the presence of all available sessions in the cluster.
//
// A row is the presence of one available session. The node that holds the session's connection is the row's origin, and
// only that node writes the row. The origin numbers its writes (operations) and streams them to all other nodes. A node
// that is too far behind receives a snapshot of the origin's rows instead, called a full set. The router writes and
// streams rows. Features read them and watch for changes.
//
// Invariants:
//   - All rows of an origin belong to one incarnation (run) of that node. When an incarnation is declared down, its
//     rows and those of earlier ones are removed, once. Their writes that arrive later are rejected.
//   - A session's row never replaces one with a higher claim number.
//   - OnChange callbacks are called exactly once for every change that readers can see, in order per user.
//   - The store knows how far it has applied each origin's writes (a Position). After a reconnect, only the missing
//     writes are sent.
//   - Rows are written to the Pebble database without fsync. After a crash they are streamed again.
//   - Presence stanzas are held in memory up to a limit. The rest are read from Pebble.
package presencestore

import (
	"time"

	"muster/internal/jid"
)

// Limits of the store.
const (
	DefaultResident = 128 << 20       // default memory limit for presence stanzas, in bytes; enough for about 300,000 sessions
	MaxPresence     = 512 << 10       // maximum size of a presence stanza, in bytes; twice the limit of client streams
	RecentFor       = 2 * time.Minute // how long Recent reports removed rows at least; longer than any failover
	maxRecent       = 4096            // how many recently removed presence rows each shard remembers for Store.Recent
	maxRing         = 1 << 16         // how many of this node's presence writes are buffered, so that a reconnecting node can catch up
	maxRingBytes    = 16 << 20        // maximum total size of the buffered operations, in bytes
	shardCount      = 64              // number of independently locked shards
)

// Row is the presence of one available session.
type Row struct {
	User        jid.JID // the user's bare JID
	Resource    string
	Node        uint32 // the row's origin: the node that holds the session
	Incarnation uint64 // identifies the server process that wrote the row; changes when its node restarts
	Session     uint64 // session ID; 0 for account-level presence, which has no client to deliver stanzas to
	Claims      uint64 // the session's claim number
	Version     uint64 // sequence number of this write in the writing node's replication stream
	Priority    int8
	Since       time.Time // when this presence was published
	Lingers     bool      // if the session's node fails, the session stays online for a grace period, so that the client can resume elsewhere
	Presence    []byte    // the broadcast stanza in canonical form, with the full JID in 'from' and no 'to'; immutable
}

// Change describes a change in the presence of one resource, as seen by this node.
type Change struct {
	User          jid.JID
	Resource      string
	Before, After *Row   // nil if there is no row before or after the change; immutable
	Unavailable   []byte // for a removal, the client's unavailable presence as canonical XML; nil if it sent none
}

// Gone records that a resource recently went offline.
type Gone struct {
	Resource string
	At       time.Time
	until    time.Time // when Store.Recent stops reporting it
}

// Position identifies one write in the sequence of presence writes that a node replicates to the other nodes.
type Position struct {
	Incarnation, Sequence uint64
}
