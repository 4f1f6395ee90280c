package files

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/internal/storage/blob"
	"muster/internal/storage/bucket"
	"muster/router/jobs"
)

// A bucket of an S3-compatible store can keep the files in place of the nodes' disks. A file says where it is, so that
// the setting counts for new ones only. It comes over this node's disk: an upload that breaks off goes on, the bucket
// gets each part when it is whole, and memory does not grow with the file.

const (
	onNodes  = "nodes"
	onBucket = "bucket"
)

var (
	storage = config.Enum("files.storage", onNodes, []string{onNodes, onBucket}, config.Cluster,
		"Storage backend for new uploads: nodes (replicas on two nodes' disks) or bucket (the S3 bucket in files.bucket). Existing files are not moved and remain downloadable.")
	bucketAt = config.String("files.bucket", "", checkBucket, config.Cluster,
		"URL of an S3-compatible bucket for uploaded files, such as https://s3.example.com/BUCKET. Every node must reach it. Changing it does not move existing objects. Empty: no bucket.")
	bucketRegion = config.String("files.bucket_region", "", checkWord, config.Cluster,
		"Region of the S3 bucket in files.bucket, such as eu-central-1. Empty: detected automatically.")
	bucketKey = config.String("files.bucket_key", "", checkWord, config.Cluster,
		"Access key ID for the S3 bucket in files.bucket. Set the secret access key with muster secret set bucket.")
	bucketAuthorities = config.Certificates("files.bucket_authorities",
		"CA certificates (PEM) for verifying the S3 server in files.bucket. Empty: use tls.trusted_cas and the system's CAs.")
)

func checkBucket(text string) error {
	if text == "" {
		return nil
	}
	_, _, err := bucket.Parse(text)
	return err
}

func checkWord(text string) error {
	if strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '/' }) {
		return errors.New("must be one word")
	}
	return nil
}

const (
	probeEvery  = time.Minute // between looks whether the bucket is there
	probeAgain  = time.Second // at the earliest, after a failure
	probeTime   = 30 * time.Second
	sweepEvery  = 24 * time.Hour
	unsweptTime = 7 * 24 * time.Hour // for which an object without a row stays: its upload may be under way
	maxDropped  = 100_000            // objects that wait to be removed; the rest is found by sweeping
)

// errBucket is what people are told; administrators have the alarm.
var errBucket = fault.New(fault.Unavailable, "file.bucket", "", "file storage is temporarily unavailable; try again later")

// bucketState is what a node knows of the bucket.
type bucketState struct {
	mu    sync.Mutex
	place bucket.Place
	open  *bucket.Bucket

	system     *outside.System
	failed     chan struct{} // a request has failed, so the next probe is due
	unwritable atomic.Bool   // the last upload failed, so a probe must write

	sweeping bool        // this node removes what is gone
	dropped  []string    // objects to remove
	poked    jobs.Signal // there are some
	swept    time.Time   // by the job

	failures atomic.Int64
}

func (f *Feature) bucketSpec() outside.Spec {
	return outside.Spec{Name: "files-s3", Test: "muster test file bucket", OwnAlarm: true, Backoff: pause.Backoff{First: 2 * time.Second, Max: 30 * time.Second},
		Config: func() outside.Config {
			if f.r.Live().String(bucketAt) == "" && !f.inBucket() {
				return outside.Config{}
			}
			p, _ := f.bucketPlace(context.Background()) // openBucket reports the error
			return outside.Config{Servers: []string{f.bucketName()}, Credentials: strings.Join([]string{p.Key, p.Secret, p.Region, p.Authorities}, "\x00"), MaxAge: 5 * probeEvery}
		}}
}

func (f *Feature) bucketName() string { return cmp.Or(f.r.Live().String(bucketAt), onBucket) }

func (f *Feature) inBucket() bool { return f.r.Live().String(storage) == onBucket }

// objectOf names a new object. Clusters can share a bucket.
func (f *Feature) objectOf(name string) string { return f.prefix() + name }

