package siem

import (
	"fmt"
	"io"
	"log/slog"
	"math/bits"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/router/jobs"
)

const (
	spoolDir   = "siem"  // in the data directory
	maxSpooled = 100_000 // events of each class; only a node without quorum reaches it
)

// spool holds a node's events until they are committed. Each batch is in memory, and in a file that survives a crash of
// the process. The file is a sequence of partial auditpb.Batch messages, which decode as one.
type spool struct {
	fs     vfs.FS // nil: no files
	dir    string
	logger *slog.Logger
	filled jobs.Signal

	mu      sync.Mutex
	sealed  []*auditpb.Batch // oldest first; their content is final
	open    *auditpb.Batch   // takes new events; may be nil
	file    vfs.File         // of open; nil after a write error
	lastID  int64
	classes [auditpb.Queued_LOSS]int
}

// openSpool loads the batches that the previous run did not commit.
func openSpool(fs vfs.FS, dataDir string, logger *slog.Logger) *spool {
	s := &spool{fs: fs, logger: logger, filled: jobs.NewSignal()}
	if fs == nil {
		return s
	}
	s.dir = fs.PathJoin(dataDir, spoolDir)
	names, _ := fs.List(s.dir) // it exists only after the first event
	slices.Sort(names)
	for _, name := range names {
		id, err := strconv.ParseInt(name, 10, 64)
		if err != nil {
			continue
		}
		b := decodeBatch(s.read(name))
		b.Id, s.lastID = name, id
		s.sealed = append(s.sealed, b)
		for _, e := range b.Events {
			s.classes[e.Class]++
		}
	}
	return s
}

func (s *spool) read(name string) (data []byte) {
	file, err := s.fs.Open(s.fs.PathJoin(s.dir, name))
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(file)
	}
	s.warn(err)
	return data
}

// decodeBatch returns the intact beginning of a file. A damaged rest or an empty file counts as one lost event.
func decodeBatch(data []byte) *auditpb.Batch {
	b := &auditpb.Batch{}
	for {
		var part auditpb.Batch
		_, _, size := protowire.ConsumeField(data)
		if size < 0 || proto.Unmarshal(data[:size], &part) != nil || len(b.Events)+len(part.Events) > audit.MaxBatch ||
			slices.ContainsFunc(part.Events, func(e *auditpb.Queued) bool { return e.Class < 0 || e.Class >= auditpb.Queued_LOSS }) {
			b.Lost++
			return b
		}
		b.Events, b.Lost = append(b.Events, part.Events...), max(b.Lost, part.Lost)
		if data = data[size:]; len(data) == 0 {
			return b
		}
	}
}

func (s *spool) add(e *auditpb.Queued) {
	record := fsm.Encode(&auditpb.Batch{Events: []*auditpb.Queued{e}})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.begin()
	}
	if s.classes[e.Class] >= maxSpooled {
		if s.open.Lost++; bits.OnesCount64(s.open.Lost) == 1 { // only powers of two, so that a flood cannot fill the disk
			s.write(fsm.Encode(&auditpb.Batch{Lost: s.open.Lost}))
		}
		return
	}
	s.classes[e.Class]++
	s.write(record)
	if s.open.Events = append(s.open.Events, e); len(s.open.Events) == audit.MaxBatch {
		s.seal()
	}
}

// begin opens a batch. IDs ascend, also if the clock is set back.
func (s *spool) begin() {
	s.lastID = max(s.lastID+1, time.Now().UnixNano())
	s.open = &auditpb.Batch{Id: fmt.Sprintf("%020d", s.lastID)}
	s.filled.Send()
	if s.fs == nil {
		return
	}
	err := s.fs.MkdirAll(s.dir, 0o700)
	if err == nil {
		s.file, err = s.fs.Create(s.fs.PathJoin(s.dir, s.open.Id), vfs.WriteCategoryUnspecified)
	}
	if s.warn(err); err != nil {
		s.file = nil
	}
}

func (s *spool) write(record []byte) {
	if s.file == nil {
		return
	}
	if _, err := s.file.Write(record); err != nil {
		s.warn(err)
		_ = s.file.Close() // it has already failed
		s.file = nil
	}
}

func (s *spool) seal() {
	if s.file != nil {
		s.warn(s.file.Close())
	}
	if s.open != nil {
		s.sealed = append(s.sealed, s.open)
	}
	s.open, s.file = nil, nil
}

func (s *spool) warn(err error) {
	if err != nil {
		s.logger.Warn("siem_spool_failed", "error", err)
	}
}

// closeFile ends the open batch, for a node that stops.
func (s *spool) closeFile() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seal()
}

// collecting reports whether the only batch can take more events.
func (s *spool) collecting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sealed) == 0 && s.open != nil
}

// oldest returns the next batch to commit; nil if there is none. Only one goroutine may call it and removeOldest.
func (s *spool) oldest() *auditpb.Batch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sealed) == 0 {
		s.seal()
	}
	if len(s.sealed) == 0 {
		return nil
	}
	return s.sealed[0]
}

func (s *spool) removeOldest() {
	s.mu.Lock()
	b := s.sealed[0]
	s.sealed = slices.Delete(s.sealed, 0, 1)
	for _, e := range b.Events {
		s.classes[e.Class]--
	}
	s.mu.Unlock()
	if s.fs != nil {
		s.warn(s.fs.Remove(s.fs.PathJoin(s.dir, b.Id))) // a file that remains is sent again after a restart
	}
}

// size returns the number of spooled events.
func (s *spool) size() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.classes {
		n += count
	}
	return n
}
