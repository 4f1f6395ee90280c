package files

import (
	"slices"
	"sync/atomic"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/internal/storage/fileid"
	"muster/monitor/health"
)

type counters struct {
	received, receivedBytes, refilled atomic.Int64
	adopted, damaged, scrubbedBytes   atomic.Int64

	orphans     atomic.Int64 // files on this node's disk that have no row
	fullTime    atomic.Int64 // when a file last found no room, in Unix seconds
	failTime    atomic.Int64 // when a file was last not judged in time, likewise
	damageTime  atomic.Int64 // when a damaged replica was last found, likewise
	refusedTime atomic.Int64 // when an upload was last refused for lack of a replica in another site, likewise

	unconfirmed   atomic.Int64 // files whose deletion waits for a peer cluster
	confirmedTime atomic.Int64 // when none last did, in Unix seconds
}

// unjudged notes that the check of files did not answer in time.
func (c *counters) unjudged() { c.failTime.Store(time.Now().Unix()) }

// full notes that a file found no room here.
func (c *counters) full() { c.fullTime.Store(time.Now().Unix()) }

var (
	_ metric.Source   = (*Feature)(nil)
	_ health.Reporter = (*Feature)(nil)
)

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	number, bytes := state.Usage(f.r.State(), jid.JID{})
	var c census
	if last := f.census.Load(); last != nil {
		c = *last
	}
	var scrubbed float64
	if p, _ := f.scrubber.status(); !p.Finished.IsZero() {
		scrubbed = float64(p.Finished.Unix())
	}
	all := []metric.Sample{
		metric.Gauge("muster_files", "Uploaded files in the cluster.", float64(number)),
		metric.Gauge("muster_files_bytes", "Total size of the uploaded files in bytes, without replicas.", float64(bytes)),
		metric.Gauge("muster_files_missing", "Replicas that are missing or damaged on this node and await repair.", float64(f.missing.len())),
		metric.Gauge("muster_files_under_replicated", "Files on too few running nodes or in one site only. One node reports it; the others report 0.", float64(c.degraded)),
		metric.Gauge("muster_files_unavailable", "Files without an intact replica on a running node or in the bucket. One node reports it; the others report 0.", float64(c.unavailable)),
		metric.Gauge("muster_files_orphans", "Files on this node's disk that the cluster has no record of.", float64(f.count.orphans.Load())),
		metric.Gauge("muster_files_scrub_finished_seconds", "Unix time at which this node last completed a scrub; 0 if never.", scrubbed),
		metric.Counter("muster_files_received_total", "Files uploaded to this node.", float64(f.count.received.Load())),
		metric.Counter("muster_files_received_bytes_total", "Bytes uploaded to this node.", float64(f.count.receivedBytes.Load())),
		metric.Counter("muster_files_refilled_total", "Replicas that this node fetched from other nodes.", float64(f.count.refilled.Load())),
		metric.Counter("muster_files_adopted_total", "Unregistered replicas that this node found on its disk, verified and registered.", float64(f.count.adopted.Load())),
		metric.Counter("muster_files_damaged_total", "Replicas on this node that failed their checksum or could not be read.", float64(f.count.damaged.Load())),
		metric.Counter("muster_files_scrubbed_bytes_total", "Bytes that the scrub verified on this node.", float64(f.count.scrubbedBytes.Load())),
	}
	return slices.Concat(all, f.bucketMetrics(), f.outsideMetrics())
}

const (
	fullFor   = 10 * time.Minute // an alarm stands after a file found no room
	damageFor = 24 * time.Hour   // an alarm stands after a damaged replica was found
	peerLate  = 15 * time.Minute // deletions wait for a peer cluster before an alarm
	spaceFull = 90               // per cent of files.space
)

const freeSpace = "Free disk space, shorten files.expiry, or delete files (muster file list)."

