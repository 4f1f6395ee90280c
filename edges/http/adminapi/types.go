// Package adminapi defines the JSON types of a node's administrative socket, and the client that the CLI uses.
//
// Callers: edges/http serves the API, cmd/internal/node/operate implements it, and cmd/muster and cmd/internal/demo are
// its clients. Invariants: fields are only ever added; durations are in milliseconds, as their names indicate;
// passwords are sent only over the socket, which only its owner can open, and never appear in a response.
package adminapi

import (
	"time"

	"muster/fsm/config"
	"muster/internal/storage/forecast"
	"muster/monitor"
	"muster/monitor/health"
)

// SocketName is the socket's file name in the data folder.
const SocketName = "admin.sock"

// MaxBatch is how many users or contacts one request may bring.
const MaxBatch = 500

// Error is the body of every answer that is not 2xx.
type Error struct {
	Code string `json:"code"` // name of a fault code, "not-found"
	Text string `json:"text"` // what is wrong and what to do

	Field string `json:"field,omitempty"` // of the input, if it is that which is refused
	Loss  string `json:"loss,omitempty"`  // what the request deletes if it is repeated with confirm=true
}

// Done is the answer of a change.
type Done struct {
	Index uint64 `json:"index,omitempty"` // log index of the change; this node has applied it
	Count int    `json:"count,omitempty"` // how many subjects changed, where that is of interest

	Warning string `json:"warning,omitempty"` // why the change does not take effect yet, or a side effect

	Sessions int  `json:"sessions,omitempty"` // that the user had when the password was changed
	Kept     bool `json:"kept,omitempty"`     // and that go on

	RestorableUntil time.Time `json:"restorable_until,omitzero"` // of a deleted user

	Uncounted []string `json:"uncounted,omitempty"` // nodes that did not say how many sessions the user had there
}

