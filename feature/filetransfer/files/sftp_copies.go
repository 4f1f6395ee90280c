package files

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/internal/storage/fileid"
	"muster/internal/storage/fileserver"
	"muster/monitor/health"
	"muster/router/jobs"
)

// Copies outside: an organisation can have a copy of each file that people send kept on a file server of its own. Which
// files still wait for theirs is in the control log, so that none is passed over when a node dies or the server is down.

var copiesHostKey = config.String("files.copies_host_key", "", checkHostKeys, config.Cluster,
	"SSH host keys of the SFTP server in files.copies, one per line in ssh-keyscan format. Empty: connections are refused, and muster test file copies shows the server's key.").Items("\n")

func checkHostKeys(text string) error {
	_, err := fileserver.ParseKeys(text)
	return err
}

const (
	copiesAtOnce = 20 // files of which the log is told together
	copiesTest   = "muster-test.txt"
)

// outsideState is what a node knows of the file server.
type outsideState struct {
	system *outside.System

	mu    sync.Mutex
	since time.Time // of err
	err   error     // why copies cannot be written; nil: they can, or this node writes none
	poked jobs.Signal

	copied, failures atomic.Int64
}

func (f *Feature) copiesSpec() outside.Spec {
	return outside.Spec{Name: "files-sftp", Test: "muster test file copies", OwnAlarm: true, Backoff: pause.Backoff{First: 2 * time.Second, Max: time.Minute},
		Config: func() outside.Config {
			if f.r.Live().String(state.CopyTo) == "" || f.means.Secrets == nil {
				return outside.Config{}
			}
			password, _ := f.means.Secrets.Open(secretOf(theCopies)) // outsidePlace reports the error
			return outside.Config{Servers: []string{f.r.Live().String(state.CopyTo)}, Credentials: f.r.Live().String(copiesHostKey) + "\x00" + password}
		}}
}

// beginCopying makes this node the one that reports on the file server.
func (s *outsideState) beginCopying() (end func()) {
	stop := s.system.Polling()
	return func() {
		stop()
		s.did(nil)
	}
}

// copyOut writes copies of files to the file server.
func (f *Feature) copyOut(ctx context.Context) (_ bool, err error) {
	if f.outside.system.Wait(ctx) == nil && f.r.Live().String(state.CopyTo) != "" {
		err = f.copyAll(ctx)
	}
	if ctx.Err() == nil {
		f.outside.did(err)
	}
	return false, err
}

func (s *outsideState) did(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.failures.Add(1)
		if s.err == nil {
			s.since = time.Now()
		}
	}
	s.err = err
}

// waiting returns which files are to be copied now. What is held back for its check waits, and so does what was refused.
func (f *Feature) waiting(skipped map[string]error) (all []state.File) {
	state.Uncopied(f.r.State(), func(file state.File) bool {
		if file.Verdict == state.Good && skipped[file.ID] == nil {
			all = append(all, file)
		}
		return len(all) < state.MaxFiles
	})
	return all
}

// copyAll copies the queued files. It skips those that the server refuses or no node can supply, and returns the error of one of them.
func (f *Feature) copyAll(ctx context.Context) error {
	skipped := map[string]error{}
	for files := f.waiting(skipped); len(files) > 0; files = f.waiting(skipped) {
		before, copied := len(skipped), 0
		err := f.outside.system.Do(ctx, func(ctx context.Context, _ string) error {
			place, err := f.outsidePlace()
			if err == nil {
				copied, err = f.copySome(ctx, place, files, skipped)
			}
			return redacted(err)
		})
		if err != nil && outside.ClassOf(err) != outside.Refused {
			return err
		}
		if copied == 0 && len(skipped) == before {
			break
		}
	}
	if len(skipped) == 0 {
		return nil
	}
	return skipped[slices.Min(slices.Collect(maps.Keys(skipped)))]
}

