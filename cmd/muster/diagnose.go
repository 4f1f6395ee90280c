package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"muster/cmd/internal/diagnosis"
	"muster/internal/fault"
)

const (
	maxDiagnosis = 256 << 20        // bytes that nodes may send
	logTail      = 2 << 20          // bytes of a log's end
	journalTime  = 20 * time.Second // for the system's journal to answer
)

type diagnoseCmd struct {
	File    string        `arg:"" optional:"" help:"Output file (default: muster-diagnosis-DATE.zip in the current directory)."`
	Profile time.Duration `help:"Duration of a CPU profile, at most 1m. Use 10s to investigate slowness." placeholder:"TIME"`
	Log     string        `type:"path" placeholder:"FILE" help:"Include the end of this musterd log file."`
}

// Run writes the diagnosis: what the nodes say, and if none answers, what can be seen from outside.
func (c *diagnoseCmd) Run(a *app) error {
	now := time.Now()
	if c.File == "" {
		c.File = "muster-diagnosis-" + now.Format("2006-01-02-150405") + ".zip"
	}
	out, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return &fault.Error{Code: fault.Conflict, Op: "diagnose", Subject: c.File, Text: "cannot write " + c.File, Err: err}
	}
	f := diagnosis.New(out)
	f.Text("README.txt", fmt.Appendf(nil, "Created by muster %s on %s.\nThere is one directory for each node that responded, and here/ for the machine that ran the command.\nIt contains node and user names, addresses, settings and logs, but no passwords, keys, messages or rosters.\nRead the .pprof files with go tool pprof.\n", version, now.UTC().Format(time.RFC3339)))
	unanswered := c.ask(a, f)
	if unanswered != nil {
		f.Text("here/no-answer.txt", []byte(describe(unanswered)+"\n"))
	}
	c.look(a, f)
	if err := errors.Join(f.Close(), out.Close()); err != nil {
		_ = os.Remove(c.File)
		return err
	}
	if unanswered != nil {
		fmt.Fprintln(a.errs, "muster:", describe(unanswered)+"; the archive contains only what is available without it")
	}
	fmt.Fprintf(a.out, "Wrote %s. It contains no passwords, keys or messages, but it does contain user and host names: share it only with people you trust.\n", c.File)
	return nil
}

// ask adds what the nodes tell.
func (c *diagnoseCmd) ask(a *app, f *diagnosis.File) error {
	body, _, err := a.node.Stream(a.ctx, http.MethodGet, "/diagnosis?profile="+c.Profile.String(), nil)
	if err != nil {
		return a.unanswered(err)
	}
	defer body.Close()
	archive, err := io.ReadAll(io.LimitReader(body, maxDiagnosis))
	if err != nil {
		return fault.Wrap(err, fault.Unavailable, "diagnose", "")
	}
	f.Include("", archive)
	for _, gap := range diagnosis.Gaps(archive) {
		fmt.Fprintln(a.errs, "muster:", gap)
	}
	return nil
}

// look adds what this machine shows without a node.
func (c *diagnoseCmd) look(a *app, f *diagnosis.File) {
	f.Text("here/version.txt", fmt.Appendf(nil, "muster %s\n%s %s/%s\n", version, runtime.Version(), runtime.GOOS, runtime.GOARCH))
	if a.config != "" {
		if text, err := os.ReadFile(a.config); err == nil {
			f.Text("here/musterd.yaml", text)
		}
	}
	var list bytes.Buffer
	_ = filepath.WalkDir(a.data, func(path string, d fs.DirEntry, err error) error { // what cannot be read is listed as such
		if err != nil {
			fmt.Fprintf(&list, "%s: %v\n", path, err)
			return nil
		}
		if info, err := d.Info(); err == nil {
			fmt.Fprintf(&list, "%s %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.RFC3339), path)
		}
		return nil
	})
	f.Text("here/data-folder.txt", list.Bytes())
	if c.Log != "" {
		text, err := endOf(c.Log)
		if err != nil {
			text = []byte(err.Error() + "\n")
		}
		f.Text("here/log.txt", text)
	}
	ctx, cancel := context.WithTimeout(a.ctx, journalTime)
	defer cancel()
	if text, err := exec.CommandContext(ctx, "journalctl", "--unit", serviceName, "--lines", "10000", "--no-pager", "--quiet").Output(); err == nil && len(text) > 0 {
		f.Text("here/journal.txt", text[max(len(text)-logTail, 0):])
	}
}

// endOf returns the last part of a file.
func endOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > logTail {
		if _, err := f.Seek(-logTail, io.SeekEnd); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(f, logTail))
}
