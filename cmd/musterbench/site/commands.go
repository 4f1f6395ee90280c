package site

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/internal/process/pause"
)

// measureCLI records the CLI's own CPU time: the median of five starts.
func (n *node) measureCLI(ctx context.Context) {
	for _, line := range []string{"version", "status", "node list", "complete -- user li"} {
		n.record(ctx, "start of muster "+line, func() (time.Duration, error) {
			var runs []time.Duration
			for range 5 {
				cmd := exec.CommandContext(ctx, filepath.Join(n.options.Bin, "muster"), strings.Fields(line)...)
				cmd.Env = append(os.Environ(), "MUSTER_DATA="+n.Data)
				if err := cmd.Run(); err != nil {
					return 0, err
				}
				runs = append(runs, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
			}

			slices.Sort(runs)
			return runs[len(runs)/2], nil
		})
	}
}

func (n *node) measureIdleMinute(ctx context.Context) {
	n.record(ctx, "idle minute", func() (time.Duration, error) {
		return n.cpu(func() error { return pause.For(ctx, time.Minute) })
	})
}

// measureCommands runs the commands that follow an operation's pages to their end.
func (n *node) measureCommands(ctx context.Context) {
	for _, line := range []string{"user list", "roster export -", "user export --prefix u10 -"} {
		n.record(ctx, "all pages of muster "+line, func() (time.Duration, error) {
			return n.cpuOfRead(func() error { return n.muster(ctx, strings.Fields(line)...) })
		})
	}
}
