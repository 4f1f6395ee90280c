package diagnosis

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"path"
	"runtime/pprof"
	"time"
)

// Files in a node's directory that say what the diagnosis lacks.
const (
	NoAnswer       = "no-answer.txt"
	ProfileProblem = "cpu.error.txt"
)

// MaxProfile is the longest CPU profile.
const MaxProfile = time.Minute

// ProfileCPU adds a CPU profile of this process, and a note if it is missing or shorter than requested.
func (f *File) ProfileCPU(ctx context.Context, requested time.Duration) {
	if requested <= 0 {
		return
	}
	var b bytes.Buffer
	if err := pprof.StartCPUProfile(&b); err != nil {
		f.Text(ProfileProblem, fmt.Appendf(nil, "no CPU profile: %v; try again when the other diagnosis has ended\n", err))
		return
	}

	began := time.Now()
	var why string
	select {
	case <-time.After(min(requested, MaxProfile)):
		why = "the maximum is one minute"
	case <-ctx.Done():
		why = "the diagnosis was interrupted or the node is stopping"
	}
	took := time.Since(began)
	pprof.StopCPUProfile()

	f.Raw("cpu.pprof", b.Bytes())
	if took < requested {
		took = took.Truncate(100 * time.Millisecond)
		f.Text(ProfileProblem, fmt.Appendf(nil, "the CPU profile covers %v instead of %v: %s\n", took, requested, why))
	}
}

// Gaps returns a line for each node of a cluster's diagnosis that did not answer or has no full CPU profile.
func Gaps(archive []byte) (lines []string) {
	r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil // Include reports it
	}

	for _, file := range r.File {
		if name := path.Base(file.Name); name != NoAnswer && name != ProfileProblem {
			continue
		}
		text, err := fs.ReadFile(r, file.Name)
		if err != nil {
			text = []byte(err.Error())
		}
		lines = append(lines, fmt.Sprintf("the diagnosis of node %s is incomplete: %s", path.Dir(file.Name), bytes.TrimSpace(text)))
	}
	return lines
}
