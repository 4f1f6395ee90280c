// Package site measures what administration costs at a large site. It fills a node at several sizes, runs every
// declared operation and console page at each, and reports the server's CPU time.
//
// The only caller is `musterbench site`. Invariants: every declared operation is measured or listed with the reason why
// it is not; a run signals only its own children.
package site

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/testbed"
)

// Options configures a run. The fields are the flags of `musterbench site`.
type Options struct {
	testbed.Options
	Scales  []float64 `help:"Measure at these sizes. 1 is a site with 75,000 users." default:"0.1,1"`
	Data    string    `help:"Keep the filled sites in this directory, and reuse them." default:".cache/site" placeholder:"DIR"`
	Running string    `help:"Measure the running demo cluster in this directory instead. It must have the data of a filled site, and the run changes it." placeholder:"DIR"`

	Only     *regexp.Regexp `help:"Measure only the rows that match this regular expression." placeholder:"REGEXP"`
	Skip     *regexp.Regexp `help:"Leave out the rows that match this regular expression." placeholder:"REGEXP"`
	Online   int            `help:"Keep this percentage of the users online during the operations and pages." default:"5"`
	Password string         `help:"Log the users of a running site in with this password (default: that of a filled site)."`
	Quiet    time.Duration  `help:"Count a change's background work until the server has been idle for this time." default:"1s"`
}

func (o *Options) selects(row string) bool {
	wanted := o.Only == nil || o.Only.MatchString(row)
	skipped := o.Skip != nil && o.Skip.MatchString(row)
	return wanted && !skipped
}

// Run measures each size in turn, and writes its progress to log. The report is valid even with an error.
func Run(ctx context.Context, o Options, log io.Writer) (*Report, error) {
	report := &Report{unmeasured: unmeasured(declared())}
	if err := o.FindPrograms(); err != nil {
		return report, err
	}
	if o.Running != "" {
		return report, report.verdict(measureRunning(ctx, &o, report, log))
	}

	for _, scale := range slices.Sorted(slices.Values(o.Scales)) {
		if scale < minScale {
			return report, fmt.Errorf("the scale %g is too small for the sample inputs; use at least %g", scale, minScale)
		}
		if err := measureScale(ctx, &o, scale, report, log); err != nil {
			return report, err
		}
	}
	return report, report.verdict(nil)
}

func measureRunning(ctx context.Context, o *Options, report *Report, log io.Writer) error {
	c, err := localcluster.Open(o.Running)
	if err != nil {
		return err
	}
	n, err := attach(ctx, c, o, log)
	if err != nil {
		return err
	}
	return n.measure(ctx, report)
}

func measureScale(ctx context.Context, o *Options, scale float64, report *Report, log io.Writer) error {
	const startTime = 90 * time.Second
	dir, err := filepath.Abs(filepath.Join(o.Data, fmt.Sprint("scale-", scale))) // slapd needs absolute paths
	if err != nil {
		return err
	}

	size := sizeAt(scale)
	bed := testbed.Bed{
		Options: o.Options,
		Dir:     dir,
		Domain:  domain,
		Nodes:   1,
		Dataset: object{"scale": scale},
		Logf:    func(format string, args ...any) { fmt.Fprintf(log, format+"\n", args...) },
		Fill: func(ctx context.Context, c *localcluster.Cluster) error {
			return withDirectory(ctx, c, o, size, log, func(n *node) error { return n.fill(ctx, size) })
		},
	}
	return bed.Run(ctx, func(c *localcluster.Cluster) error {
		if err := c.Nodes[0].Start(filepath.Join(o.Bin, "musterd")); err != nil {
			return err
		}
		if err := c.Nodes[0].AwaitServices(ctx, startTime); err != nil {
			return err
		}
		return withDirectory(ctx, c, o, size, log, func(n *node) error { return n.measure(ctx, report) })
	})
}

// measure adds a column to the report. The imports come last, because they make the site larger.
func (n *node) measure(ctx context.Context, report *Report) error {
	n.column = report.addColumn(n.users)
	if _, err := n.settle(ctx); err != nil {
		return err
	}

	n.measureCLI(ctx)
	n.measureIdleMinute(ctx)

	logOut, err := n.bringOnline(ctx)
	if err != nil {
		return err
	}
	defer logOut()

	if err := n.measurePages(ctx); err != nil {
		return err
	}
	n.measureRoomSearch(ctx)
	n.measureOperations(ctx)
	n.measureCommands(ctx)
	n.measureImports(ctx)
	return ctx.Err()
}
