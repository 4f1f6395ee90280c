// Package axl is the client for the administrative API of Cisco Unified CM (AXL: SOAP over HTTPS). It reads users,
// lines and configuration, and writes node assignments and do-not-disturb state. It also verifies access tokens with
// the User Data Services (UDS) of the same servers.
//
// Callers: package node passes a Manager to CUCM synchronization. Invariants: the password is sent only over TLS with a
// verified certificate, and appears in no error; one AXL request is in flight at a time, because AXL serializes large
// requests; failures follow the policy of package outside, and are returned as faults that state the remedy.
package axl

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

// versions are the schema versions that are spoken here, the newest first. What is asked for is the same in all.
var versions = []string{"15.0", "14.0", "12.5", "12.0", "11.5", "11.0", "10.5", "10.0"}

// Sizes of pages, in people.
const (
	firstPage = 2000 // about 1 MB; the interface refuses above 8
	overlap   = 50   // of two pages: who goes meanwhile moves the others up
)

// Client talks to one server of a CUCM cluster at a time, and fails over to the others. It is for one goroutine.
type Client struct {
	Server  string // host:port
	Release string // of the call manager: "15.0.1.12900-234"
	Schema  string // version of the interface that both know

	manager        *Manager
	user, password string
	cookies        map[string]*http.Cookie
	http           *http.Client
	chosen         time.Time // when Server was chosen; zero: it has not answered yet
	only           string    // in a connection test, the server to use
	busy           func(why string)
	page           int
	missing        map[string]string // status messages, by column or query
	partitions     map[string]string // names, by UUID
	pilots         map[string]string // voicemail pilot numbers, by the voicemail profile's UUID
}

// newClient returns a client that has not asked anything yet.
func (m *Manager) newClient(user, password string, busy func(string)) *Client {
	return &Client{manager: m, user: user, password: password, cookies: map[string]*http.Cookie{}, busy: busy, page: firstPage,
		missing: map[string]string{}, partitions: map[string]string{}, pilots: map[string]string{},
		http: &http.Client{
			Transport:     m.hub.Transport(tlspolicy.Link{}),
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // the password is for this server
		}}
}

// About returns the server in use, its release and the AXL schema version.
func (c *Client) About() (server, release, schema string) { return c.Server, c.Release, c.Schema }

// Close ends the connection.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// negotiate connects to a server and finds the newest schema version that both sides know.
func (c *Client) negotiate(ctx context.Context, server string) error {
	how, err := trust(server, c.manager.account().Certificate)
	if err != nil {
		return fault.New(fault.NotAcceptable, "callmanager.connect", server, err.Error())
	}
	c.Close()
	clear(c.cookies)
	c.Server, c.chosen, c.http.Transport = server, time.Time{}, c.manager.hub.Transport(how)
	var answer struct {
		Version string `xml:"return>componentVersion>version"`
	}
	for _, v := range versions {
		c.Schema = v
		err := c.ask(ctx, "getCCMVersion", "", &answer)
		if err == nil {
			c.Release, c.chosen = strings.TrimSpace(answer.Version), time.Now()
			return nil
		}
		if outside.ClassOf(err) == outside.Refused { // not an item: this server is of no use
			return outside.Temporary.Mark(err)
		}
		if !isRefusedVersion(err) {
			return err
		}
	}
	return fault.New(fault.NotSupported, "callmanager.version", c.Server, "CUCM supports none of the AXL versions "+versions[len(versions)-1]+" to "+versions[0]+"; check that this CUCM release is supported")
}

// tags are what is asked of a person; every version has them, in this order. Values mean nothing, but the schema wants some.
const tags = "<returnedTags><firstName/><lastName/><userid/><mailid/><status/><homeCluster>t</homeCluster><imAndPresenceEnable>t</imAndPresenceEnable><serviceProfile/><directoryUri/></returnedTags>"

type user struct {
	UUID   string `xml:"uuid,attr"`
	First  string `xml:"firstName"`
	Last   string `xml:"lastName"`
	UserID string `xml:"userid"`
	Mail   string `xml:"mailid"`
	Status string `xml:"status"`
	Home   string `xml:"homeCluster"`
	IM     string `xml:"imAndPresenceEnable"`
	URI    string `xml:"directoryUri"`

	Profile reference `xml:"serviceProfile"`
}

func (u user) person() cucm.Person {
	p := cucm.Person{UUID: bare(u.UUID), UserID: u.UserID, Name: strings.Join(strings.Fields(u.First+" "+u.Last), " "), Email: strings.TrimSpace(u.Mail), URI: strings.TrimSpace(u.URI),
		Enabled: truth(u.IM), Home: truth(u.Home), Active: active(u.Status), Profile: bare(u.Profile.UUID)}
	if p.Email == "" {
		p.Email = p.URI
	}
	return p
}

// active reports whether a status is 1. Releases use 0 or 2 for inactive users.
func active(status string) fact.Fact {
	if status = strings.TrimSpace(status); status == "" {
		return fact.Unknown
	}
	return fact.Of(status == "1")
}

// bare is a UUID as SQL has it: answers write braces and capitals.
func bare(uuid string) string { return strings.ToLower(strings.Trim(strings.TrimSpace(uuid), "{}")) }