func (f *Feature) prefix() string {
	info, _ := cluster.Get(f.r.State())
	return info.ID + "/"
}

// bucketPlace returns the bucket's settings, with the unsaved values of a connection test.
func (f *Feature) bucketPlace(ctx context.Context) (p bucket.Place, err error) {
	live := f.r.Live().With(draft.Settings(ctx))
	p = bucket.Place{Address: live.String(bucketAt), Region: live.String(bucketRegion), Key: live.String(bucketKey), Authorities: live.String(bucketAuthorities),
		Protected: restore.Pending(f.r.State()), Hub: f.hub}
	if p.Address == "" || f.means.Secrets == nil {
		return p, fault.New(fault.Unavailable, "file.bucket", "", "files.bucket is not set; set it to the URL of the S3 bucket")
	}
	p.Secret, err = draft.Secret(ctx, secretOf(theBucket), f.means.Secrets.Open)
	return p, err
}

// openBucket returns the bucket that the settings name now, unless its credentials are suspended.
func (f *Feature) openBucket() (*bucket.Bucket, error) {
	p, err := f.bucketPlace(context.Background())
	if err = cmp.Or(err, f.bucket.system.Suspended()); err != nil {
		return nil, err
	}
	s := &f.bucket
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open != nil && s.place == p {
		return s.open, nil
	}
	b, err := bucket.Open(p)
	if err != nil {
		return nil, err
	}
	if s.open != nil {
		s.open.Close()
	}
	s.open, s.place = b, p
	return b, nil
}

// canKeep reports whether the bucket can take a file, as far as is known. One that was set right just now is tried.
func (f *Feature) canKeep() bool {
	if _, err := f.openBucket(); err != nil {
		return false
	}
	_, err := f.bucket.failing()
	return err == nil
}

// useBucket runs a request, records its result and returns the error for the user. A request that fails after ctx has ended does not count.
func (f *Feature) useBucket(ctx context.Context, request func(*bucket.Bucket) error) error {
	s := &f.bucket
	record := s.system.Begin()
	b, err := f.openBucket()
	if err == nil {
		err = request(b)
	}
	class := outside.ClassOf(err)
	_, suspended := errors.AsType[*outside.SuspendedError](err)
	if class == outside.Temporary && (ctx.Err() != nil || !fault.Is(err, fault.Unavailable)) {
		return err
	}
	since, before := s.failing()
	if !suspended {
		record(f.bucketName(), redacted(err))
	}
	if class == outside.OK || fault.Is(err, fault.NotFound) {
		if before != nil {
			f.logger().Info("files_bucket_back", "after", time.Since(since))
		}
		return err
	}
	s.failures.Add(1)
	if class == outside.Refused {
		f.logger().Warn("files_bucket_refused", "error", err)
	} else if before == nil {
		f.logger().Warn("files_bucket_failed", "error", err)
		select {
		case s.failed <- struct{}{}:
		default:
		}
	}
	return &fault.Error{Code: errBucket.Code, Op: errBucket.Op, Text: errBucket.Text, Err: err}
}

// failing returns since when the bucket cannot be used, and why; nil if it can.
func (s *bucketState) failing() (time.Time, error) {
	status := s.system.Status()
	if status.LastError == "" {
		return time.Time{}, nil
	}
	return status.Since, fault.New(fault.Unavailable, "file.bucket", "", status.LastError)
}

// toBucket keeps a file while it arrives.
func (f *Feature) toBucket(ctx context.Context, upload *blob.Draft, file state.File) error {
	return f.useBucket(ctx, func(b *bucket.Bucket) error {
		err := b.Put(ctx, file.Object, file.Size, func(at, n int64) (bucket.Part, error) { return upload.Part(at, n) })
		f.bucket.unwritable.Store(ctx.Err() == nil && fault.Is(err, fault.Unavailable))
		return err
	})
}

// outage says how a caller treats a bucket that is known to be failing.
type outage int

