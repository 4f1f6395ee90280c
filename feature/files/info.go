package files

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"muster/feature/files/state"
	"muster/internal/fault"
	"muster/internal/fileid"
	"muster/internal/jid"
	"muster/internal/metric"
	"muster/internal/plural"
	"muster/monitor"
)

type counters struct {
	received, receivedBytes, refilled atomic.Int64

	missing  atomic.Int64 // files that this node should have and has not
	alone    atomic.Int64 // files with too few nodes to rely on; known where the job is
	fullTime atomic.Int64 // when a file last found no room, in Unix seconds
	failTime atomic.Int64 // when a file was last not judged in time, likewise
}

// unjudged notes that the check of files did not answer in time.
func (c *counters) unjudged() { c.failTime.Store(time.Now().Unix()) }

// full notes that a file found no room here.
func (c *counters) full() { c.fullTime.Store(time.Now().Unix()) }

var (
	_ metric.Source    = (*Feature)(nil)
	_ monitor.Reporter = (*Feature)(nil)
)

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	number, bytes := state.Usage(f.r.State(), jid.JID{})
	all := []metric.Sample{
		metric.Gauge("muster_files", "Files that are kept for people.", float64(number)),
		metric.Gauge("muster_files_bytes", "Bytes of these files, each counted once.", float64(bytes)),
		metric.Gauge("muster_files_missing", "Files that this node should have on its disk and is fetching from others.", float64(f.count.missing.Load())),
		metric.Counter("muster_files_received_total", "Files that clients sent to this node.", float64(f.count.received.Load())),
		metric.Counter("muster_files_received_bytes_total", "Bytes of the files that clients sent to this node.", float64(f.count.receivedBytes.Load())),
		metric.Counter("muster_files_refilled_total", "Files that this node fetched from others because its disk lacked them.", float64(f.count.refilled.Load())),
	}
	return slices.Concat(all, f.bucketMetrics(), f.outsideMetrics())
}

const (
	fullFor   = 10 * time.Minute // an alarm stands after a file found no room
	spaceFull = 90               // per cent of files.space
)

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() []monitor.Alarm {
	var all []monitor.Alarm
	warn := func(name, reason string) {
		all = append(all, monitor.Alarm{Name: name, Severity: monitor.Warning, Reason: reason})
	}
	if !f.running.Load() {
		return nil
	}
	shelf := f.shelf.Load()
	switch room := shelf.Room(); {
	case time.Since(time.Unix(f.count.fullTime.Load(), 0)) < fullFor:
		warn("files-disk", fmt.Sprintf("this node's disk has no room for people's files, and some were refused: there are %d MB for them; free some space, shorten files.expiry, or delete files (muster file list)", max(room, 0)>>20))
	case f.on() && room < f.largest():
		warn("files-disk", fmt.Sprintf("this node's disk has %d MB left for people's files, less than files.max_size lets one have: free some space, shorten files.expiry, or delete files (muster file list)", max(room, 0)>>20))
	}
	if space := state.Space.Get(f.r.State(), 0) << 20; space > 0 {
		if _, bytes := state.Usage(f.r.State(), jid.JID{}); bytes >= space/100*spaceFull {
			warn("files-space", fmt.Sprintf("people's files take %d of the %d MB of files.space: raise it, shorten files.expiry, or delete files (muster file list)", bytes>>20, space>>20))
		}
	}
	if time.Since(time.Unix(f.count.failTime.Load(), 0)) < fullFor {
		warn("files-check", "the service that checks people's files does not answer in time; see to it that files.check leads to one that does (muster settings get files.check)")
	}
	if since, err := f.bucket.failing(); err != nil {
		all = append(all, monitor.Alarm{Name: "files-bucket", Severity: monitor.Warning, Since: since, Reason: fmt.Sprintf("this node cannot use the bucket of people's files: %s; who sends or fetches one there is told to come back, and muster file test shows each step", fileid.Redact(fault.Public(err)))})
	}
	if n := f.count.missing.Load(); n > 0 {
		warn("files-missing", "this node lacks "+plural.Count(n, "file", "files")+" that it should have; it fetches them when the nodes that have them can be reached (muster status)")
	}
	if n := f.count.alone.Load(); n > 0 {
		warn("files-alone", plural.Count(n, "file is", "files are")+" on one node only, or on none that is up: start the nodes that are down, or remove those that will not come back")
	}
	return append(all, f.outsideAlarms()...)
}