var (
	diskAlarm = health.DeclareAlarm(health.Condition{Name: "files-disk", Scope: health.Node, Severity: health.Warning,
		Title: "No disk space for uploaded files", Page: "features/file",
		Effect: "A node has less disk space for files than files.max_size, or has refused an upload or replica for lack of space.",
		Remedy: freeSpace})
	spaceAlarm = health.DeclareAlarm(health.Condition{Name: "files-space", Scope: health.Cluster, Severity: health.Warning,
		Title: "File storage quota almost reached", Page: "integrations/files",
		Effect: "Uploaded files use 90%% of the total storage quota (files.space). Uploads are refused at the limit.",
		Remedy: "Raise files.space, shorten files.expiry, or delete files (muster file list)."})
	checkAlarm = health.DeclareAlarm(health.Condition{Name: "files-check", Scope: health.Node, Severity: health.Warning,
		Title: "The file content scanner is not responding", Page: "integrations/files",
		Effect: "The content scanner did not answer within files.check_time. Unscanned files are quarantined unless files.check_required is false.",
		Remedy: "Check the scanner and the URL in files.check."})
	bucketAlarm = health.DeclareAlarm(health.Condition{Name: "files-bucket", Scope: health.Node, Severity: health.Warning,
		Title: "The S3 bucket for uploaded files is unavailable", Page: "integrations/files", System: "files-s3", Action: "file.test-bucket",
		Effect: "A node cannot access the S3 bucket for uploaded files. Uploads to the bucket and downloads from it fail.",
		Remedy: "Test the bucket from the affected node, and fix the step that fails."})
	copiesAlarm = health.DeclareAlarm(health.Condition{Name: "files-copies", Scope: health.Cluster, Severity: health.Warning,
		Title: "Copies of files cannot be written to the file server", Page: "integrations/file-copies", System: "files-sftp", Action: "file.test",
		Effect: "Uploaded files cannot be copied to the SFTP server in files.copies. The files are queued and do not expire until they are copied.",
		Remedy: "Test the connection to the SFTP server, and fix the step that fails."})
	missingAlarm = health.DeclareAlarm(health.Condition{Name: "files-missing", Scope: health.Node, Severity: health.Warning,
		Title: "Replicas of uploaded files are missing", Page: "features/file", Action: "file.status",
		Effect: "Replicas of uploaded files are missing or damaged on a node. The node restores them automatically from other nodes.",
		Remedy: "If the alarm persists, start the nodes that are down and check the replication status."})
	aloneAlarm = health.DeclareAlarm(health.Condition{Name: "files-alone", Scope: health.Cluster, Severity: health.Warning,
		Title: "Some uploaded files have no replica", Check: "files-replicated", Passed: "All uploaded files are fully replicated", Group: health.Data, Page: "features/file", Action: "file.status",
		Effect: "Some uploaded files exist on only one running node or in only one site, so one more failure makes them unavailable. After a node failure, the alarm is delayed by 15 minutes.",
		Remedy: "Start or remove the nodes that are down, and check the disk space of the others. The replication status shows the progress."})
	unavailableAlarm = health.DeclareAlarm(health.Condition{Name: "files-unavailable", Scope: health.Cluster, Severity: health.Critical,
		Title: "Uploaded files are unavailable", Check: "files-available", Passed: "All uploaded files are available", Group: health.Data, Page: "features/file", Action: "file.problems",
		Effect: "Some uploaded files have no intact replica on a running node or in the S3 bucket, and cannot be downloaded.",
		Remedy: "List the files. Start the nodes that hold them, restore them from a backup, or delete them."})
	damagedAlarm = health.DeclareAlarm(health.Condition{Name: "files-damaged", Scope: health.Node, Severity: health.Warning,
		Title: "Uploaded files are damaged", Page: "features/file", Action: "file.verify",
		Effect: "A node's replica of an uploaded file failed checksum verification in the last 24 hours. The replica is repaired automatically from another node.",
		Remedy: "Check the node's disk, and verify the files."})
	peerAlarm = health.DeclareAlarm(health.Condition{Name: "files-peer", Scope: health.Cluster, Severity: health.Warning,
		Title: "Deleted files stay on disk until a peer cluster confirms that it does not need them", Page: "peers",
		Effect: "Expired or deleted uploads cannot be purged until each peer cluster confirms that its compliance records do not need them. A peer's confirmation has been missing for 15 minutes. The files cannot be downloaded, but still use disk space.",
		Remedy: "Check muster status peer. Reconnect the peer or remove it."})
	siteAlarm = health.DeclareAlarm(health.Condition{Name: "files-site", Scope: health.Node, Severity: health.Warning,
		Title: "Uploads rejected: another site cannot store replicas", Page: "features/file",
		Effect: "A node rejected file uploads in the last 10 minutes because it could not replicate the files to another site, although that site is up.",
		Remedy: "Check the disk space of that site's nodes and the link between the sites."})
)

