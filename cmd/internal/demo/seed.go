package demo

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"muster/internal/fault"
	"muster/internal/network/xmppclient"
)

const textFile = "text/plain"

// seed has the colleagues write the lines, each after the previous one is committed. It skips those that are in the
// archive, so it continues where an earlier call was interrupted.
func (c *Cluster) seed(ctx context.Context, lines []line) error {
	sessions := map[string]*session{}
	defer func() {
		for _, s := range sessions {
			s.logout(ctx)
		}
	}()

	var written []message
	for _, l := range lines {
		author, _ := colleagueNamed(l.from)
		if sessions[l.from] == nil {
			s, err := c.login(ctx, author, 0)
			if err != nil {
				return err
			}
			sessions[l.from] = s
		}

		m, err := c.writeLine(ctx, sessions[l.from], author, l, written)
		if err != nil {
			return fmt.Errorf("message %d, from %s to %s: %w", len(written)+1, l.from, l.to, err)
		}
		written = append(written, m)
	}
	return nil
}

// writeLine commits the line that follows the earlier ones, unless it is in the archive.
func (c *Cluster) writeLine(ctx context.Context, s *session, author person, l line, earlier []message) (message, error) {
	out, archive := textMessage("history-"+strconv.Itoa(len(earlier)+1), "chat", l.to+"@"+c.Domain, l.text), s.user
	if in, ok := roomNamed(l.to); ok {
		archive = in.jid(c.Domain)
		out = textMessage(out.ID, "groupchat", archive, l.text)
		if err := s.join(ctx, archive, author.name); err != nil {
			return message{}, err
		}
	}

	archived, err := s.archive(ctx, archive)
	if m, found := withID(archived, out.ID); found || err != nil {
		return m, err
	}

	if l.file != "" {
		url, err := c.upload(ctx, s, l.file, l.text)
		if err != nil {
			return message{}, err
		}
		out = asFile(out, url, l.file, len(l.text))
	}
	if l.asks {
		out.Extra += markup("<request xmlns='%s'/>", nsAcknowledge)
	}
	if l.replyTo > 0 {
		out = asReply(out, earlier[len(earlier)-l.replyTo])
	}
	return s.post(ctx, withMention(out, visitor, c.Domain))
}

// upload stores a text file (XEP-0363), and returns its URL.
func (c *Cluster) upload(ctx context.Context, s *session, name, content string) (string, error) {
	result, _, err := s.request(ctx, "get", "upload."+c.Domain,
		markup("<request xmlns='%s' filename='%s' size='%s' content-type='%s'/>", nsUpload, name, strconv.Itoa(len(content)), textFile))
	if err != nil {
		return "", err
	}

	slot := result.Find(nsUpload, "slot").Children
	return slot.Find(nsUpload, "get").Attr("url"), c.put(ctx, slot.Find(nsUpload, "put"), content)
}

func (c *Cluster) put(ctx context.Context, target xmppclient.Element, content string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, target.Attr("url"), strings.NewReader(content))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", textFile)
	for _, header := range target.Children {
		request.Header.Set(header.Attr("name"), header.Text)
	}

	config, err := c.clientTLS()
	if err != nil {
		return err
	}
	response, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode/100 != 2 {
		return fault.New(fault.Unavailable, "demo.upload", request.Host, "the upload was refused: "+response.Status)
	}
	return nil
}