func (f *Feature) copySome(ctx context.Context, place fileserver.Place, files []state.File, skipped map[string]error) (copied int, err error) {
	server, err := fileserver.Dial(ctx, place, nil)
	if err != nil {
		return 0, err
	}
	stop := context.AfterFunc(ctx, server.Close)
	defer stop()
	defer server.Close()
	var done []string
	var refused error
	tell := func() error {
		if len(done) == 0 {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposeTime)
		defer cancel()
		err := f.r.Propose(ctx, state.CopiedEntry(done...)) // else they are copied again, over themselves
		copied, done = copied+len(done), nil
		return err
	}
	for _, file := range files {
		if now, there := state.Get(f.r.State(), file.ID); !there || now.Copy != file.Copy {
			continue // it was removed meanwhile
		}
		content := &reader{f: f, ctx: ctx, file: file}
		err := server.Write(outsideName(file), file.Size, file.Time, content)
		_ = content.Close()
		switch {
		case err == nil:
			f.outside.copied.Add(1)
			if done = append(done, file.ID); len(done) >= copiesAtOnce {
				err = tell()
			}
		case !fileserver.Failed(err):
			skipped[file.ID], err = err, nil
		case outside.ClassOf(err) == outside.Refused:
			skipped[file.ID], refused, err = err, err, nil
		}
		if err != nil {
			return copied, errors.Join(err, tell())
		}
	}
	err = cmp.Or(tell(), refused)
	return copied, err
}

// outsideName is where a copy is: folders for the day and the hour (UTC) in which the file came.
func outsideName(file state.File) string {
	return file.Time.UTC().Format("20060102/15/") + file.ID + " " + file.Name
}

func (f *Feature) outsidePlace() (fileserver.Place, error) {
	live := f.r.Live()
	p := fileserver.Place{Address: live.String(state.CopyTo), HostKeys: live.String(copiesHostKey), Key: f.outsideKey(), Protected: restore.Pending(f.r.State())}
	var err error
	p.Password, err = f.means.Secrets.Open(secretOf(theCopies))
	return p, err
}

// outsideKey is the cluster's key for the file server. All nodes have it, and it survives a restore.
func (f *Feature) outsideKey() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(f.mac("copies", nil))
}

func (f *Feature) outsideAlarms() []health.Alarm {
	s := &f.outside
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		return nil
	}
	return []health.Alarm{copiesAlarm.AlarmSince(s.since, copiesText.Text(fileid.Redact(fault.Explain(s.err))))}
}

func (f *Feature) outsideMetrics() []metric.Sample {
	if f.r.Live().String(state.CopyTo) == "" {
		return nil
	}
	n := 0
	state.Uncopied(f.r.State(), func(state.File) bool { n++; return n < maxListed })
	return []metric.Sample{
		metric.Gauge("muster_files_uncopied", "Files queued for the SFTP server, counted up to 1000.", float64(n)),
		metric.Counter("muster_files_copied_total", "Files that this node copied to the SFTP server.", float64(f.outside.copied.Load())),
		metric.Counter("muster_files_copy_failures_total", "Failed attempts of this node to copy files to the SFTP server.", float64(f.outside.failures.Load())),
	}
}

// tryOutside writes a small file to the file server and removes it. It ignores a suspension.
func (f *Feature) tryOutside(ctx context.Context, did func(step string, err error) error) error {
	return f.outside.system.Do(outside.AsTest(ctx), func(ctx context.Context, _ string) error { return f.writeTestCopy(ctx, did) })
}

func (f *Feature) writeTestCopy(ctx context.Context, did func(step string, err error) error) error {
	place, err := f.outsidePlace()
	if err != nil {
		return did("read the password", err)
	}
	server, err := fileserver.Dial(ctx, place, did)
	if err != nil {
		return err
	}
	defer server.Close()
	if place.Protected {
		return did("skip the write test: the restore is not confirmed", nil)
	}
	text := "Muster tries out this folder.\n"
	if err := did("write a file", server.Write(copiesTest, int64(len(text)), time.Now(), strings.NewReader(text))); err != nil {
		return err
	}
	return did("remove it", server.Remove(copiesTest))
}

// PublicKey is what the file server must know.
type PublicKey struct {
	operation.Sentence
	Key string `json:"key"`
}

func (f *Feature) opKey(context.Context, *operation.None) (*PublicKey, error) {
	line, err := fileserver.KeyLine(f.outsideKey(), "muster")
	return &PublicKey{operation.Sentence{Text: textFilesAuthorizeKey.Text()}, line}, err
}
