package simulation

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// upload is a file whose upload was acknowledged.
type upload struct {
	owner        *account
	cluster      *cluster
	url, content string
	version      int  // the first that has it
	optional     bool // a recovery or a restore may have lost it
	sent         time.Time
	expired      bool // it has been older than archive.max_age
}

// request sends an HTTPS request to a ready node, whatever host the URL names.
func (w *world) request(c *cluster, method, url, body string, header http.Header) (*http.Response, string, error) {
	m := w.balance(c, method)
	if m == nil {
		return nil, "", errNotTried
	}
	transport := &http.Transport{TLSClientConfig: w.trust, DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return w.Net.Host(workstation).Dial(ctx, m.Address+httpsPort)
	}}
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	if header != nil {
		r.Header = header
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	w.notef("%s %s at %s: %s", method, url, m.Name, response.Status)
	if err == nil && response.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s: %.200s", response.Status, content)
	}
	return response, string(content), err
}

// upload stores a file by HTTP File Upload (XEP-0363).
func (w *world) upload(args []string) bool {
	d, content := w.online(args[0], args[1]), w.unique("content of file ")
	reply, err := d.ask("get", "upload."+imDomain, fmt.Sprintf("<request xmlns='urn:xmpp:http:upload:0' filename='file.txt' size='%d'/>", len(content)))
	if err != nil {
		return false
	}
	put, header, c := reply.Child("slot", "put"), http.Header{}, w.clusterOf(d.account)
	for _, h := range put.All("header") {
		header.Set(h.Attr("name"), h.Value())
	}
	sent := time.Now()
	if _, _, err := w.request(c, http.MethodPut, put.Attr("url"), content, header); err == nil {
		w.uploads = append(w.uploads, &upload{owner: d.account, cluster: c, url: reply.Child("slot", "get").Attr("url"), content: content, version: len(w.versions), sent: sent})
		w.change(func() error { return nil }, func(facts) {}) // gives it a version
	}
	return true
}

// retractFile has a user upload a file, attach it to a note and retract that (XEP-0424), which ends its download.
func (w *world) retractFile(args []string) bool {
	before := len(w.uploads)
	w.upload([]string{args[0], "phone"})
	d := w.online(args[0], "phone")
	if d == nil || len(w.uploads) == before {
		return false
	}

	u, id := w.uploads[before], w.unique("attachment")
	u.optional = true

	const note = "<message type='chat' id='%s'><body>file</body>%s</message>"
	d.send(fmt.Sprintf(note, id, "<x xmlns='jabber:x:oob'><url>"+u.url+"</url></x>"), nil)
	d.send(fmt.Sprintf(note, id+"-retraction", "<retract xmlns='urn:xmpp:message-retract:1' id='"+id+"'/>"), nil)
	time.Sleep(4 * time.Second)

	response, _, _ := w.request(u.cluster, http.MethodGet, u.url, "", nil)
	return response != nil && response.StatusCode == http.StatusNotFound
}

// checkFiles checks that a file can be downloaded until it expires or its owner is purged.
func (w *world) checkFiles(report reporter) {
	for _, u := range w.uploads {
		w.count("downloads")
		_, content, err := w.request(u.cluster, http.MethodGet, u.url, "", nil)
		deleted := w.facts().name(u.owner) == ""
		purged := deleted && !w.facts().has(fact{kind: deletedFact, to: u.owner.number})
		switch {
		case err == nil && content != u.content, err != nil && !purged && !u.optional && !u.expired:
			report("loss.file", "%s of %v has %q: %v", u.url, u.owner, content, err)
		case err == nil && purged && !u.owner.moved:
			report("revoked.file", "%s can be downloaded after the purge of %v", u.url, u.owner)
		}
	}
}
