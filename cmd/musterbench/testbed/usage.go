package testbed

import (
	"sync/atomic"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/proc"
)

const sampleEvery = 100 * time.Millisecond

// CPU returns the user and system time of a process so far, also after it has ended.
func CPU(p *localcluster.Process) time.Duration {
	if p.Running() {
		used, err := proc.New("/proc", p.PID).CPU()
		if err == nil {
			return used
		}
		if localcluster.Alive(p.PID) {
			return 0 // the system has no /proc
		}
		<-p.Exited
	}
	return p.State().UserTime() + p.State().SystemTime()
}

// PeakRSS is the largest resident memory of some processes.
type PeakRSS struct{ bytes atomic.Int64 }

// Watch samples a process until it ends.
func (peak *PeakRSS) Watch(p *localcluster.Process) {
	go func() {
		for ; p.Running(); time.Sleep(sampleEvery) {
			if rss := proc.Resident(p.PID); rss > peak.bytes.Load() {
				peak.bytes.Store(rss)
			}
		}
	}()
}

// Reset returns the peak in bytes, and begins a new period.
func (peak *PeakRSS) Reset() int64 { return peak.bytes.Swap(0) }