// Verifier is a SCRAM verifier (RFC 5802 section 3).
type Verifier struct {
	Iterations int    `json:"iterations"`
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`

	PreparedStoredKey []byte `json:"prepared_stored_key,omitempty"` // of the password as SASLprep makes it, where that differs
	PreparedServerKey []byte `json:"prepared_server_key,omitempty"`
}

// NewUser is a user to create, with a password or with both verifiers.
type NewUser struct {
	JID         string    `json:"jid"`
	Password    string    `json:"password,omitempty"`
	SHA256      *Verifier `json:"sha256,omitempty"`
	SHA1        *Verifier `json:"sha1,omitempty"`
	DisplayName string    `json:"display_name,omitempty"`
	Email       string    `json:"email,omitempty"`
	Admin       bool      `json:"admin,omitempty"`
	Disabled    bool      `json:"disabled,omitempty"`  // neither IM nor presence
	Directory   bool      `json:"directory,omitempty"` // no password here: the one of the company's directory counts
}

// Names are a user's name and e-mail address; what is empty stays as it is.
type Names struct {
	JID         string `json:"jid"`
	DisplayName string `json:"display_name,omitempty"`
	Email       string `json:"email,omitempty"`
}

// Outcome is what became of one subject of a batch, in the order of the request.
type Outcome struct {
	Subject string `json:"subject"`
	Code    string `json:"code,omitempty"` // "" for success, else a fault code's name: "conflict" exists already
	Text    string `json:"text,omitempty"`
	Warning string `json:"warning,omitempty"` // about a success
	Waiting bool   `json:"waiting,omitempty"` // of a new user: see User.Waiting
}

// User is one user as shown.
type User struct {
	JID             string    `json:"jid"`
	DisplayName     string    `json:"display_name,omitempty"`
	Email           string    `json:"email,omitempty"`
	IM              bool      `json:"im"`
	Presence        bool      `json:"presence"`
	Admin           bool      `json:"admin"`
	Created         time.Time `json:"created"`
	Home            string    `json:"home,omitempty"`   // node name
	Backup          string    `json:"backup,omitempty"` // node name
	Sessions        []Session `json:"sessions,omitempty"`
	Password        bool      `json:"password"`                   // has one here
	Directory       bool      `json:"directory"`                  // has none here, and so that of the company's directory
	Attached        bool      `json:"attached,omitempty"`         // the LDAP entry governs the account despite its local password
	Suspended       string    `json:"suspended,omitempty"`        // status of the LDAP entry: disabled, missing or replaced
	EmailUnverified bool      `json:"email_unverified,omitempty"` // the email address is not a login name: help desk set it, or LDAP withdrew it
	Bot             bool      `json:"bot,omitempty"`              // a bot account, which cannot log in
	Waiting         bool      `json:"waiting,omitempty"`          // of one user that is shown: no sessions or messages yet, because those of the JID's previous holder are being moved
	Access          *Logins   `json:"access,omitempty"`           // of one user that is shown
	LastLogin       time.Time `json:"last_login,omitzero"`        // the same; unlike Access, it outlasts the node
	Phones          []Phone   `json:"phones,omitempty"`           // the same
}

// LastLoginUnlisted reports whether Access lacks the last login, as after a rename or the loss of a node.
func (u User) LastLoginUnlisted() bool {
	listed := u.Access != nil && len(u.Access.Logins) > 0 && !u.Access.Logins[0].At.Before(u.LastLogin)
	return !u.LastLogin.IsZero() && !listed
}

// Phone is a line or device that a user has at the call manager.
type Phone struct {
	Number      string `json:"number,omitempty"`
	Partition   string `json:"partition,omitempty"`
	Device      string `json:"device,omitempty"`
	Description string `json:"description,omitempty"`
	Presence    bool   `json:"presence"` // the call manager says that it tells of the user's presence
}

// UserPage is a page of users in order of address.
type UserPage struct {
	Users []User `json:"users"`
	Next  string `json:"next,omitempty"` // pass as after for the next page; "" at the end
}

// UserChange changes what is not nil.
type UserChange struct {
	IM          *bool   `json:"im,omitempty"`
	Presence    *bool   `json:"presence,omitempty"`
	Admin       *bool   `json:"admin,omitempty"`
	DisplayName *string `json:"display_name,omitempty"`
	Email       *string `json:"email,omitempty"`
	Password    *string `json:"password,omitempty"`

	KeepSessions bool `json:"keep_sessions,omitempty"` // with Password: sessions and tokens of the old one go on
	Directory    bool `json:"directory,omitempty"`     // the password here is forgotten, that of the company's directory counts
}

// Pair is a contact to create. Unless OneWay is set, each is in the other's roster and both are subscribed.
type Pair struct {
	User    string `json:"user"`
	Contact string `json:"contact"`

	Name   string   `json:"name,omitempty"` // of the contact, in the user's roster
	Groups []string `json:"groups,omitempty"`
	OneWay bool     `json:"one_way,omitempty"` // only the user is subscribed; the contact may be external
}

// Setting is a setting with its declaration.
type Setting struct {
	config.Declaration
	Value  string `json:"value"`
	Source string `json:"source"` // "default", "cluster" or "node"

	InWords string `json:"in_words,omitempty"` // a duration or size other than 0, such as "6 minutes"
}

// SettingChange sets a setting's value, for one node or (Node "") the cluster.
type SettingChange struct {
	Value string `json:"value" scalar:""` // requests may also send a number or a boolean
	Node  string `json:"node,omitempty"`
}

// Group is a presence redundancy group.
type Group struct {
	Name  string   `json:"name"`
	Nodes []string `json:"nodes"`
	HA    bool     `json:"ha"` // users have a backup node
}

// Assign names users and the node that shall be their home; "" lets the mode choose.
type Assign struct {
	Users    []string `json:"users"`
	Node     string   `json:"node,omitempty"`
	Unassign bool     `json:"unassign,omitempty"`
}

// Token is an invitation for a new node.
type Token struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
	Address string    `json:"address"` // cluster port to join at
}

// Node is a member of the cluster.
type Node struct {
	ID        uint32            `json:"id"`
	Name      string            `json:"name"`
	Address   string            `json:"address"` // of the cluster port
	Listeners map[string]string `json:"listeners,omitempty"`
	Publisher bool              `json:"publisher"`
	Up        bool              `json:"up"`
	Since     time.Time         `json:"since"`
	Group     string            `json:"group,omitempty"`
	Software  string            `json:"software,omitempty"`
	Users     int               `json:"users"` // whose home it is
	Site      string            `json:"site,omitempty"`
	Witness   bool              `json:"witness,omitempty"`
	Withdrawn string            `json:"withdrawn,omitempty"` // why it is not up although it is running
	Draining  bool              `json:"draining,omitempty"`  // it accepts no new clients
}

// Service is the state of one service of the node that answers.
type Service struct {
	Name      string         `json:"name"`
	State     string         `json:"state"`
	Reason    string         `json:"reason,omitempty"`
	Since     time.Time      `json:"since"`
	Needs     []monitor.Gate `json:"needs,omitempty"`
	Essential bool           `json:"essential"` // cannot be stopped
}

// Services is the state of a node's services.
type Services struct {
	Node     string         `json:"node"`
	Services []Service      `json:"services"`
	Alarms   []health.Alarm `json:"alarms,omitempty"`
}

// Alarms has the cluster's active alarms, and the recent history that a node has seen.
type Alarms struct {
	Node    string           `json:"node"`
	Active  []health.Alarm   `json:"active"`
	Silent  []health.Silence `json:"silent,omitempty"` // nodes whose current alarms are unknown
	History []health.Event   `json:"history"`
}

// Session is one connected client.
type Session struct {
	JID      string    `json:"jid"` // full
	Node     string    `json:"node"`
	Since    time.Time `json:"since"`
	Priority int       `json:"priority"`
	Show     string    `json:"show,omitempty"`   // of its presence (RFC 6121 section 4.7.2.1); "": available
	Status   string    `json:"status,omitempty"` // what the user says about it
	Client   string    `json:"client,omitempty"` // its software, if that is known
}

// Sessions are the available sessions of the cluster as this node knows them.
type Sessions struct {
	Sessions []Session `json:"sessions"`
	More     bool      `json:"more,omitempty"` // there are more than were asked for
}

// Status is a summary of the cluster as one node sees it.
type Status struct {
	Node      string `json:"node"`
	Version   string `json:"version"`
	Cluster   string `json:"cluster"`
	ClusterID string `json:"cluster_id"`
	monitor.NodeVerdict
	Complete bool              `json:"complete"` // all nodes run one release and have caught up
	Missing  string            `json:"missing,omitempty"`
	Restored bool              `json:"restore_unconfirmed,omitempty"` // restored from a backup and not confirmed yet
	Domains  []string          `json:"domains"`
	Users    int               `json:"users"`
	Sessions int               `json:"sessions"` // available, in the cluster
	Mode     string            `json:"mode"`     // of user assignment
	Groups   []Group           `json:"groups"`
	Nodes    []ReplicationNode `json:"nodes"` // as to the control log
	Logs     []LogReplication  `json:"logs"`  // the logs beside the control log
	Certs    []Certificate     `json:"certificates"`
	Alarms   []health.Alarm    `json:"alarms"`
	Silent   []health.Silence  `json:"silent,omitempty"` // nodes whose current alarms are unknown

	Disk       *forecast.Forecast `json:"disk_forecast,omitempty"` // of this node
	FIPSModule string             `json:"fips_module,omitempty"`   // version of Go's cryptographic module, if this node runs in FIPS mode
}

// Certificate is a certificate in use.
type Certificate struct {
	For      string    `json:"for,omitempty"`  // who sees it: "clients", "mutual TLS", "other nodes", "the cluster's authority"
	File     string    `json:"file,omitempty"` // that it was read from
	Names    []string  `json:"names"`
	NotAfter time.Time `json:"not_after"`
	Problem  string    `json:"problem,omitempty"`
	Notes    []string  `json:"notes,omitempty"` // what was unusual about its files, and is right in what clients see

	Issuer      string `json:"issuer,omitempty"`
	Fingerprint string `json:"fingerprint,omitempty"` // SHA-256 over the certificate, in hex
	Given       bool   `json:"given,omitempty"`       // administrators gave it to the cluster; it is in no file of theirs
}

// NodeCertificates are the certificates that a node uses.
type NodeCertificates struct {
	Node         string        `json:"node"`
	Certificates []Certificate `json:"certificates"` // null: the node does not answer, or its release does not tell
}

// NewCertificate is a certificate with its key, in any form in which authorities and programs write them.
type NewCertificate struct {
	File        string `json:"file,omitempty"` // what the certificate's file was called, for messages
	Certificate []byte `json:"certificate"`
	KeyFile     string `json:"key_file,omitempty"`
	Key         []byte `json:"key,omitempty"` // not needed if the certificate's file holds it too
	Passphrase  string `json:"passphrase,omitempty"`
	Node        string `json:"node,omitempty"`   // that shall use it; "": all
	Anyway      bool   `json:"anyway,omitempty"` // also if clients would refuse it

	Chain    []byte `json:"chain,omitempty"`    // intermediate CA certificates, if Certificate lacks them
	Fallback bool   `json:"fallback,omitempty"` // only for nodes with a temporary certificate, and only if none is installed
}

// CheckedCertificate says what was understood of a NewCertificate, and how clients would take it.
type CheckedCertificate struct {
	Certificate
	NotBefore time.Time     `json:"not_before"`
	Key       string        `json:"key"`     // its kind: "ECDSA P-256"
	Chain     []ChainMember `json:"chain"`   // who vouches for it, as clients get it
	Refused   bool          `json:"refused"` // clients would refuse it

	Missing []string `json:"missing,omitempty"` // names that the cluster uses and the certificate lacks
}

// ChainMember is a certificate that clients get with the server's own.
type ChainMember struct {
	Name     string    `json:"name"`
	NotAfter time.Time `json:"not_after"`
}

// ReplicationNode is one node's replication health, as to one log.
type ReplicationNode struct {
	ID            uint32    `json:"id"`
	Name          string    `json:"name"`
	Address       string    `json:"address"`
	Publisher     bool      `json:"publisher"`
	Up            bool      `json:"up"` // as the control log says
	Role          string    `json:"role"`
	Voter         bool      `json:"voter"`
	Term          uint64    `json:"term"`
	Commit        uint64    `json:"commit"`
	Applied       uint64    `json:"applied"`
	Lag           uint64    `json:"lag"`             // entries that the cluster has committed and this node has not applied
	LastContactMS float64   `json:"last_contact_ms"` // since it heard the leader
	PingMS        float64   `json:"ping_ms"`
	DigestIndex   uint64    `json:"digest_index"`
	Digest        string    `json:"digest"` // over all tables at DigestIndex
	Version       string    `json:"version"`
	DiskP99MS     float64   `json:"disk_p99_ms"`
	DiskBytes     int64     `json:"disk_bytes"` // of the log's folder: log, state, snapshots; measured every 10 s
	SnapshotIndex uint64    `json:"snapshot_index"`
	Reachable     bool      `json:"reachable"`
	Monitor       bool      `json:"monitor"` // its replication reports nothing wrong
	State         int       `json:"state"`   // 0 to 4, the reference product's Replicate_State
	Detail        string    `json:"detail"`  // what State means
	Reason        string    `json:"reason,omitempty"`
	Since         time.Time `json:"since,omitzero"`
}

// Replication is the replication health of the cluster as one node sees it.
type Replication struct {
	Time    time.Time         `json:"time"`
	Node    string            `json:"node"`
	Cluster string            `json:"cluster"`
	Version string            `json:"version"`
	Leader  string            `json:"leader,omitempty"`
	State   int               `json:"state"` // the worst of the nodes', over all logs
	Tables  int               `json:"tables"`
	Equal   bool              `json:"equal"` // all digests that could be compared agree
	Differ  []string          `json:"differ,omitempty"`
	Nodes   []ReplicationNode `json:"nodes"` // as to the control log, as are leader and tables
	Logs    []LogReplication  `json:"logs"`  // the logs beside the control log

	monitor.NodeVerdict          // of the answering node
	Problems            []string `json:"problems,omitempty"` // why the answering node has no quorum, lags, diverges or cannot serve

	Alarms []health.Alarm   `json:"alarms"`           // of all nodes
	Silent []health.Silence `json:"silent,omitempty"` // nodes whose current alarms are unknown
}

// Unreachable returns the names of the nodes that did not answer, so that their tables were not compared.
func (r Replication) Unreachable() (names []string) {
	for _, n := range r.Nodes {
		if !n.Reachable {
			names = append(names, n.Name)
		}
	}
	return names
}

// LogReplication is the replication health of one log beside the control log.
type LogReplication struct {
	Log    string            `json:"log"` // "message"
	Leader string            `json:"leader,omitempty"`
	Tables int               `json:"tables"`
	Equal  bool              `json:"equal"`
	Differ []string          `json:"differ,omitempty"`
	Nodes  []ReplicationNode `json:"nodes"`
}

// Digests compares all tables of a log of all nodes at one index.
type Digests struct {
	Log     string        `json:"log"`
	Index   uint64        `json:"index"`
	Equal   bool          `json:"equal"`
	Missing []string      `json:"missing,omitempty"` // nodes that gave no answer
	Tables  []TableDigest `json:"tables"`
	Logs    []Digests     `json:"logs,omitempty"` // of the control log's answer: the other logs
}

// TableDigest is one table of Digests.
type TableDigest struct {
	Table   string            `json:"table"`
	Equal   bool              `json:"equal"`
	Digests map[string]string `json:"digests"` // node name → digest
}

// HA is the state of high availability as one node sees it, and how it came to be.
type HA struct {
	Time      time.Time                   `json:"time"`
	Node      string                      `json:"node"`
	Unheard   string                      `json:"unheard,omitempty"`  // why all this may be outdated
	OneMore   string                      `json:"one_more,omitempty"` // what the loss of one more node would cost the cluster; "": it would go on
	Tolerance monitor.Tolerance           `json:"tolerance"`          // the node and site failures that the cluster survives now
	Groups    []monitor.GroupAvailability `json:"groups"`
	Nodes     []monitor.NodeAvailability  `json:"nodes"`
	Rebalance *Rebalance                  `json:"rebalance,omitempty"` // the standing order; nil: there is none
	History   []HATransition              `json:"history"`             // the latest transitions, oldest first

	monitor.NodeVerdict // of the answering node
}

// HATransition is a line of the history of failovers.
type HATransition struct {
	At     time.Time `json:"at"`
	Node   string    `json:"node"`
	Event  string    `json:"event"` // "failed over", "started again", "falling back", "returned"
	Reason string    `json:"reason"`
	By     string    `json:"by,omitempty"` // actor
	Detail string    `json:"detail,omitempty"`
}

// Rebalance is a rebalancing in the background.
type Rebalance struct {
	Left  int       `json:"left"` // users to move
	Rate  int       `json:"rate"` // at most, users a second
	Since time.Time `json:"since"`
	By    string    `json:"by,omitempty"`
}

// BackupRequest asks for a backup; the answer is the encrypted stream.
type BackupRequest struct {
	Passphrase string `json:"passphrase"`
	NoMessages bool   `json:"no_messages,omitempty"` // leave archives and waiting messages out
	Files      *bool  `json:"files,omitempty"`       // include uploaded files; nil: true
}

// Event is a part of the state, sent when it differs from what was sent of that name before.
type Event struct {
	Name string
	Data any // as JSON
}
