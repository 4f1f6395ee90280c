// Package backupfile names and writes the backup files in a directory, and defines the result of verifying one.
//
// Callers: cmd/muster writes backup files, feature/operations/backups retains and verifies a node's backups, and the web console
// lists them. Invariants: a file gets its final name only when it is complete and on disk; a name
// never escapes its directory.
package backupfile

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
)

// Ending is what the names of backups end with.
const Ending = ".mbk"

// MinPassphrase is the shortest passphrase that a backup is made with, in bytes.
const MinPassphrase = 8

// timeInName is how the time stands in the names of backups; such names sort by it.
const timeInName = "20060102-150405"

// TempPrefix begins the name of a file that is being written.
const TempPrefix = ".backup-"

const tagSize = 8

// Tag returns the part of a cluster ID that file names contain.
func Tag(clusterID string) string { return clusterID[:min(len(clusterID), tagSize)] }

// TaggedName is Name with the cluster's tag, which distinguishes clusters of the same name.
func TaggedName(cluster, clusterID string, at time.Time) string {
	return strings.TrimSuffix(Name(cluster, at), Ending) + "-" + Tag(clusterID) + Ending
}

// Name is what a backup of a cluster is called.
func Name(cluster string, at time.Time) string {
	return begin(cluster) + at.UTC().Format(timeInName) + Ending
}

func begin(cluster string) string { return "muster-" + strings.Map(plain, cluster) + "-" }

// plain keeps what every file system takes.
func plain(r rune) rune {
	if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
		return r
	}
	return '-'
}

// Named reports whether a name is one that Name makes for a cluster.
func Named(name, cluster string) bool {
	of, ok := Parse(name)
	return ok && of.Cluster == strings.Map(plain, cluster)
}

// Label is what a generated name says.
type Label struct {
	Cluster string
	Time    time.Time
	Tag     string // "": none
}

// Parse reads a name that Name or TaggedName made.
func Parse(name string) (l Label, ok bool) {
	rest, ours := strings.CutPrefix(name, "muster-")
	rest, complete := strings.CutSuffix(rest, Ending)
	if i := len(rest) - tagSize; i > 0 && rest[i-1] == '-' && strings.Trim(rest[i:], "0123456789abcdef") == "" {
		rest, l.Tag = rest[:i-1], rest[i:]
	}
	split := len(rest) - len("-"+timeInName)
	if !ours || !complete || split < 0 {
		return Label{}, false
	}
	at, err := time.Parse("-"+timeInName, rest[split:])
	if err != nil {
		return Label{}, false
	}
	return Label{rest[:split], at, l.Tag}, true
}

// TimeOf returns the time in a generated name, which survives copying. It is zero for other names.
func TimeOf(name string) time.Time {
	l, _ := Parse(name)
	return l.Time
}

// Valid reports whether a name can be that of a complete backup, and stays in its directory.
func Valid(name string) bool {
	return strings.HasSuffix(name, Ending) && !strings.HasPrefix(name, ".") && !strings.Contains(name, "/")
}

// Write has a file made beside its place and moves it there when it is complete
// and on disk. Whatever ends it earlier leaves nothing of it.
func Write(path string, content func(io.Writer) error) error {
	dir := filepath.Dir(path)
	tmp, err := os.CreateTemp(dir, TempPrefix+"*")
	if err != nil {
		return &fault.Error{Code: fault.Forbidden, Op: "backup", Subject: path, Text: "cannot write to " + dir, Err: err}
	}
	defer os.Remove(tmp.Name()) // after the rename there is nothing of that name
	err = content(&syncingWriter{file: tmp})
	err = errors.Join(err, tmp.Sync(), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), path)
	}
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync() // makes the name durable; some network file systems refuse it
		d.Close()
	}
	return err
}

// File is a backup in a node's folder.
type File struct {
	Name    string    `json:"name"`
	Node    string    `json:"node"`
	Remote  string    `json:"remote,omitempty"` // URL of the destination that holds it; Node can read it there
	Bytes   int64     `json:"bytes"`
	Written time.Time `json:"written"`
	Partial bool      `json:"partial,omitempty"` // it is being written
	Handed  bool      `json:"handed,omitempty"`  // it came for its check, and is not kept
	Check   *Check    `json:"check,omitempty"`   // the latest; nil: none

	Restorable *Range `json:"restorable,omitempty"` // with the archived log; nil: only the backup itself

	Needs string `json:"needs,omitempty"` // the directory of shared files without which it does not restore; "": none

	// LockUnknown is set if the S3 server did not say whether the shared files that it reuses are under Object Lock.
	LockUnknown bool `json:"lock_unknown,omitempty"`

	Kind  Kind      `json:"kind,omitempty"` // "": not in the repository's catalog
	Taken time.Time `json:"taken,omitzero"` // when it was started; unlike Written, it survives copying

	Owner   string   `json:"owner,omitempty"`   // tag of the cluster that wrote it; "": unknown
	Foreign bool     `json:"foreign,omitempty"` // it belongs to another cluster
	Nodes   []string `json:"nodes,omitempty"`   // that share its directory, if there are several
}

