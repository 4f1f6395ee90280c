package main

import (
	"bufio"
	"context"
	"encoding/xml"
	"fmt"
	"hash/fnv"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/transfer"
	"muster/internal/fault"
	"muster/internal/plural"
)

// Accounts with all their data, in the format that servers share (XEP-0227). Files may be larger than the memory.

const (
	nsAccounts    = "urn:xmpp:pie:0"
	nsAccountsOld = "http://www.xmpp.org/extensions/xep-0227.html#ns" // ejabberd
	nsInclude     = "http://www.w3.org/2001/XInclude"
	pieceBytes    = 512 << 10 // of an account, in one request
	workers       = 8         // accounts at once
	mostProblems  = 50        // that are told one by one
)

type userExportCmd struct {
	File   string `arg:"" help:"Output file; - for standard output."`
	Format string `default:"xep0227" enum:"xep0227" help:"Export format: xep0227, which ejabberd and Prosody also read."`
	Prefix string `help:"Only accounts whose JID has this prefix."`
	Quiet  bool   `short:"q" help:"Do not show progress."`
}

// Run writes all accounts, domain by domain.
func (c *userExportCmd) Run(a *app) (err error) {
	out := a.out
	if c.File != "-" {
		f, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // it holds what people log in with
		if err != nil {
			return fault.Wrap(err, fault.BadRequest, "user.export", c.File)
		}
		defer f.Close()
		out = f
	}
	w := bufio.NewWriterSize(out, 1<<20)
	total, domains := 0, []string{}
	if err := c.each(a, func(name, domain string) error {
		if total++; !strings.Contains(" "+strings.Join(domains, " ")+" ", " "+domain+" ") {
			domains = append(domains, domain)
		}
		return nil
	}); err != nil {
		return err
	}
	line := newLine(a, c.Quiet)
	fmt.Fprintf(w, "<?xml version='1.0' encoding='UTF-8'?>\n<server-data xmlns='%s'>\n", nsAccounts)
	for _, domain := range domains {
		fmt.Fprintf(w, "<host jid='%s'>\n", escaped(domain))
		if err := c.each(a, func(name, of string) error {
			if of != domain {
				return nil
			}
			fmt.Fprintf(w, "<user name='%s'>", escaped(name))
			for place := (transfer.Place{User: name + "@" + of}); ; {
				var part transfer.Part
				if err := a.node.Call(a.ctx, http.MethodPost, "/operations/user.export", place, &part); err != nil {
					return err
				}
				if _, err := w.WriteString(part.XML); err != nil {
					return err
				}
				if place.After = part.Next; place.After == "" {
					break
				}
			}
			line.show(fmt.Sprintf("%d of %d accounts", line.next(), total))
			_, err := w.WriteString("</user>\n")
			return err
		}); err != nil {
			return err
		}
		fmt.Fprint(w, "</host>\n")
	}
	fmt.Fprint(w, "</server-data>\n")
	line.end()
	if err := w.Flush(); err != nil {
		return fault.Wrap(err, fault.Internal, "user.export", c.File)
	}
	return nil
}

// each calls fn for the accounts that are wanted, page by page.
func (c *userExportCmd) each(a *app, fn func(name, domain string) error) error {
	for after := ""; ; {
		var page adminapi.UserPage
		if err := a.node.Call(a.ctx, http.MethodGet, "/users?prefix="+url.QueryEscape(c.Prefix)+"&after="+url.QueryEscape(after), nil, &page); err != nil {
			return err
		}
		for _, u := range page.Users {
			name, domain, _ := strings.Cut(u.JID, "@")
			if err := fn(name, domain); err != nil {
				return err
			}
		}
		if after = page.Next; after == "" {
			return nil
		}
	}
}

func escaped(s string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(s)) // a Builder takes all
	return b.String()
}

// line is a progress line.
type line struct {
	out   io.Writer // nil: quiet
	count int
	shown time.Time
}

func newLine(a *app, quiet bool) *line {
	if quiet {
		return &line{}
	}
	return &line{out: a.errs}
}

