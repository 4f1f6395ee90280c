package migration

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"strings"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/router/stanza"
)

// Files is what an import needs of HTTP File Upload.
type Files interface {
	// Import stores a chunk of a file.
	Import(ctx context.Context, c migrate.FileChunk, content []byte) error
	// ImportedURL returns a file's download URL; "" if the cluster does not serve it.
	ImportedURL(source string) (string, error)
	// HasImported reports whether a file's content can be read.
	HasImported(ctx context.Context, source string) bool
	// HasAddress reports whether files.address is set.
	HasAddress() bool
}

func (f *Feature) takeFile(ctx context.Context, in *migrate.FileChunk) (*struct{}, error) {
	content, err := base64.StdEncoding.DecodeString(in.Content)
	if err != nil || in.Source == "" || in.Offset < 0 || in.Size < in.Offset || len(content) > in.Size-in.Offset {
		return nil, fault.New(fault.BadRequest, "cisco.import-file", "", "a file chunk requires a source, and Base64 content that ends within the file's size")
	}
	return &struct{}{}, f.files.Import(ctx, *in, content)
}

// The namespaces of Cisco's managed file transfer are not public, so its elements are matched by name.
const (
	ciscoTransferElement = "advanced-file-transfer"
	ciscoPlaceholder     = "Your chat application does not support downloading this file"
	nsOOB                = "jabber:x:oob"
)

// An archived message cannot be changed. If an earlier import stored it without the file's name or link, a supplement
// follows it, whose archive ID has one of these suffixes.
const (
	nameSuffix = ".name"
	linkSuffix = ".link"
)

func childNamed(e *stanza.Element, path ...string) *stanza.Element {
	for _, name := range path {
		children := e.Elements()
		i := slices.IndexFunc(children, func(c *stanza.Element) bool { return c.Local == name })
		if i < 0 {
			return nil
		}
		e = children[i]
	}
	return e
}

// transferText returns the sender's text and the file's name; "" if the message is not in the format of Cisco's file transfer.
func transferText(p *stanza.Packet) string {
	var name, typed string
	for _, ch := range p.Children {
		switch ch.Local {
		case ciscoTransferElement:
			name = strings.TrimSpace(childNamed(p.Element(ch), "filename").Text())
		case "aft-html":
			typed = strings.TrimSpace(childNamed(p.Element(ch), "body", "span", "div").Text())
		}
	}
	if name == "" {
		return ""
	}
	if ch, ok := p.Child(stanza.NSClient, "body"); ok && !strings.Contains(p.Element(ch).Text(), ciscoPlaceholder) {
		typed = cmp.Or(typed, p.Element(ch).Text())
	}
	return strings.TrimSpace(typed + "\n" + name)
}

// withFile replaces Cisco's placeholder and its link to the old server. url may be empty.
func withFile(p *stanza.Packet, text, url string) *stanza.Packet {
	p = p.Without(func(ch *stanza.Child) bool {
		return ch.Local == "body" || ch.Local == "html" || ch.Local == ciscoTransferElement || ch.Space == nsOOB
	})
	p = p.With(stanza.NewBuilder(stanza.NSClient).TextElement("body", "", strings.TrimSpace(text+"\n"+url)).Bytes())
	if url != "" {
		p = p.With(stanza.NewBuilder("").Open("x", nsOOB).TextElement("url", "", url).Bytes())
	}
	return p
}

// storedTransfer reports whether an imported file message or its supplements show the file's name and link.
func storedTransfer(stored []message.Message) (named, linked bool) {
	for _, m := range stored {
		if p, err := stanza.ParsePacket(m.XML); err == nil && transferText(p) == "" {
			named, linked = true, linked || p.Has(nsOOB, "x")
		}
	}
	return named, linked
}

// supplement returns the message that completes a stored file message, and its ID suffix; nil if none is needed.
func supplement(p *stanza.Packet, stored []message.Message, text, url string) (*stanza.Packet, string) {
	named, linked := storedTransfer(stored)
	suffix := linkSuffix
	switch {
	case linked || named && url == "":
		return nil, ""
	case named:
		text = ""
	case url == "":
		suffix = nameSuffix
	}
	return withFile(stanza.WithInner(stanza.KindMessage, p.Type, "", p.From, p.To, nil), text, url), suffix
}

// wantsFile asks for a message's file, or else reports on it.
func (b *ciscoBatch) wantsFile(ctx context.Context, m *ciscoMessage) bool {
	f := migrate.Finding{Kind: migrate.Files, Result: migrate.Skipped, Item: m.row.file, Count: 1}
	switch _, linked := storedTransfer(m.stored); {
	case m.refusal == whyRecordOnly:
		f.Reason = "--history record imports no files of one-to-one messages: retain the file server's copy"
	case m.refusal != "":
		f.Result, f.Reason, f.Absent = m.refused, "its message was skipped", m.absent
	case m.url != "" && b.f.files.HasImported(ctx, m.row.file):
		b.Report.Have(migrate.Files)
		return false
	case m.url != "":
		f.Reason = "it was imported, but no running node has its content: see `muster file problems`"
	case linked:
		f.Result, f.Reason = migrate.Ignored, "it has expired, or was deleted or quarantined, after an earlier import"
	default:
		if !b.f.files.HasAddress() {
			b.Report.Warn(migrate.Files, m.row.file, "files.address is empty, so the link permanently names this node or the IM domain: set it before the import")
		}
		b.out.WantedFiles = append(b.out.WantedFiles, migrate.WantedFile{Row: m.row.number, Owner: b.fileOwner(m.from, m.to)})
		return true
	}
	b.Report.Note(f)
	return false
}

// fileOwner returns the sender's account. A former employee's file goes to the recipient, or to the room's highest-ranking user.
func (b *ciscoBatch) fileOwner(from, to jid.JID) string {
	for _, who := range []jid.JID{from.Bare(), to.Bare()} {
		if b.owner(who) == "" {
			return b.follow(who).String()
		}
	}
	if _, exists := rooms.Get(b.State, to.Bare()); !exists && b.DryRun { // its members are not known yet
		return to.Bare().String()
	}
	best := rooms.Person{Affiliation: rooms.None}
	for _, p := range rooms.People(b.State, to.Bare()) {
		if p.Affiliation > best.Affiliation && user.Exists(b.State, p.JID) {
			best = p
		}
	}
	return best.JID
}
