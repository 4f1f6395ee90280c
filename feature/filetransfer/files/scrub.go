package files

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/storage/blob"
	"muster/router/jobs"
)

const defaultScrubRate = 8 // MiB per second

var (
	scrubRate = config.Int("files.scrub_rate", defaultScrubRate, 0, 10_000, config.Cluster,
		"Read rate of the background scrub that verifies the checksums of stored files, in MiB per second and node. 0: no scheduled scrub.").Size(config.MiB)
	scrubInterval = config.Duration("files.scrub_interval", 7*24*time.Hour, time.Hour, 365*24*time.Hour, config.Cluster,
		"Pause between two background checksum verifications (scrubs) of the uploaded files on a node.")
)

const (
	scrubNote     = "scrub"
	scrubSaveTime = 30 * time.Second // between saves of the position, so that a restart resumes the scrub
	scrubFileCost = 128 << 10        // bytes charged per file, which limits seeks and bucket requests
)

// scrubProgress is the persisted state of a node's scrub.
type scrubProgress struct {
	Running  bool      `json:"running"`
	Manual   bool      `json:"manual"`
	After    string    `json:"after"` // ID of the last file checked
	Checked  int64     `json:"checked"`
	Finished time.Time `json:"finished"` // of the last complete scrub
}

type scrubber struct {
	wake jobs.Signal

	mu        sync.Mutex
	progress  scrubProgress
	requested bool // by an administrator, and not started yet
}

func (s *scrubber) request() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requested = true
	s.wake.Send()
}

// status returns the progress. A requested scrub counts as running.
func (s *scrubber) status() (p scrubProgress, requested bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requested {
		return scrubProgress{Running: true, Manual: true, Finished: s.progress.Finished}, true
	}
	return s.progress, false
}

func (s *scrubber) publish(p scrubProgress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = p
}

// begin returns where to start or resume; a request starts from the first file.
func (s *scrubber) begin() scrubProgress {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requested {
		s.progress, s.requested = scrubProgress{Running: true, Manual: true, Finished: s.progress.Finished}, false
	}
	return s.progress
}

// scrub verifies this node's replicas if that is due, and its share of the bucket's objects.
func (f *Feature) scrub(ctx context.Context) (more bool, err error) {
	shelf, p := f.shelf.Load(), f.scrubber.begin()
	enabled := func() bool { return p.Manual || f.r.Live().Int(scrubRate) > 0 }
	if !enabled() || !p.Running && time.Since(p.Finished).Abs() < f.r.Live().Duration(scrubInterval) {
		return false, nil
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pace := func(bytes int) error {
		if _, restart := f.scrubber.status(); restart || !enabled() {
			stop()
		}
		rate := cmp.Or(f.r.Live().Int(scrubRate), defaultScrubRate) << 20
		return pause.For(ctx, time.Duration(bytes)*time.Second/time.Duration(rate))
	}
	var saved time.Time
	save := func() {
		saved = time.Now()
		_ = shelf.SaveNote(scrubNote, p) // else a restart repeats some work
	}
	p.Running = true
	f.scrubber.publish(p)
	f.eachFile(ctx, p.After, func(file state.File) {
		if checked := f.scrubFile(ctx, shelf, file, pace); checked && ctx.Err() == nil {
			p.After, p.Checked = file.ID, p.Checked+1
			if f.scrubber.publish(p); time.Since(saved) > scrubSaveTime {
				save()
			}
		}
	})
	if ctx.Err() == nil {
		shelf.PruneSums(func(name string) bool { _, ok := f.fileOf(name); return ok })
		f.logger().Info("files_scrubbed", "files", p.Checked)
		p = scrubProgress{Checked: p.Checked, Finished: time.Now()}
		f.scrubber.publish(p)
	}
	save()
	return false, nil
}

// scrubFile checks a file and reports whether this node is responsible for it. Objects in the bucket are checked for
// existence and size only: reading them would be billed as egress.
func (f *Feature) scrubFile(ctx context.Context, shelf *blob.Shelf, file state.File, pace func(int) error) bool {
	me := f.r.Node()
	if file.Object != "" {
		if nodes := rank(file.Copy, f.layout(0).targets); len(nodes) == 0 || nodes[0] != me || pace(scrubFileCost) != nil {
			return false
		}
		_ = f.isInBucket(ctx, file, tryAnyway) // it records the outcome
		return true
	}
	if !slices.Contains(file.Holders, me) || pace(scrubFileCost) != nil {
		return false
	}
	err := shelf.Verify(refOf(file), pace)
	if err == nil {
		f.count.scrubbedBytes.Add(file.Size)
	} else if fault.Is(err, fault.NotFound) || errors.Is(err, blob.ErrDamaged) {
		f.poke()
	}
	return true
}