func (l *line) next() int { l.count++; return l.count }

func (l *line) show(text string) {
	if l.out != nil && time.Since(l.shown) > 200*time.Millisecond {
		l.shown = time.Now()
		fmt.Fprintf(l.out, "\r%s ", text)
	}
}

func (l *line) end() {
	if l.out != nil && !l.shown.IsZero() {
		fmt.Fprintln(l.out)
	}
}

// stage is what is taken of a file that is read several times.
type stage int

// The stages. Accounts are made first, so that they can be each other's contacts. What waits for them comes before their
// archives, which may have the same messages: those are left out there.
const (
	making stage = iota
	waiting
	filling
)

// accountsImport imports a file.
type accountsImport struct {
	a     *app
	lanes []chan transfer.Piece

	mu       sync.Mutex
	line     *line
	read     *accountReader
	created  int
	changed  int
	messages int // that archives got
	old      int // that are older than archive.max_age
	later    int // that need a newer cluster version
	problems int
	err      error
}

func importAccounts(a *app, file string, quiet bool) error {
	im := &accountsImport{a: a, line: newLine(a, quiet)}
	begun, total := time.Now(), 0
	for _, stage := range []stage{making, waiting, filling} {
		ctx, cancel := context.WithCancel(a.ctx)
		r := &accountReader{stage: stage, send: im.send(ctx)}
		im.read = r
		wait := im.begin(ctx, cancel)
		err := r.all(file)
		wait()
		cancel()
		if im.err != nil {
			err = im.err
		}
		if err != nil {
			im.line.end()
			return err
		}
		total = r.accounts
	}
	im.line.end()
	fmt.Fprintf(a.out, "%s: %d created, %s added, %s added to archives, %s in %s\n",
		plural.Count(total, "account", "accounts"), im.created, plural.Count(im.changed, "thing", "things"), plural.Count(im.messages, "message", "messages"), plural.Count(im.problems, "problem", "problems"), time.Since(begun).Round(100*time.Millisecond))
	if im.old > 0 {
		fmt.Fprintf(a.out, "%s older than archive.max_age and skipped.\n", plural.Count(im.old, "message was", "messages were"))
	}
	if im.later > 0 {
		fmt.Fprintf(a.out, "%s skipped: archives require a newer cluster version. Upgrade all nodes, run `muster cluster version raise` and import again.\n", plural.Count(im.later, "archived message was", "archived messages were"))
	}
	return nil
}

// begin starts the workers. What belongs to one account is sent by one of them, in order.
func (im *accountsImport) begin(ctx context.Context, cancel func()) (wait func()) {
	var wg sync.WaitGroup
	im.lanes = nil
	for range workers {
		lane := make(chan transfer.Piece, 1)
		im.lanes = append(im.lanes, lane)
		wg.Go(func() {
			for p := range lane {
				if err := im.take(ctx, p); err != nil {
					im.mu.Lock()
					if im.err == nil {
						im.err = err
					}
					im.mu.Unlock()
					cancel()
				}
			}
		})
	}
	return func() {
		for _, lane := range im.lanes {
			close(lane)
		}
		wg.Wait()
	}
}

