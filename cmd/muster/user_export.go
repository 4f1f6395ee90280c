package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/operations/migration"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
)

// Accounts with all their data, in the format that servers share (XEP-0227). Files may be larger than the memory.

const nsAccounts = "urn:xmpp:pie:0"

type userExportCmd struct {
	File   string  `arg:"" help:"Output file; - for standard output."`
	Format string  `default:"xep0227" enum:"xep0227" help:"Export format: xep0227, which ejabberd and Prosody also read."`
	Prefix string  `xor:"users" help:"Only accounts whose JID has this prefix."`
	Access *string `xor:"users" placeholder:"JID" help:"Answer this user's request for access: add room messages, conversations with duties and other stored data, and omit the credentials."`
	Quiet  bool    `short:"q" help:"Do not show progress."`
}

// Run writes all accounts, domain by domain.
func (c *userExportCmd) Run(a *app) (err error) {
	var freshness migration.Freshness
	if err := a.operate(a.ctx, "user.export-check", struct{}{}, &freshness); err != nil {
		return err
	}
	if c.Access != nil {
		if strings.TrimSpace(*c.Access) == "" {
			return fault.New(fault.BadRequest, "user.export", "", "--access requires a user's JID; nothing was exported")
		}
		account, err := call(a, adminapi.OpUserShow, adminapi.ByUser{User: *c.Access})
		if err != nil {
			return err
		}
		c.Access = &account.JID
	}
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
		fmt.Fprintf(w, "<host jid='%s'>\n", xmltree.Escape(domain))
		if err := c.each(a, func(name, of string) error {
			if of != domain {
				return nil
			}
			fmt.Fprintf(w, "<user name='%s'>", xmltree.Escape(name))
			number := line.next()
			for place := (migration.Place{User: name + "@" + of, NoWait: true, Number: number, Prefix: c.Prefix, Access: c.Access != nil}); ; {
				var part migration.Part
				if err := a.operate(a.ctx, "user.export", place, &part); err != nil {
					return err
				}
				if _, err := w.WriteString(part.XML); err != nil {
					return err
				}
				if place.After = part.Next; place.After == "" {
					break
				}
			}
			line.show(fmt.Sprintf("%d of %d accounts", number, total))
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
	if total == 0 && c.Prefix != "" {
		fmt.Fprintf(a.errs, "warning: no account's JID starts with %q, so the export is empty\n", c.Prefix)
	}
	if !c.Quiet {
		fmt.Fprintln(a.errs, "accounts exported:", line.count)
	}
	if freshness.Stale {
		return &outcome{partStatus, "the export was written, but may be out of date: this node has no quorum or is behind in replication, " +
			"so recent accounts, changes and messages may be missing. Export again from a node that is ready"}
	}
	return nil
}

// each calls fn for the accounts that are wanted, page by page.
func (c *userExportCmd) each(a *app, fn func(name, domain string) error) error {
	if c.Access != nil {
		name, domain, _ := strings.Cut(*c.Access, "@")
		return fn(name, domain)
	}
	for after := ""; ; {
		page, err := call(a, adminapi.OpUserList, adminapi.ListUsers{Prefix: c.Prefix, After: after, Limit: usersPerPage})
		if err != nil {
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

// line is a progress line.
type line struct {
	out   io.Writer // nil: quiet
	count int
	shown time.Time
	width int // of the longest text so far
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
		l.width = max(l.width, len(text))
		fmt.Fprintf(l.out, "\r%-*s ", l.width, text)
	}
}

// end erases the line, whose last count may be outdated.
func (l *line) end() {
	if l.out != nil && !l.shown.IsZero() {
		fmt.Fprintf(l.out, "\r%*s\r", l.width, "")
	}
}