var (
	diskFullText    = phrase.New("alarm.files-disk.full", "files were refused for lack of disk space (%d MB available); free space, shorten files.expiry, or delete files (muster file list)")
	diskLowText     = phrase.New("alarm.files-disk.low", "only %d MB of disk space is available for files, less than files.max_size; free space, shorten files.expiry, or delete files (muster file list)")
	spaceText       = phrase.New("alarm.files-space", "uploaded files use %d of the %d MB allowed by files.space; raise it, shorten files.expiry, or delete files (muster file list)")
	checkText       = phrase.New("alarm.files-check", "the content scanner did not answer in time, so files were not scanned; check the scanner and the URL in files.check")
	bucketText      = phrase.New("alarm.files-bucket", "this node cannot use the S3 bucket: %s. Uploads and downloads fail; diagnose with muster test file bucket")
	copiesText      = phrase.New("alarm.files-copies", "files cannot be copied to the SFTP server: %s. They are queued; diagnose with muster test file copies")
	missingText     = phrase.New("alarm.files-missing", "missing or damaged file replicas on this node: %d. They are repaired from other nodes; if this persists, see muster status file")
	aloneText       = phrase.New("alarm.files-alone", "under-replicated files (on one running node or in one site only): %d. Start or remove the nodes that are down; see muster status file")
	unavailableText = phrase.New("alarm.files-unavailable", "files that cannot be downloaded because no intact replica is reachable: %d. Start the nodes that are down, or restore the files from a backup; muster file problems lists them")
	damagedText     = phrase.New("alarm.files-damaged", "file replicas that failed their checksum on this node: %d. They are repaired from other nodes; check this node's disk and run muster file verify")
	peerText        = phrase.New("alarm.files-peer", "expired or deleted files that stay on disk until every peer cluster confirms that its compliance records do not need them: %d. Check muster status peer")
	siteText        = phrase.New("alarm.files-site", "uploads were refused because no node in another site stored a replica; check disk space there and the link between the sites")
)

func within(d time.Duration, unix *atomic.Int64) bool {
	return time.Since(time.Unix(unix.Load(), 0)) < d
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	var all []health.Alarm
	warn := func(c health.Condition, reason string) {
		all = append(all, c.Alarm(reason))
	}
	if !f.running.Load() {
		return nil
	}
	switch room := f.shelf.Load().Room(); {
	case within(fullFor, &f.count.fullTime):
		warn(diskAlarm, diskFullText.Text(max(room, 0)>>20))
	case f.on() && room < f.largest():
		warn(diskAlarm, diskLowText.Text(max(room, 0)>>20))
	}
	if space := state.Space.Get(f.r.State(), 0) << 20; space > 0 {
		if _, bytes := state.Usage(f.r.State(), jid.JID{}); bytes >= space/100*spaceFull {
			warn(spaceAlarm, spaceText.Text(bytes>>20, space>>20))
		}
	}
	if within(fullFor, &f.count.failTime) {
		warn(checkAlarm, checkText.Text())
	}
	if within(fullFor, &f.count.refusedTime) {
		warn(siteAlarm, siteText.Text())
	}
	if n := f.count.unconfirmed.Load(); n > 0 && !within(peerLate, &f.count.confirmedTime) {
		warn(peerAlarm, peerText.Text(n))
	}
	if since, err := f.bucket.failing(); err != nil {
		all = append(all, bucketAlarm.AlarmSince(since, bucketText.Text(fileid.Redact(fault.Explain(err)))))
	}
	if n := f.missing.len(); n > 0 {
		warn(missingAlarm, missingText.Text(n))
	}
	if within(damageFor, &f.count.damageTime) {
		warn(damagedAlarm, damagedText.Text(f.count.damaged.Load()))
	}
	if c := f.census.Load(); c != nil {
		if c.overdue > 0 {
			warn(aloneAlarm, aloneText.Text(c.overdue))
		}
		if c.unavailable > 0 {
			all = append(all, unavailableAlarm.Alarm(unavailableText.Text(c.unavailable)))
		}
	}
	return append(all, f.outsideAlarms()...)
}
