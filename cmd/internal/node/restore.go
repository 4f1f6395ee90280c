package node

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/modules"
	"muster/feature/filetransfer/files"
	filestate "muster/feature/filetransfer/files/state"
	"muster/feature/filetransfer/files/state/filespb"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/log"
	"muster/replication/backup"
)

// adoptBackup implements backup.Machines.Adopt: it arms the guard for external systems and audits the restore.
func adoptBackup(control fsm.Reader, r *backup.Report) []*log.Entry {
	source := restore.Source{ClusterID: r.ClusterID, Name: r.ClusterName, Taken: r.Moment()}
	for _, n := range cluster.Nodes(control) {
		source.Nodes = append(source.Nodes, n.ID)
		for _, name := range nodeSettings(control, n.ID) {
			value, _, _ := config.Effective(control, name, n.ID)
			r.NotRestored = append(r.NotRestored, fmt.Sprintf("setting %s=%q of node %s: set it again with muster settings set --node",
				name, value, n.Name))
		}
	}
	subject := fmt.Sprintf("cluster %s (%s), backup of %s", r.ClusterName, r.ClusterID, r.Moment().Format(time.RFC3339))
	return []*log.Entry{restore.RecordEntry(source), audit.Entry(audit.Event{Operation: "backup.restore", Subject: subject})}
}

// readOperations returns the names of the features' operations that change nothing.
var readOperations = sync.OnceValue(func() map[string]bool {
	reads := map[string]bool{}
	for _, o := range modules.Operations(modules.Features("")) {
		reads[o.Name] = !o.Changes
	}
	return reads
})

// nodeSettings returns the names of the settings that are overridden for a node.
func nodeSettings(r fsm.Reader, node uint32) (names []string) {
	for key := range config.SettingTable.Keys(r) {
		if key.Node == strconv.FormatUint(uint64(node), 10) {
			names = append(names, config.CurrentName(key.Name))
		}
	}
	return names
}

// backupUploads describes the file store to package backup.
func backupUploads() backup.Uploads {
	return backup.Uploads{
		Dir: files.Dir,
		Each: func(control fsm.Reader, fn func(backup.Upload) bool) {
			filestate.Each(control, "", func(f filestate.File) bool {
				return fn(backup.Upload{Name: f.Copy, Size: f.Size, Digest: f.Digest, External: f.Object != ""})
			})
		},
		Added: func(e *log.Entry) (backup.Upload, bool) {
			var put filespb.Put
			ok := e.Kind == log.FilePut && e.Unmarshal(&put) == nil
			return backup.Upload{Name: put.Copy, Size: put.Size, Digest: put.Digest, External: put.Object != ""}, ok
		},
		Assign: func(node uint32, names []string) *log.Entry {
			var held []filestate.File
			for _, name := range names {
				id, _, _ := strings.Cut(name, ".")
				held = append(held, filestate.File{ID: id, Holders: []uint32{node}})
			}
			return filestate.HoldEntry(held...)
		},
	}
}
