//go:build chaos && linux

package crashtest

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/internal/testutil/trend"
)

// usageLimits lists the sampled resources. A bound is the product's limit, with room for delayed compaction.
var usageLimits = map[string]trend.Limits{
	"heap_mb":          {Noise: 3},             // the heap profile samples every 512 KiB
	"caches_mb":        {Noise: 3, Bound: 160}, // cache.size, and the journal's and presence store's own
	"goroutines":       {Noise: 5},             // worker pools, and jobs that follow the leader
	"descriptors":      {Noise: 3},             // connection pools
	"control_log_mb":   {Noise: 1, Bound: 64},
	"control_state_mb": {Noise: 1, Bound: 48}, // mostly recycled write-ahead logs
	"message_log_mb":   {Noise: 1, Bound: 200},
	"presence_mb":      {Noise: 1, Bound: 24}, // likewise
	"other_disk_mb":    {Noise: 0.1},
	"snapshots":        {Bound: 4},
}

// cacheAllocators matches the functions that allocate the stores' block caches, memtables and row caches.
const cacheAllocators = `pebble/v2/internal/(manual|cache)\.|muster/store\.\(\*rows\)`

// usageHistory holds the samples by node name and resource.
type usageHistory map[string]map[string][]float64

// sample records and prints the disk usage of all nodes, and the process of the first, which is never restarted.
func (h usageHistory) sample(c *testCluster) {
	for _, n := range c.nodes {
		var usage map[string]float64
		var m metrics
		var err error
		if !eventually(readyTime, time.Second, func() bool {
			usage = diskUsage(n)
			if m, err = n.metrics(); err == nil && n == c.nodes[0] {
				usage["goroutines"], usage["descriptors"] = m["go_goroutines"], descriptors(n)
				usage["heap_mb"], usage["caches_mb"], err = liveHeap(n, len(h[n.name]["heap_mb"])+1)
			}
			return err == nil
		}) {
			c.t.Fatalf("sampling %s: %v\n%s", n.name, err, n.lastWords())
		}
		if m["muster_panics_total"] > 0 {
			c.t.Errorf("%s recovered from a panic; see %s", n.name, n.Log)
		}
		if h[n.name] == nil {
			h[n.name] = map[string][]float64{}
		}
		line := fmt.Sprintf("  %-12s cpu_s=%.1f", n.name, m["process_cpu_seconds_total"])
		for _, name := range slices.Sorted(maps.Keys(usage)) {
			h[n.name][name] = append(h[n.name][name], usage[name])
			line += fmt.Sprintf(" %s=%s", name, strings.TrimSuffix(fmt.Sprintf("%.1f", usage[name]), ".0"))
		}
		fmt.Println(line)
	}
}

// judge fails the test for each resource that keeps growing.
func (h usageHistory) judge(t *testing.T) {
	report := newTable("Soak: minimum per quarter", "node", "resource", "second", "third", "last", "growing")
	for _, node := range slices.Sorted(maps.Keys(h)) {
		for _, name := range slices.Sorted(maps.Keys(h[node])) {
			samples := h[node][name]
			if len(samples) < trend.MinSamples {
				t.Fatalf("the run ended after %d samples", len(samples))
			}
			f, growing := trend.Floors(samples), usageLimits[name].Growing(samples)
			report.row(node, name, fmt.Sprintf("%.1f", f[0]), fmt.Sprintf("%.1f", f[1]), fmt.Sprintf("%.1f", f[2]), growing)
			if growing {
				t.Errorf("%s of %s keeps growing: %.1f", name, node, f)
			}
		}
	}
	report.print(t)
}

// eachFile visits the files below dir with their relative paths. It skips those that are deleted meanwhile.
func eachFile(dir string, visit func(path string, info fs.FileInfo)) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			visit(strings.TrimPrefix(path, dir+"/"), info)
		}
		return nil
	})
}

// diskUsage measures the data directory without the message archive and the uploaded files. Snapshots are hard links
// to the state, so they are counted instead.
func diskUsage(n *node) map[string]float64 {
	snapshots, _ := filepath.Glob(filepath.Join(n.data, "*", "snapshots", "*"))
	usage := map[string]float64{"snapshots": float64(len(snapshots))}
	eachFile(n.data, func(path string, info fs.FileInfo) {
		in := func(dir string) bool { return strings.HasPrefix(path, dir+"/") }
		name := "other_disk_mb"
		switch {
		case in("message/state"), in("message/snapshots"), in("control/snapshots"), in("files") && info.Size() == uploadBytes:
			return
		case in("message"):
			name = "message_log_mb"
		case in("control/state"):
			name = "control_state_mb"
		case in("control"):
			name = "control_log_mb"
		case in("hot"):
			name = "presence_mb"
		}
		usage[name] += float64(info.Size()) / 1e6
	})
	return usage
}

// descriptors counts open files, except live SSTables: those grow with the archive, up to each store's limit.
func descriptors(n *node) (count float64) {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", n.PID))
	for _, link := range links {
		if file, err := os.Readlink(link); err == nil && !strings.HasSuffix(file, ".sst") {
			count++
		}
	}
	return count
}

func saveDiagnostics(n *node, file string) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTime)
	defer cancel()
	body, _, err := n.Admin.Stream(ctx, http.MethodGet, "/diagnosis", nil)
	if err != nil {
		return err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}

var profileTotals = regexp.MustCompile(`accounting for (\d+)B?, \S+ of (\d+)B total`)

// liveHeap returns the live heap outside and inside the stores' caches, in MB. The diagnostics bundle and its heap
// profile remain in the node's directory, for finding a leak.
func liveHeap(n *node, sample int) (heap, caches float64, err error) {
	base := filepath.Join(n.dir, fmt.Sprintf("sample-%02d", sample))
	if err := saveDiagnostics(n, base+".zip"); err != nil {
		return 0, 0, err
	}
	bundle, err := zip.OpenReader(base + ".zip")
	if err != nil {
		return 0, 0, err
	}
	defer bundle.Close()
	profile, err := fs.ReadFile(bundle, n.name+"/heap.pprof")
	if err == nil {
		err = os.WriteFile(base+".pprof", profile, 0o600)
	}
	if err != nil {
		return 0, 0, err
	}
	out, err := exec.Command("go", "tool", "pprof", "-top", "-symbolize=none", "-inuse_space", "-unit=B", "-nodefraction=0", "-ignore="+cacheAllocators, base+".pprof").CombinedOutput()
	totals := profileTotals.FindStringSubmatch(string(out))
	if totals == nil {
		return 0, 0, fmt.Errorf("go tool pprof: %v: %.300s", err, out)
	}
	heap, _ = strconv.ParseFloat(totals[1], 64)
	total, _ := strconv.ParseFloat(totals[2], 64)
	return heap / 1e6, (total - heap) / 1e6, nil
}