const (
	tryAnyway outage = iota // it may be back
	failFast                // until it answers a probe, so that many files cost one timeout
)

// isInBucket returns nil if the bucket has a file. It waits no longer than a probe does.
func (f *Feature) isInBucket(ctx context.Context, file state.File, during outage) error {
	if _, err := f.bucket.failing(); err != nil && during == failFast && !f.bucket.unwritable.Load() {
		return errBucket
	}
	limited, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	err := f.useBucket(ctx, func(b *bucket.Bucket) error { // with ctx, so that the timeout counts as a failure
		err := b.Has(limited, file.Object, file.Size)
		f.noteObject(file, err)
		return err
	})
	if err != nil && limited.Err() != nil {
		return errBucket
	}
	return err
}

func (f *Feature) fromBucket(ctx context.Context, file state.File, at int64) (body io.ReadCloser, err error) {
	err = f.useBucket(ctx, func(b *bucket.Bucket) (err error) {
		body, err = b.Get(ctx, file.Object, file.Size, at)
		f.noteObject(file, err)
		return err
	})
	return body, err
}

// noteObject records whether the bucket has a file, if the result of a request shows that.
func (f *Feature) noteObject(file state.File, err error) {
	if err == nil || fault.Is(err, fault.NotFound) {
		_, exists := state.Get(f.r.State(), file.ID)
		f.absentObjects.set(file.ID, exists && err != nil)
	}
}

// discard drops a file whose row was refused.
func (f *Feature) discard(shelf *blob.Shelf, file state.File) {
	if _, acknowledged := f.fileOf(file.Copy); acknowledged {
		return // the upload was resumed and completed at another node
	}
	if file.Object == "" {
		_ = shelf.Remove(file.Copy) // else it expires as an orphan
		f.withdraw(file)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTime)
	defer cancel()
	_ = f.useBucket(ctx, func(b *bucket.Bucket) error { return b.Remove(ctx, file.Object) }) // else it is swept
}

// watchBucket finds out whether the bucket can be used, before people do.
func (f *Feature) watchBucket(ctx context.Context) {
	for f.bucket.system.Wait(ctx) == nil {
		pause := probeEvery
		if !f.probe(ctx) {
			pause = probeAgain
		}
		select {
		case <-time.After(pause):
		case <-f.bucket.failed:
		case <-ctx.Done():
		}
	}
}

func (f *Feature) probe(ctx context.Context) bool {
	defer panics.Recover(f.logger(), "files_bucket_panicked", nil)
	if f.r.Live().String(bucketAt) == "" && !f.inBucket() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	return f.useBucket(context.Background(), func(b *bucket.Bucket) error { // a probe's timeout counts as a failure
		if !f.bucket.unwritable.Load() || !f.inBucket() {
			return b.Reach(ctx)
		}
		err := b.Try(ctx, f.testObject(), func(_ string, err error) error { return err })
		f.bucket.unwritable.Store(outside.ClassOf(err) == outside.Temporary)
		return err
	}) == nil
}

func (f *Feature) testObject() string { return f.objectOf("test-" + f.newID()) }

// drop notes an object whose file is gone, on the node that sweeps.
func (s *bucketState) drop(object string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.sweeping || len(s.dropped) >= maxDropped {
		return
	}
	s.dropped = append(s.dropped, object)
	s.poked.Send()
}

// beginSweeping makes this node the one that collects the objects of deleted files.
func (s *bucketState) beginSweeping() (end func()) {
	set := func(on bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sweeping, s.dropped, s.swept = on, nil, time.Time{}
	}
	set(true)
	return func() { set(false) }
}

// sweep removes objects whose files are gone: at once, and now and then what was left.
func (f *Feature) sweep(ctx context.Context) (bool, error) {
	if f.r.Live().String(bucketAt) == "" {
		return false, nil
	}
	if err := f.removeDropped(ctx); err != nil || time.Since(f.bucket.swept) <= sweepEvery {
		return false, err
	}
	if err := f.sweepOnce(ctx); err != nil && outside.ClassOf(err) != outside.Refused {
		return false, err
	}
	f.bucket.swept = time.Now()
	return false, nil
}

