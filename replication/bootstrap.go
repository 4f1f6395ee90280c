package replication

import (
	"encoding/hex"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/replication/pki"
)

// Init bootstraps a single-node cluster in an empty data directory. It creates the cluster ID, CA, cluster key, node
// identity and the first records of both logs, which the node commits when it starts. The control log's record holds
// the cluster, the first node, the IM domain and the secrets.
func Init(opts InitOptions) (*pki.Identity, error) {
	if err := CreateDataDir(opts.Dir); err != nil {
		return nil, err
	}
	domain, err := jid.Parse(opts.Domain)
	if err != nil || !domain.IsDomain() {
		return nil, fault.New(fault.BadRequest, "replication.init", opts.Domain, "the IM domain is not a valid domain name")
	}
	f, err := NewBootstrap(opts.ClusterName, opts.Node, 1, "")
	if err != nil {
		return nil, err
	}
	if err := SeedLog(opts.Dir, MessageLog, 1, MessageSeed()); err != nil {
		return nil, err
	}
	if err := SeedLog(opts.Dir, ControlLog, 1, append(f.Entries, config.AddDomainEntry(domain.String()))); err != nil {
		return nil, err
	}
	return f.Identity, f.Identity.Save(opts.Dir)
}

// Bootstrap holds a new cluster's first node identity and initial log entries.
type Bootstrap struct {
	Identity *pki.Identity
	Entries  []*log.Entry // the cluster.init entry, followed by the entries that store the cluster's secrets
}

// NewBootstrap creates the CA, the keys and the first node's identity for a new cluster. The replaces argument is the
// ID of the cluster whose backup is being restored, or "" if this is not a restore.
func NewBootstrap(name string, first cluster.Member, node uint32, replaces string) (*Bootstrap, error) {
	return NewBootstrapWithKey(name, first, node, replaces, pki.NewSecret(pki.KeySize))
}

// NewBootstrapWithKey is NewBootstrap with a given cluster key. A restore reuses the key, because credentials derive
// from it.
func NewBootstrapWithKey(name string, first cluster.Member, node uint32, replaces string, key pki.Secret) (*Bootstrap, error) {
	if err := cluster.CheckFirstNode(first); err != nil {
		return nil, err
	}
	now := time.Now()
	id := &pki.Identity{ClusterID: hex.EncodeToString(pki.NewSecret(16)), NodeID: node, Name: first.Name, ClusterKey: key}
	ca, err := pki.NewCA(id.ClusterID, now)
	if err != nil {
		return nil, err
	}
	id.CA = ca.Cert
	if err := id.Certify(ca, now); err != nil {
		return nil, err
	}
	sealed, err := ca.SealedKey(id.ClusterKey)
	if err != nil {
		return nil, err
	}
	f := &Bootstrap{Identity: id, Entries: []*log.Entry{
		cluster.InitEntry(cluster.Init{ID: id.ClusterID, Name: name, CACert: ca.PEM(), Node: first, Replaces: replaces}),
		cluster.SecretEntry(pki.SecretCAKey, sealed),
		cluster.SecretEntry(pki.SecretFakeSalt, pki.NewSecret(32)),
	}}
	for _, e := range f.Entries {
		e.Node, e.Time, e.Actor, e.Surface = node, now, "system", "system"
	}
	return f, nil
}

// CreateDataDir creates a data directory and its log directories. It fails if the directory is already in use.
func CreateDataDir(dir string) error {
	if pki.Exists(dir) {
		return fault.New(fault.Conflict, "replication.init", dir, "this data directory already belongs to a cluster; choose another, or empty it")
	}
	logs := []string{LogDir(dir, ControlLog), LogDir(dir, MessageLog)}
	for _, d := range logs {
		if left, err := os.ReadDir(d); err == nil && len(left) > 0 {
			return fault.New(fault.Conflict, "replication.init", dir, "this data directory contains files from an interrupted setup; empty it")
		}
	}
	for _, d := range append([]string{dir}, logs...) {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return &fault.Error{Code: fault.Internal, Op: "replication.init", Subject: d, Text: "the data directory cannot be created", Err: err}
		}
	}
	return nil
}

// SeedLog initializes the named Raft log in a data directory. Index 1 is a configuration with the given node as the
// only voter. The given entries, if any, follow as one record.
func SeedLog(data, name string, node uint32, entries []*log.Entry) error {
	return seed(data, name, func(g *guardedLog) error { return bootstrapLog(g, node, entries...) })
}

// SeedSnapshot initializes a log from a checkpoint directory, which it moves. The checkpoint becomes a snapshot at
// index with node as the only voter, followed by one record per element of records. The node restores the snapshot when
// it starts.
func SeedSnapshot(data, name, checkpoint string, index uint64, node uint32, records [][]*log.Entry) error {
	snaps, err := openSnapStore(vfs.Default, filepath.Join(LogDir(data, name), "snapshots"), slog.Default())
	if err != nil {
		return err
	}
	sink, err := snaps.Create(1, index, 1, soleVoter(node), index, nil)
	if err == nil {
		err = sink.(*snapSink).adopt(checkpoint, index)
	}
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		return fault.Wrap(err, fault.Internal, "replication.seed", data)
	}
	var logs []*raft.Log
	for i, entries := range records {
		record, err := log.Encode(entries)
		if err != nil {
			return err
		}
		logs = append(logs, &raft.Log{Index: index + 1 + uint64(i), Term: 1, Type: raft.LogCommand, Data: record})
	}
	return seed(data, name, func(g *guardedLog) error { return beginLog(g, logs) })
}

func seed(data, name string, fn func(*guardedLog) error) error {
	own, err := openLogStore(vfs.Default, LogDir(data, name), name, slog.Default(), nil)
	if err != nil {
		return err
	}
	return errors.Join(fn(offlineLog(own, own)), own.Close())
}

// offlineLog returns a guardedLog for use while no group is running. Failures are returned and do not terminate the
// process.
func offlineLog(logs raft.LogStore, stable raft.StableStore) *guardedLog {
	return &guardedLog{logs: logs, stable: stable,
		watch: &watchdog{timing: defaultTiming, problems: &problemSet{}, silence: func(bool) {}, exit: func(string) {}}}
}

// bootstrapLog writes the first records of a new log: a configuration with one
// voter and, if there are any, the first entries as one record. The node
// commits them when it starts.
func bootstrapLog(g *guardedLog, node uint32, entries ...*log.Entry) error {
	records := []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(soleVoter(node))}}
	if len(entries) > 0 {
		data, err := log.Encode(entries)
		if err != nil {
			return err
		}
		records = append(records, &raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: data})
	}
	return beginLog(g, records)
}

func soleVoter(node uint32) raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: serverID(node), Address: raft.ServerAddress(serverID(node))}}}
}

func beginLog(g *guardedLog, records []*raft.Log) error {
	if last, err := g.LastIndex(); err != nil || last != 0 {
		return fault.New(fault.Conflict, "replication.init", "", "the data directory already contains a Raft log; choose an empty directory")
	}
	if err := g.SetUint64(keyTerm, 1); err != nil {
		return fault.Wrap(err, fault.Internal, "replication.init", "")
	}
	return fault.Wrap(g.StoreLogs(records), fault.Internal, "replication.init", "")
}

// keyTerm is the Raft library's stable store key for the current term.
var keyTerm = []byte("CurrentTerm")
