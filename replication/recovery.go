package replication

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/log"
	"muster/replication/pki"
	"muster/store"
)

// Recovery is a plan for restoring a lost quorum by continuing without the lost nodes (DESIGN.md, "Recovery").
// PlanRecovery creates a plan in which a single stopped node survives. A Recoverer creates one in which all running
// nodes survive.
type Recovery struct {
	Node      cluster.Node   // the node that created the plan
	Survivors []cluster.Node // nodes that remain in the cluster, including the one that created the plan
	Others    []cluster.Node // the lost nodes
	Doubtful  []cluster.Node // lost nodes that may be alive: they share a site with a survivor, or took part in an interrupted recovery
	Logs      []RecoveredLog // best surviving copy of each Raft log, starting with the control log
	Files     *FileLoss      // how many uploaded files the recovery loses; nil if they were not counted

	dir string // the stopped node's data directory
}

// FileLoss counts the uploaded files that a cluster recovery loses. All is the total known to the node that plans the
// recovery. Lost is the number without a copy on a surviving node.
type FileLoss struct{ All, Lost int }

// RecoveredLog is the most advanced surviving copy of a log.
type RecoveredLog struct {
	Name      string
	Source    uint32            // ID of the node that holds this copy of the log
	Last      uint64            // index of the last record in this copy
	Time      time.Time         // time of the last entry in this copy; zero if all entries were compacted
	Ahead     map[uint32]uint64 // last known commit index of each lost node that was ahead of this copy, by node ID
	HasQuorum bool              // the survivors form a quorum, so this log needs no recovery
	Complete  bool              // true if the lost nodes did not form a quorum, so every committed record reached a survivor
}

// NodeNames returns the nodes' names as a comma-separated list.
func NodeNames(nodes []cluster.Node) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return strings.Join(names, ", ")
}

func nodeIDs(nodes []cluster.Node) []uint32 {
	ids := make([]uint32, len(nodes))
	for i, n := range nodes {
		ids[i] = n.ID
	}
	return ids
}

