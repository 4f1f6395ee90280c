// Package meeting creates links to an external meeting service. Clients request one with an ad-hoc command (XEP-0050)
// and post it as an ordinary message. The server stores nothing and never contacts the service.
// For Galène and Jitsi, a user who opens a link gets a personal token in the reply to another command (join.go).
//
// Scenario tests are in feature/telephony/meeting/testdata.
package meeting

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"strings"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

const serverPlaceholder = "{server}"

var urlTemplate = config.String("calls.meeting_url", "", checkTemplate, config.Cluster,
	"URL template for Start a meeting, such as https://meet.example.com/{id}. {id} is a random meeting ID; {user}, {domain} and {name} describe the user. A leading {server} is the conferencing server of the user's service profile. Empty: no meetings are offered.")

// Feature creates meeting links.
type Feature struct {
	r       *router.Router
	server  func(fsm.Reader, jid.JID) string
	rooms   Rooms
	secrets router.Secrets
	sealKey []byte // nil on a router without a cluster key
}

// New returns the feature. server returns the base URL of a user's conferencing server, or "".
func New(server func(fsm.Reader, jid.JID) string, rooms Rooms) *Feature {
	return &Feature{server: server, rooms: rooms}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	env := reg.Env()
	if f.r, f.secrets = reg.Router(), env.Secrets; env.Key != nil {
		f.sealKey = env.Key("muster meeting links")
	}
	return nil
}

// Configured reports whether there is a meeting service.
func (f *Feature) Configured() bool { return f.r.Live().String(urlTemplate) != "" }

// Link is the result of the meeting commands.
type Link struct {
	URL string `json:"url"`
}

// Personal returns the operations that every user may run from a client.
func (f *Feature) Personal() []operation.Operation {
	return []operation.Operation{operation.New("meeting.start", operation.Reader, "Create a link for a new meeting.", f.start)}
}

// start names no conversation, so only its caller gets a token for the link.
func (f *Feature) start(ctx context.Context, _ *struct{}) (*Link, error) {
	u, link, err := f.newLink(ctx)
	if err != nil {
		return nil, err
	}
	return f.sealed(link, u, u)
}

func (f *Feature) caller(ctx context.Context) (jid.JID, user.User, error) {
	name := operation.CallerOf(ctx).Name
	account, _ := user.Get(f.r.State(), name)
	u, err := jid.Parse(name)
	if err != nil || !account.Active() {
		return u, account, fault.New(fault.Forbidden, "meeting.start", name, "only users of this cluster can start meetings")
	}
	return u, account, nil
}

func (f *Feature) newLink(ctx context.Context) (u jid.JID, link string, err error) {
	u, account, err := f.caller(ctx)
	if err != nil {
		return u, "", err
	}
	template, server := f.r.Live().String(urlTemplate), f.server(f.r.State(), u)
	switch {
	case template == "":
		return u, "", fault.New(fault.NotFound, "meeting.start", u.String(), "no meeting service is configured; ask your administrator to set calls.meeting_url")
	case server == "" && strings.HasPrefix(template, serverPlaceholder):
		return u, "", fault.New(fault.NotFound, "meeting.start", u.String(), "your service profile has no conferencing server; ask your administrator to add one")
	}
	return u, expand(template, server, u, account.DisplayName), nil
}

func expand(template, server string, u jid.JID, displayName string) string {
	if rest, ok := strings.CutPrefix(template, serverPlaceholder); ok {
		template = server + rest
	}
	local := jid.Unescape(u.Local)
	return strings.NewReplacer("{id}", strings.ToLower(rand.Text()), "{user}", escape(local), "{domain}", escape(u.Domain),
		"{name}", escape(cmp.Or(displayName, local))).Replace(template)
}

// escape encodes a value for a path, query or fragment. Browsers resolve a segment of dots even if it is percent-encoded.
func escape(value string) string {
	if strings.Trim(value, ".") == "" {
		return "-"
	}
	escaped := strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
	if rest, ok := strings.CutSuffix(escaped, "."); ok { // clients take a link's final dot for punctuation
		return rest + "%2E"
	}
	return escaped
}

func checkTemplate(template string) error {
	if template == "" {
		return nil
	}
	sample := func(name string) string {
		return expand(template, "https://server.example:1", jid.JID{Local: name, Domain: name}, name)
	}
	a, errA := url.Parse(sample("a"))
	b, errB := url.Parse(sample("b"))
	switch {
	case strings.ContainsAny(sample("a"), "{}\\ "):
		return errors.New("the placeholders are {id}, {user}, {domain}, {name} and a leading {server}; percent-encode spaces, backslashes and other braces")
	case errA != nil || errB != nil || a.Scheme != "https" && a.Scheme != "http" || a.Host == "" || a.User != nil:
		return errors.New("use an HTTP or HTTPS URL without credentials, such as https://meet.example.com/{id}")
	case a.Host != b.Host:
		return errors.New("the host name must not contain a placeholder")
	}
	return nil
}
