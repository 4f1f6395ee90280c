package missed

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"html/template"
	"net/url"
	"strings"
	"time"
	"unicode"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/format/email"
	"muster/internal/jid"
	"muster/router"
)

const (
	maxConversations = 20 // that an email lists
	maxInSubject     = 3
)

// letter is one email.
type letter struct {
	from, to      string
	user          jid.JID
	chat          string // the web chat's URL
	language      string
	through       time.Time
	conversations []conversation
}

// chatURL returns the URL of the web chat.
func chatURL(r fsm.Reader) (string, bool) {
	for _, configured := range []string{setAddress.Get(r, 0), setting(r, "web.address")} {
		if u, err := url.Parse(configured); err == nil && u.Host != "" {
			return "https://" + u.Host + "/chat/", true
		}
	}

	for _, n := range cluster.Serving(cluster.Nodes(r)) {
		if address := router.PublicAddr(n, "https"); address != "" && n.Up {
			return "https://" + strings.TrimSuffix(address, ":443") + "/chat/", true
		}
	}
	return "", false
}

// oneLine shortens a user's text, and removes what could end a line or reorder the text around it.
func oneLine(text string, limit int) string {
	separates := func(r rune) bool {
		return unicode.IsSpace(r) || unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)
	}
	runes := []rune(strings.Join(strings.FieldsFunc(text, separates), " "))
	if len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	return string(runes)
}

// section is a conversation as both parts of the email show it.
type section struct {
	Title, URL string
	Lines      []string
}

// fragment returns the part of the web chat's URL that opens the first listed message, or else the conversation.
func (c conversation) fragment() string {
	switch first := c.Messages[0]; {
	case first.ID == "" || first.Call:
		return "#" + strings.ReplaceAll(url.QueryEscape(c.JID), "+", "%20")
	case c.Room:
		return "#message?" + url.Values{"room": {c.JID}, "id": {first.ID}}.Encode()
	default:
		return "#message?" + url.Values{"own": {first.ID}}.Encode()
	}
}

func (e letter) sections(t texts) (all []section) {
	for _, c := range e.conversations[:min(len(e.conversations), maxConversations)] {
		s := section{Title: fmt.Sprintf("%s (%d)", t.name(c), c.Count), URL: e.chat + c.fragment()}
		for _, m := range c.Messages {
			if line := t.line(m); len(s.Lines) == 0 || line != s.Lines[len(s.Lines)-1] {
				s.Lines = append(s.Lines, line)
			}
		}
		all = append(all, s)
	}
	return all
}

func (e letter) subject(t texts) string {
	var names []string
	for _, c := range e.conversations[:min(len(e.conversations), maxInSubject)] {
		names = append(names, t.name(c))
	}
	if len(e.conversations) > maxInSubject {
		names = append(names, "…")
	}
	return strings.ReplaceAll(t.Subject+strings.Join(names, ", "), "=?", "= ?") // a name must not be taken for an encoded word
}

func (e letter) compose() []byte {
	t := textsIn(e.language)
	sections := e.sections(t)
	_, domain, _ := strings.Cut(e.from, "@")
	id := sha256.Sum256(fmt.Append(nil, e.user, e.through.UnixNano())) // a repeated email has the same one

	var b bytes.Buffer
	email.Header(&b, "From", email.Mailbox(e.from, "Muster"))
	email.Header(&b, "To", e.to)
	email.TextHeader(&b, "Subject", e.subject(t))
	email.Header(&b, "Date", time.Now().Format(time.RFC1123Z))
	email.Header(&b, "Message-ID", fmt.Sprintf("<%x@%s>", id[:16], domain))
	email.Header(&b, "Auto-Submitted", "auto-generated") // RFC 3834
	email.Header(&b, "X-Auto-Response-Suppress", "All")  // the same for Exchange
	email.BeginAlternatives(&b)
	email.Part(&b, "Content-Type: text/plain; charset=utf-8", e.plain(t, sections))
	email.Part(&b, "Content-Type: text/html; charset=utf-8", e.html(t, sections))
	email.EndParts(&b)
	return b.Bytes()
}

func (e letter) plain(t texts, sections []section) (b []byte) {
	b = fmt.Appendf(b, "%s\r\n\r\n", t.Intro)
	for _, s := range sections {
		b = fmt.Appendf(b, "%s\r\n", s.Title)
		for _, line := range s.Lines {
			b = fmt.Appendf(b, "> %s\r\n", line)
		}
		b = fmt.Appendf(b, "<%s>\r\n\r\n", s.URL)
	}
	return fmt.Appendf(b, "%s: <%s>\r\n\r\n%s\r\n", t.Open, e.chat, t.Footer)
}

var page = template.Must(template.New("email").Parse(`<!doctype html>
<html lang="{{.T.Language}}"><body style="margin:0;padding:16px;font-family:sans-serif;font-size:15px;line-height:1.4;overflow-wrap:anywhere">
<p>{{.T.Intro}}</p>
{{range .Sections}}<p style="margin:20px 0 4px"><a href="{{.URL}}" style="font-weight:bold"><bdi>{{.Title}}</bdi></a></p>
{{range .Lines}}<p dir="auto" style="margin:0;padding:2px 12px;border-left:3px solid #9bb">{{.}}</p>
{{end}}{{end}}<p style="margin-top:24px"><a href="{{.Chat}}">{{.T.Open}}</a></p>
<p style="font-size:13px;color:#666">{{.T.Footer}}</p>
</body></html>
`))

func (e letter) html(t texts, sections []section) []byte {
	var b bytes.Buffer
	_ = page.Execute(&b, map[string]any{"T": t, "Sections": sections, "Chat": e.chat}) // to memory, with the fields that it names
	return b.Bytes()
}