// PlanRecovery inspects a stopped node's data directory without changing it. Faults: Conflict (the node is running),
// NotFound (it never had a replica of the cluster state).
func PlanRecovery(dir string) (*Recovery, error) {
	id, err := pki.Load(dir)
	if err != nil {
		return nil, err
	}
	r := &Recovery{dir: dir}
	for _, name := range []string{ControlLog, MessageLog} {
		l, err := inspectLog(dir, name, id.NodeID)
		if err != nil {
			return nil, err
		}
		r.Logs = append(r.Logs, l)
	}
	db, err := store.Open(StateDir(dir, ControlLog), store.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	m, err := fsm.New(db, log.Control, cluster.Module())
	if err != nil {
		return nil, err
	}
	for _, n := range cluster.Nodes(m) {
		if n.ID == id.NodeID {
			r.Node, r.Survivors = n, []cluster.Node{n}
		} else {
			r.Others = append(r.Others, n)
		}
	}
	if r.Node.ID == 0 {
		return nil, errNoState
	}
	return r, nil
}

var errNoState = fault.New(fault.NotFound, "cluster.recover", "", "this node has no replica of the cluster state; use another node, or restore a backup")

// withLog calls fn with a stopped node's log, its last index and its current term.
func withLog(dir, name string, fn func(g *guardedLog, last, term uint64) error) error {
	own, err := openLogStore(vfs.Default, LogDir(dir, name), name, slog.Default(), nil)
	if fault.Is(err, fault.Conflict) {
		return fault.New(fault.Conflict, "cluster.recover", dir, "musterd is running on this data directory; stop it first")
	} else if err != nil {
		return err
	}
	g := offlineLog(own, own)
	snaps, err := openSnapStore(vfs.Default, filepath.Join(LogDir(dir, name), "snapshots"), slog.Default())
	if err != nil {
		return errors.Join(err, own.Close())
	}
	last, err := g.LastIndex()
	term, _ := g.GetUint64(keyTerm) // an empty log has no stored term, so 0 is used
	if snap := snaps.latest(); snap != nil {
		last, term = max(last, snap.Index), max(term, snap.Term)
	}
	if err == nil {
		err = fn(g, last, term)
	}
	return errors.Join(err, own.Close())
}

func inspectLog(dir, name string, self uint32) (out RecoveredLog, err error) {
	out = RecoveredLog{Name: name, Source: self, Ahead: map[uint32]uint64{}}
	err = withLog(dir, name, func(g *guardedLog, last, _ uint64) error {
		out.Last, out.Time = last, g.lastEntryTime(last)
		return nil
	})
	// order: the nodes are independent
	for n, end := range openWatermarks(vfs.Default, LogDir(dir, name)).byNode {
		if n != self && end.Index > out.Last {
			out.Ahead[n] = end.Index
		}
	}
	return out, err
}

// lastEntryTime returns the time of the newest entry up to index last, or zero if all entries were compacted.
func (g *guardedLog) lastEntryTime(last uint64) time.Time {
	for i := last; i > 0; i-- {
		var l raft.Log
		if g.read(i, &l) != nil {
			break
		}
		if entries, err := log.Decode(l.Data); l.Type == raft.LogCommand && err == nil && len(entries) > 0 {
			return entries[len(entries)-1].Time
		}
	}
	return time.Time{}
}

// Execute carries out a plan from PlanRecovery: it makes the stopped node the only voter of its Raft logs. The node
// removes the other nodes when it starts. Execute is idempotent.
func (r *Recovery) Execute() error {
	id, err := pki.Load(r.dir)
	if err != nil {
		return err
	}
	if _, err := saveFence(r.dir, *id, r.fence(id.Fence, map[uint32]string{id.NodeID: pki.KeyHash(id.Cert)}, "system")); err != nil {
		return err
	}
	for _, l := range slices.Backward(r.Logs) {
		err := withLog(r.dir, l.Name, func(g *guardedLog, last, term uint64) error {
			return g.forceConfiguration(l.Name, last, term+1, soleVoter(r.Node.ID))
		})
		if err != nil {
			return err
		}
		dir := LogDir(r.dir, l.Name)
		if err = os.Remove(filepath.Join(dir, watermarksFile)); err == nil || errors.Is(err, os.ErrNotExist) {
			err = markComplete(vfs.Default, dir)
		}
		if err != nil {
			return fault.Wrap(err, fault.Internal, "cluster.recover", l.Name)
		}
	}
	return nil
}

// fence returns a new pki.Fence that admits only the surviving nodes. The keys argument maps their IDs to their public
// key hashes.
func (r *Recovery) fence(earlier *pki.Fence, keys map[uint32]string, by string) *pki.Fence {
	return &pki.Fence{ID: hex.EncodeToString(pki.NewSecret(8)), Earlier: earlier.Lineage(), Survivors: keys, Lost: nodeIDs(r.Others), By: by}
}

// reachTime is the timeout for connecting to a node that may be lost.
const reachTime = 2 * time.Second

// Answering returns one of the other nodes whose cluster port accepts connections.
func (r *Recovery) Answering() (cluster.Node, bool) {
	for _, n := range r.Others {
		if conn, err := sockets.DialTimeout("tcp", n.ClusterAddr, reachTime); err == nil {
			_ = conn.Close()
			return n, true
		}
	}
	return cluster.Node{}, false
}

// forceConfiguration appends a configuration that no quorum agreed to. Raft must not be running.
//
// The indexes of the lost records are used again from here on, so the same write changes the cluster's history ID.
func (g *guardedLog) forceConfiguration(name string, last, term uint64, c raft.Configuration) error {
	records := []*raft.Log{{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}}
	if name == ControlLog {
		e := cluster.RecoveryEntry(hex.EncodeToString(pki.NewSecret(16)))
		e.Actor, e.Surface, e.Time = "system", "recover", cmp.Or(g.lastEntryTime(last), time.Unix(0, 0)) // no other clock can confirm this node's
		data, err := log.Encode([]*log.Entry{e})
		if err != nil {
			return err
		}
		records = append(records, &raft.Log{Index: last + 2, Term: term, Type: raft.LogCommand, Data: data})
	}
	err := g.SetUint64(keyTerm, term)
	if err == nil {
		err = g.store(records)
	}
	return fault.Wrap(err, fault.Internal, "cluster.recover", "")
}

// takeover is a stored instruction from a cluster recovery: at its next start, the node makes itself the only voter,
// and thus the leader, of a log.
type takeover struct {
	Term      uint64   // highest Raft term among the surviving nodes
	Survivors []uint32 // IDs of the surviving nodes; all but the new leader are non-voters until they catch up
}

// keyTakeover is the stable store key of a pending takeover.
var keyTakeover = []byte("MusterTakeover")

// takeOver makes this node the only voter if a cluster recovery has stored that instruction. It runs before Raft
// starts. The argument is the log's last index.
func (g *Group) takeOver(last uint64) error {
	text, err := g.log.Get(keyTakeover)
	if err != nil || len(text) == 0 {
		return nil // no takeover is pending
	}
	var t takeover
	if err := json.Unmarshal(text, &t); err != nil {
		return fault.Wrap(err, fault.Internal, "cluster.recover", g.cfg.Name)
	}
	g.configured = soleVoter(g.cfg.NodeID)
	for _, n := range t.Survivors {
		if id := serverID(n); n != g.cfg.NodeID {
			g.configured.Servers = append(g.configured.Servers, raft.Server{Suffrage: raft.Nonvoter, ID: id, Address: raft.ServerAddress(id)})
		}
	}
	term, _ := g.log.GetUint64(keyTerm) // a missing term counts as 0
	if err := g.log.forceConfiguration(g.cfg.Name, last, max(term, t.Term)+1, g.configured); err != nil {
		return err
	}
	if err := markComplete(g.cfg.FS, g.cfg.Dir); err != nil {
		return fault.Wrap(err, fault.Internal, "cluster.recover", g.cfg.Name)
	}
	g.cfg.Logger.Warn("recovery_takes_over", "log", g.cfg.Name, "index", last, "survivors", t.Survivors)
	return fault.Wrap(g.log.Set(keyTakeover, nil), fault.Internal, "cluster.recover", g.cfg.Name)
}