// Kind says why a stored backup was written, which decides when it expires.
type Kind string

// The kinds.
const (
	Scheduled Kind = "scheduled"
	Manual    Kind = "manual"
	Adopted   Kind = "adopted" // it precedes the repository, and may be either
)

// Location returns the URL or the nodes that hold the backup.
func (f File) Location() string { return cmp.Or(f.Remote, strings.Join(f.Nodes, ", "), f.Node) }

// Range is a span of time, including both ends.
type Range struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// Result is what a check found out.
type Result string

// The results.
const (
	Running   Result = "running"
	Whole     Result = "whole"     // it can be restored
	Damaged   Result = "damaged"   // it cannot
	Locked    Result = "locked"    // the passphrase does not open it, or its beginning is damaged
	Unchecked Result = "unchecked" // the check itself failed
)

// Check is the check of a backup.
type Check struct {
	Result   Result    `json:"result"`
	Problem  string    `json:"problem,omitempty"`
	By       string    `json:"by"` // "": an automatic check, which unpacks nothing
	Begun    time.Time `json:"begun"`
	Ended    time.Time `json:"ended,omitzero"`
	Done     int64     `json:"done"`  // bytes that were read,
	Total    int64     `json:"total"` // of so many; 0: not known yet
	Contents *Contents `json:"contents,omitempty"`
}

// AsOf returns the time by which checks of one file are ordered. A pass says nothing about damage that occurs while it
// reads, and a running check is the latest.
func (c *Check) AsOf() time.Time {
	switch c.Result {
	case Whole:
		return c.Begun
	case Running:
		return c.Begun.AddDate(1, 0, 0)
	}
	return c.Ended
}

// Contents is what is in a backup that is whole.
type Contents struct {
	Cluster   string    `json:"cluster"`
	ClusterID string    `json:"cluster_id"`
	Created   time.Time `json:"created"`
	Release   string    `json:"release"` // that wrote it
	Format    int       `json:"format"`
	Messages  bool      `json:"messages"` // archives and waiting messages are in it
	Alone     bool      `json:"alone"`    // its node heard no leader: what others confirmed may be missing
	Counts    []Count   `json:"counts"`
	Until     time.Time `json:"until,omitzero"` // end of the verified archived log, to which Counts refer
}

// Count says how many there are of something.
type Count struct {
	Name  string `json:"name"` // "users"
	Count int64  `json:"count"`
}

// Folder is the word of a node about its folder.
type Folder struct {
	Node    string `json:"node"`
	Path    string `json:"path"`
	Daily   string `json:"daily"` // when the node writes a backup every day; "": never
	Problem string `json:"problem,omitempty"`
	Backups []File `json:"backups"`

	Retention  time.Duration `json:"retention,omitempty"`
	Keep       int           `json:"keep"`                 // backup.keep, if Retention derives from it
	Repository string        `json:"repository,omitempty"` // ID
	Missing    bool          `json:"missing,omitempty"`    // the location lacks that ID

	OffDataDisk bool `json:"off_data_disk,omitempty"` // it is remote, or on another file system than the node's data

	Failures []string `json:"failures,omitempty"` // of the node's backups and log archiving
}

// Latest returns the backups of all folders, the latest first. A file that several nodes see is returned once, under
// the node that verified it last, or else the first.
func Latest(folders []Folder) []File {
	type identity struct {
		name, remote   string
		bytes, written int64
	}
	all, seen := []File{}, map[identity]int{}
	for _, one := range folders {
		for _, f := range one.Backups {
			id := identity{f.Name, f.Remote, f.Bytes, f.Written.UnixNano()}
			if i, ok := seen[id]; ok && !f.Handed && !f.Partial {
				all[i].merge(f)
			} else {
				seen[id], all = len(all), append(all, f)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b File) int { return b.Written.Compare(a.Written) })
	return all
}

func (f *File) merge(other File) {
	if f.Nodes == nil {
		f.Nodes = []string{f.Node}
	}
	f.Nodes = append(f.Nodes, other.Node)
	slices.Sort(f.Nodes)
	if c := other.Check; c != nil && (f.Check == nil || c.AsOf().After(f.Check.AsOf())) {
		f.Node, f.Check = other.Node, c
	}
}