func (im *accountsImport) send(ctx context.Context) func(transfer.Piece) error {
	return func(p transfer.Piece) error {
		h := fnv.New32a()
		_, _ = h.Write([]byte(p.User))
		select {
		case im.lanes[h.Sum32()%workers] <- p:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (im *accountsImport) take(ctx context.Context, p transfer.Piece) error {
	var got transfer.Taken
	for attempt := 1; ; attempt++ {
		err := im.a.node.Call(ctx, http.MethodPost, "/operations/user.import", p, &got)
		code := fault.CodeOf(err)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return ctx.Err()
		case code.Retryable() && attempt < batchRetries:
			time.Sleep(retryPause)
			continue
		case code == fault.BadRequest || code == fault.NotFound || code == fault.NotAcceptable || code == fault.TooLarge:
			got.Left = []string{fault.Public(err)}
		default:
			return err
		}
		break
	}
	im.mu.Lock()
	defer im.mu.Unlock()
	im.changed += got.Changed
	im.messages += got.Messages
	im.old += got.Old
	im.later += got.Later
	if got.Created {
		im.created++
	}
	for _, text := range got.Left {
		if im.problems++; im.problems <= mostProblems {
			fmt.Fprintf(im.a.errs, "\r%s: %s\n", p.User, text)
		}
	}
	im.line.show(fmt.Sprintf("%d created, %d items and %d messages added%s", im.created, im.changed, im.messages, im.read.progress()))
	return nil
}

// accountReader reads a file and sends what belongs to accounts in pieces.
type accountReader struct {
	dir        string
	stage      stage
	send       func(transfer.Piece) error
	host       string
	accounts   int
	depth      int          // of files that include files
	size, done atomic.Int64 // bytes of the files, and of them those that were read
}

// progress says how far the accounts are filled: what comes before takes no time.
func (r *accountReader) progress() string {
	size := r.size.Load()
	if r.stage != filling || size == 0 {
		return ""
	}
	return fmt.Sprintf(", %d %% read", 100*r.done.Load()/size)
}

// metered is a file of which it is known how much was read.
type metered struct {
	io.Reader
	done *atomic.Int64
}

// Read implements io.Reader.
func (m metered) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	m.done.Add(int64(n))
	return n, err
}

// all reads a file, or those of a folder: Prosody has one for each account.
func (r *accountReader) all(name string) error {
	names := []string{name}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		if names, err = filepath.Glob(filepath.Join(name, "*.xml")); err != nil || len(names) == 0 {
			return fault.New(fault.BadRequest, "user.import", name, "there is no .xml file in "+name)
		}
	}
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			r.size.Add(info.Size())
		}
	}
	for _, name := range names {
		r.dir = filepath.Dir(name)
		if err := r.file(name); err != nil {
			return err
		}
	}
	return nil
}

func (r *accountReader) file(name string) error {
	if r.depth++; r.depth > 5 {
		return fault.New(fault.BadRequest, "user.import", name, "the files include each other")
	}
	defer func() { r.depth-- }()
	f, err := os.Open(name)
	if err != nil {
		return fault.Wrap(err, fault.BadRequest, "user.import", name)
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && r.depth > 1 { // those that are not included are counted
		r.size.Add(info.Size())
	}
	d := xml.NewDecoder(bufio.NewReaderSize(metered{f, &r.done}, 1<<20))
	for {
		token, err := d.Token()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			if start, ok := token.(xml.StartElement); ok {
				err = r.element(d, start)
			}
		}
		if err != nil {
			if _, bad := err.(*xml.SyntaxError); bad {
				return fault.New(fault.BadRequest, "user.import", name, name+" is not valid XML: "+err.Error())
			}
			return err
		}
	}
}

func (r *accountReader) element(d *xml.Decoder, start xml.StartElement) error {
	switch {
	case start.Name.Local == "include" && start.Name.Space == nsInclude:
		name := attr(start, "href")
		if !filepath.IsLocal(name) {
			return fault.New(fault.BadRequest, "user.import", name, "the file includes "+name+", which is not in the same directory")
		}
		return r.file(filepath.Join(r.dir, name))
	case start.Name.Space != nsAccounts && start.Name.Space != nsAccountsOld:
		return d.Skip()
	case start.Name.Local == "host":
		r.host = attr(start, "jid")
	case start.Name.Local == "user":
		r.accounts++
		p := pieces{r: r, piece: transfer.Piece{User: attr(start, "name") + "@" + r.host, Password: attr(start, "password")}}
		if err := p.children(d, "", "", ""); err != nil {
			return err
		}
		return p.flush(r.stage == making)
	}
	return nil
}

func attr(start xml.StartElement, name string) string {
	for _, a := range start.Attr {
		if a.Name.Local == name && a.Name.Space == "" {
			return a.Value
		}
	}
	return ""
}
