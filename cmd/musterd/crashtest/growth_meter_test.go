//go:build chaos && linux

package crashtest

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/testbed"
)

const meterStep = 100 * time.Millisecond

// cost is what an operation took in all processes of a cluster.
type cost struct {
	wall, cpu time.Duration
	written   int64 // bytes, to storage
	peakRSS   int64 // bytes, of the largest process
	peakDisk  int64 // bytes, of the cluster's directory
}

func (c *testCluster) measure(operation func()) (spent cost) {
	ctx, cancel := context.WithCancel(context.Background())
	var sampler sync.WaitGroup
	defer sampler.Wait()
	defer cancel()
	sampler.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			for _, p := range c.Processes() {
				if p.Running() {
					spent.peakRSS = max(spent.peakRSS, proc.Resident(p.PID))
				}
			}
			if i%20 == 0 {
				spent.peakDisk = max(spent.peakDisk, treeBytes(c.Dir))
			}
			time.Sleep(meterStep)
		}
		spent.peakDisk = max(spent.peakDisk, treeBytes(c.Dir))
	})
	cpuBefore, writtenBefore := c.consumed()
	begun := time.Now()
	operation()
	spent.wall = time.Since(begun)
	cpu, written := c.consumed()
	spent.cpu, spent.written = cpu-cpuBefore, written-writtenBefore
	return
}

// consumed returns the CPU time and storage writes of all processes so far, including those that have ended.
func (c *testCluster) consumed() (cpu time.Duration, written int64) {
	for _, p := range c.Processes() {
		cpu += testbed.CPU(p)
		if state := p.State(); state != nil {
			written += 512 * state.SysUsage().(*syscall.Rusage).Oublock
			continue
		}

		var bytes int64
		counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID)) // Sscan fails too
		_, rest, _ := strings.Cut(string(counters), "\nwrite_bytes:")
		if _, err := fmt.Sscan(rest, &bytes); err != nil {
			c.t.Fatalf("reading /proc of %s: %v", p.Name, err)
		}
		written += bytes
	}
	return cpu, written
}

// treeBytes returns the size of the files below dir. Hard links count once.
func treeBytes(dir string) (total int64) {
	seen := map[uint64]bool{}
	eachFile(dir, func(_ string, info fs.FileInfo) {
		if inode := info.Sys().(*syscall.Stat_t).Ino; !seen[inode] {
			seen[inode] = true
			total += info.Size()
		}
	})
	return total
}
