package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/feature/compliance"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

type complianceCmd struct {
	Download complianceDownloadCmd `cmd:"" help:"Download an export as a ZIP archive with a checksum manifest."`

	kong.Plugins // commands of declared operations
}

type complianceDownloadCmd struct {
	ID   uint64 `arg:"" help:"ID of the export request."`
	File string `arg:"" optional:"" help:"Output file, which must not exist; - for standard output (default: muster-export-ID.zip)."`
}

// exportProgressEvery is the time between two lines of progress.
const exportProgressEvery = 2 * time.Second

// Run writes the archive. An incomplete file is deleted.
func (c *complianceDownloadCmd) Run(a *app) error {
	if c.File == pipe {
		err := c.copy(a, a.out)
		if err == nil {
			c.warn(a)
		}
		return err
	}
	if c.File == "" {
		c.File = fmt.Sprintf("muster-export-%d.zip", c.ID)
	}
	out, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return &fault.Error{Code: fault.Conflict, Op: "compliance.download", Subject: c.File, Text: "cannot create " + c.File + "; name a file that does not exist yet", Err: err}
	}
	if err = c.copy(a, out); err == nil {
		err = errors.Join(out.Sync(), out.Close())
	}
	if err != nil {
		_ = out.Close()
		_ = os.Remove(c.File)
		return err
	}
	x := c.warn(a)
	fmt.Fprintf(a.out, "Wrote %s with %d records. SHA-256 of its SHA256SUMS: %s\n", c.File, x.Records, x.Checksum)
	return nil
}

// warn says what the downloaded export lacks, and returns its line.
func (c *complianceDownloadCmd) warn(a *app) complianceapi.ExportLine {
	x, warning := c.look(a.ctx, a)
	if warning != "" {
		fmt.Fprintln(a.errs, warning)
	}
	if x.Warning != "" {
		fmt.Fprintln(a.errs, x.Warning)
	}
	if len(x.Gaps) > 0 {
		fmt.Fprintf(a.errs, "Incomplete: the time range includes known gaps (%s). manifest.json lists them.\n", strings.Join(x.Gaps, ", "))
	}
	return x
}

func (c *complianceDownloadCmd) copy(a *app, to io.Writer) error {
	ctx, stop := context.WithCancel(a.ctx)
	stopped := make(chan struct{})
	go func() { c.report(ctx, a); close(stopped) }()
	defer func() { stop(); <-stopped }()
	body, _, err := a.node.Stream(a.ctx, http.MethodGet, "/compliance/exports/"+strconv.FormatUint(c.ID, 10), nil)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.Copy(to, body); err != nil {
		return &fault.Error{Code: fault.Unavailable, Op: "compliance.download", Subject: c.File, Err: err,
			Text: "the download is incomplete (" + err.Error() + "); muster compliance audit shows the node's error, if any"}
	}
	return nil
}

func (c *complianceDownloadCmd) report(ctx context.Context, a *app) {
	for {
		select {
		case <-time.After(exportProgressEvery):
		case <-ctx.Done():
			return
		}
		if x, _ := c.look(ctx, a); x.Status == "running" {
			fmt.Fprintf(a.errs, "%d records, %d%% of the time range\n", x.Records, x.Percent)
		}
	}
}

// look returns the export's line, the zero one if the node does not answer, and why downloads are incomplete.
func (c *complianceDownloadCmd) look(ctx context.Context, a *app) (line complianceapi.ExportLine, warning string) {
	var list complianceapi.ExportList
	_ = a.operate(ctx, "compliance.exports", complianceapi.None{}, &list) // only for display
	for _, x := range list.Exports {
		if x.ID == c.ID {
			return x, list.Text
		}
	}
	return line, list.Text
}

// searchRecord continues a search of the compliance record that the node has cut short.
func (a *app) searchRecord(o operation.Operation, in *complianceapi.Search) (*complianceapi.Found, error) {
	return compliance.SearchAll(*in, func(page *complianceapi.Search) (*complianceapi.Found, error) {
		found := &complianceapi.Found{}
		return found, a.node.Run(a.ctx, o, page, found)
	})
}