func truth(text string) fact.Fact {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "1":
		return fact.Yes
	case "false", "f", "0":
		return fact.No
	}
	return fact.Unknown
}

// People calls fn with everybody, page by page. Pages are no snapshot: who comes or goes meanwhile is in the queue of changes.
func (c *Client) People(ctx context.Context, fn func([]cucm.Person) error) error {
	seen := map[string]bool{}
	for skip := 0; ; {
		var answer struct {
			Users []user `xml:"return>user"`
		}
		size := c.page
		err := c.call(ctx, "listUser", fmt.Sprintf("<searchCriteria><userid>%%</userid></searchCriteria>%s<skip>%d</skip><first>%d</first>", tags, skip, size), &answer)
		if fits, ok := tooLarge(err); ok && size > 1 {
			c.page = max(1, min(size/2, fits/2))
			continue
		}
		if err != nil {
			return err
		}
		var fresh []cucm.Person
		for _, u := range answer.Users {
			if p := u.person(); !seen[p.UUID] {
				seen[p.UUID] = true
				fresh = append(fresh, p)
			}
		}
		if err := fn(fresh); err != nil {
			return err
		}
		if len(answer.Users) < size {
			return nil
		}
		skip += size - min(overlap, size/4)
	}
}

// Person returns one person; false if there is none with that UUID.
func (c *Client) Person(ctx context.Context, uuid string) (cucm.Person, bool, error) {
	var answer struct {
		User user `xml:"return>user"`
	}
	err := c.call(ctx, "getUser", "<uuid>{"+xmltree.Escape(strings.ToUpper(uuid))+"}</uuid>"+tags, &answer)
	if code, ok := codeOf(err); ok && (code == codeInvalid || code == codeMissing) {
		return cucm.Person{}, false, nil
	}
	if err != nil {
		return cucm.Person{}, false, err
	}
	p := answer.User.person()
	p.UUID = bare(uuid)
	return p, true, nil
}

// Count returns about how many people there are, for those who wait; 0 if the server does not say.
func (c *Client) Count(ctx context.Context) int {
	var answer struct {
		Count string `xml:"return>row>count"`
	}
	if c.call(ctx, "executeSQLQuery", "<sql>select count(*) from enduser</sql>", &answer) != nil {
		return 0
	}
	n, _ := strconv.ParseFloat(strings.TrimSpace(answer.Count), 64)
	return int(n)
}

// Position returns the end of the queue of changes.
func (c *Client) Position(ctx context.Context) (cucm.Position, error) {
	got, err := c.Changes(ctx, cucm.Position{})
	for err == nil && got.More {
		got, err = c.Changes(ctx, got.Next)
	}
	return got.Next, err
}

// changed are the sorts of objects whose changes concern people. Which of them an edit reports differs between releases.
const changed = "<objectList><object>User</object><object>Phone</object><object>Line</object><object>AssignedPresenceUsers</object><object>UnassignedPresenceUsers</object>" +
	"<object>ServiceProfile</object><object>UcService</object><object>PresenceRedundancyGroup</object></objectList>"

// Changes returns what changed since a position; the zero one is where the queue begins. A fault with code Gone says that
// the queue has lost the place, so that everybody has to be read again.
func (c *Client) Changes(ctx context.Context, from cucm.Position) (cucm.Changes, error) {
	var answer struct {
		Last    int64  `xml:"queueInfo>lastChangeId"`
		Next    int64  `xml:"queueInfo>nextStartChangeId"`
		Queue   string `xml:"queueInfo>queueId"`
		Changes []struct {
			Type string `xml:"type,attr"`
			UUID string `xml:"uuid,attr"`
		} `xml:"changes>change"`
	}
	start := ""
	if from.Queue != "" {
		start = fmt.Sprintf(`<startChangeId queueId="%s">%d</startChangeId>`, xmltree.Escape(from.Queue), from.Next)
	}
	err := c.call(ctx, "listChange", start+changed, &answer)
	if _, refused := codeOf(err); refused && start != "" {
		return cucm.Changes{}, &fault.Error{Code: fault.Gone, Op: "callmanager.changes", Subject: c.Server, Text: "CUCM reset its AXL change queue, so a full synchronization is needed", Err: err}
	}
	if err != nil {
		return cucm.Changes{}, err
	}
	if start != "" && answer.Queue != from.Queue {
		return cucm.Changes{}, fault.New(fault.Gone, "callmanager.changes", c.Server, "CUCM reset its AXL change queue, so a full synchronization is needed")
	}
	out := cucm.Changes{Next: cucm.Position{Queue: answer.Queue, Next: answer.Next}, More: answer.Last >= answer.Next && answer.Next > from.Next}
	for _, ch := range answer.Changes {
		switch ch.Type {
		case "Phone":
			out.Devices = append(out.Devices, bare(ch.UUID))
		case "ServiceProfile", "UcService", "PresenceRedundancyGroup":
			out.Config = true
		case "Line":
			out.Numbers = append(out.Numbers, bare(ch.UUID))
		case "AssignedPresenceUsers", "UnassignedPresenceUsers":
			out.Homes = append(out.Homes, bare(ch.UUID))
		default:
			out.People = append(out.People, bare(ch.UUID))
		}
	}
	return out, nil
}