func (f *Feature) removeDropped(ctx context.Context) error {
	s := &f.bucket
	s.mu.Lock()
	all := s.dropped
	s.dropped = nil
	s.mu.Unlock()
	for i, object := range all {
		err := f.useBucket(ctx, func(b *bucket.Bucket) error { return b.Remove(ctx, object) })
		if err != nil && outside.ClassOf(err) != outside.Refused { // the daily sweep tries a refused one again
			s.mu.Lock()
			s.dropped = append(s.dropped, all[i:]...)
			s.mu.Unlock()
			return err
		}
	}
	return nil
}

func (f *Feature) sweepOnce(ctx context.Context) error {
	prefix, peers := f.prefix(), f.newClaims()
	return f.useBucket(ctx, func(b *bucket.Bucket) error {
		n, err := b.Sweep(ctx, prefix, f.deletionTime().Add(-unsweptTime), func(objects []string) []string { return f.strayObjects(ctx, peers, objects) })
		if n > 0 {
			f.logger().Info("files_bucket_swept", "objects", n)
		}
		return err
	})
}

// strayObjects returns the objects that neither a row nor a compliance record or legal hold requires.
func (f *Feature) strayObjects(ctx context.Context, peers *claims, objects []string) []string {
	prefix := f.prefix()
	fileID := func(object string) string { return idOf(strings.TrimPrefix(object, prefix)) }
	var stray, rowless []string
	for _, object := range objects {
		file, ok := state.Get(f.r.State(), fileID(object))
		if !ok {
			rowless = append(rowless, fileID(object))
		}
		if !ok || file.Object != object {
			stray = append(stray, object)
		}
	}
	kept := f.keptCopies(ctx, peers, rowless...)
	return slices.DeleteFunc(stray, func(object string) bool { return kept[fileID(object)] })
}

func (f *Feature) bucketMetrics() []metric.Sample {
	if f.r.Live().String(bucketAt) == "" {
		return nil
	}
	up := 1.0
	if _, err := f.bucket.failing(); err != nil {
		up = 0
	}
	return []metric.Sample{
		metric.Gauge("muster_files_bucket_up", "1 if this node can use the S3 bucket for uploaded files, else 0.", up),
		metric.Counter("muster_files_bucket_failures_total", "Failed requests of this node to the S3 bucket.", float64(f.bucket.failures.Load())),
	}
}

// tryBucket does with a small file all that is done with people's.
// It has its own connections, and ignores a suspension.
func (f *Feature) tryBucket(ctx context.Context, did func(step string, err error) error) error {
	p, err := f.bucketPlace(ctx)
	var b *bucket.Bucket
	if err == nil {
		b, err = bucket.Open(p)
	}
	if err != nil {
		return did("read the settings", err)
	}
	defer b.Close()
	err = f.bucket.system.Try(outside.AsTest(ctx), f.bucketName(), func(ctx context.Context, _ string) error { return b.Try(ctx, f.testObject(), did) })
	if err == nil && !draft.In(ctx) {
		f.bucket.reopen()
	}
	return err
}

// reopen discards the open bucket, and with it a pause that the server has asked for.
func (s *bucketState) reopen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open != nil {
		s.open.Close()
		s.open = nil
	}
}

// opTestBucket is the console's "Test connection" for file storage.
func (f *Feature) opTestBucket(ctx context.Context, _ *operation.None) (*Tested, error) {
	if f.r.Live().With(draft.Settings(ctx)).String(bucketAt) == "" {
		return nil, fault.New(fault.NotAcceptable, "file.test-bucket", "", "there is no bucket to test; enter its URL")
	}
	out := &Tested{Steps: []Step{}}
	out.Failed = f.tryBucket(ctx, func(step string, err error) error { return out.did(theBucket, step, err) }) != nil
	return out, nil
}
