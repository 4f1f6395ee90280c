// Package peeringapi declares the operations on peer clusters, with their inputs and results.
// Package feature/peering implements them.
package peeringapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpInvite = operation.Declare[Invite, Invitation]("peer.invite", operation.Administrator,
		"Create a one-time token with which another cluster becomes a peer.", operation.Commits)
	OpAdd = operation.Declare[Add, Added]("peer.add", operation.Administrator,
		"Pair with the cluster that created a peering token. The CLI prompts for the token, or reads it from standard input.", operation.Changes)
	OpRemove = operation.Declare[Removal, Removed]("peer.remove", operation.Administrator,
		"Remove a peer cluster, close its connections and delete this cluster's copy of its user list.", operation.Changes,
		operation.Destroys("This permanently deletes the pairing and this cluster's copy of the peer's user list."))
	OpSync = operation.Declare[Named, Synced]("peer.sync", operation.Administrator,
		"Fetch a peer's complete user directory again.", operation.Changes)
	OpStatus = operation.Declare[struct{}, Status]("peer.status", operation.Reader,
		"Show the peer clusters with the state of DNS, TCP, TLS and directory sync.")
)

// Synced is the result of peer.sync.
type Synced struct {
	Peer    string `json:"peer"`
	Users   int    `json:"users"`
	Changes int    `json:"changes"`
}

// Invite is the input of peer.invite.
type Invite struct {
	LocalName string `json:"local_name" label:"Name of this cluster" optional:"" help:"Name by which peer clusters know this cluster, such as emea. Default: the name used so far, or else the cluster name."`
	Minutes   int    `json:"minutes" label:"Validity in minutes" optional:"" help:"Lifetime of the token in minutes, at most 10080. 0 or omitted: 60."`
}

// Invitation is the result of peer.invite.
type Invitation struct {
	LocalName string    `json:"local_name"`
	Address   string    `json:"address"`
	Token     string    `json:"token"`
	Expires   time.Time `json:"expires"`
	Command   string    `json:"command"` // to run on the other cluster, which prompts for the token
}

// Add is the input of peer.add.
type Add struct {
	Address   string `json:"address" label:"Address" arg:"" help:"FQDN or IP address of a node of the other cluster, with its cluster port."`
	Token     string `json:"token" label:"Token" required:"" secret:"" help:"Token that muster peer invite printed on the other cluster."`
	LocalName string `json:"local_name" label:"Name of this cluster" optional:"" help:"Name by which peer clusters know this cluster, such as emea. Default: the name used so far, or else the cluster name."`
}

// Added is the result of peer.add.
type Added struct {
	Peer      string   `json:"peer"`
	LocalName string   `json:"local_name"`
	Domains   []string `json:"domains"`
	Addresses []string `json:"addresses"`
}

// Named is the input of operations on one peer.
type Named struct {
	Peer string `json:"peer" label:"Peer" arg:"" help:"Name of the peer."`
}

// Removed is the result of peer.remove.
type Removed struct {
	operation.Sentence
	Peer string `json:"peer"`
}

// Removal is the input of peer.remove.
type Removal struct {
	Peer           string `json:"peer" label:"Peer" arg:"" help:"Name of the peer."`
	AcceptFileLoss bool   `json:"accept_file_loss" label:"Remove the peer even if this deletes files that the peer's compliance records or legal holds require" help:"Remove the peer even if that deletes files which its compliance records or legal holds require."`
}

// Status is the result of peer.status.
type Status struct {
	operation.Remark
	LocalName  string `json:"local_name"`
	SyncAgent  string `json:"sync_agent"` // the node that runs it
	Duplicates int    `json:"duplicates"`
	operation.Verdict
	Peers []PeerStatus `json:"peers"`
}

// PeerStatus summarizes the connections from all nodes to all nodes of a peer, and the directory sync.
type PeerStatus struct {
	Peer     string    `json:"peer"`
	Domains  []string  `json:"domains"`
	Nodes    int       `json:"nodes"`
	Users    int       `json:"users"`
	DNS      string    `json:"dns"`
	TCP      string    `json:"tcp"`
	TLS      string    `json:"tls"`
	Sync     string    `json:"sync"`
	Verified time.Time `json:"verified,omitzero"` // when the directory's digests last matched
	Problem  string    `json:"problem"`
}
