package calendar

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
)

// Microsoft 365 is asked by getSchedule of Microsoft Graph. An application logs in for itself (RFC 6749 section 4.4), and
// needs a mailbox of the organisation in whose name it asks. Graph's limits (4 concurrent requests, 10,000 in 10 minutes)
// apply to that mailbox, so each batch uses one of its own. JSON batching would not help: its parts count individually.

const (
	graphServer = "graph.microsoft.com"
	graphBatch  = 20 // mailboxes; the server refuses more
	graphTimes  = "2006-01-02T15:04:05.9999999"
	tokenSpare  = 2 * time.Minute // before a token's end, a new one is fetched

	graphConcurrent = 64              // requests: 75,000 mailboxes in 5 minutes at up to 5 seconds per request
	graphBorrowers  = 3               // concurrent requests in the name of another batch's mailbox; the fourth is that batch's
	graphPause      = 5 * time.Second // after a 429 without Retry-After
)

type graph struct {
	account
	server, login *url.URL
	rt, loginRT   *outside.Transport

	borrowers chan struct{} // semaphore

	mu     sync.Mutex
	token  string
	until  time.Time      // the token's end
	asker  string         // the mailbox in whose name the last request succeeded
	failed map[string]int // consecutive failures of requests in the name of a mailbox
}

func newGraph(a account) (way, error) {
	servers, err := parseServers(a.servers, "")
	logins, err2 := parseServers(a.login, "")
	switch {
	case err != nil || err2 != nil || len(logins) != 1 || len(servers) > 1:
		return nil, incomplete("calendar.login must name one server, and calendar.servers one or none for Microsoft 365")
	case a.tenant == "":
		return nil, incomplete("no Microsoft 365 tenant is configured: set calendar.tenant")
	case a.user == "":
		return nil, incomplete("calendar.user is empty: set it to the application (client) ID")
	case a.missing != nil:
		return nil, a.missing
	case a.password == "":
		return nil, incomplete("the application has no secret: set it with muster secret set calendar")
	}
	g := &graph{account: a, server: &url.URL{Scheme: "https", Host: graphServer}, login: logins[0],
		borrowers: make(chan struct{}, graphBorrowers), failed: map[string]int{}}
	if len(servers) == 1 {
		g.server = servers[0]
	}
	g.rt, g.loginRT = a.transport(g.server), a.transport(g.login)
	g.rt.MaxIdleConnsPerHost = graphConcurrent
	return g, nil
}

func (g *graph) limits() freebusy.Limits {
	return freebusy.Limits{Batch: graphBatch, Concurrent: graphConcurrent}
}

func (g *graph) close() {
	g.rt.CloseIdleConnections()
	g.loginRT.CloseIdleConnections()
}

// bearer returns a token, a new one if the last has expired or is the rejected one.
func (g *graph) bearer(ctx context.Context, rejected string) (string, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.token != rejected && time.Now().Before(g.until) {
		return g.token, nil
	}
	host := hostPort(g.login)
	form := url.Values{"grant_type": {"client_credentials"}, "client_id": {g.user}, "client_secret": {g.password}, "scope": {"https://" + g.server.Host + "/.default"}}
	res, err := do(ctx, g.loginRT, http.MethodPost, g.login.JoinPath(g.tenant, "oauth2/v2.0/token").String(), map[string]string{"Content-Type": "application/x-www-form-urlencoded"}, "", "", []byte(form.Encode()))
	if err == nil {
		err = res.busy(host)
	}
	if err != nil {
		return "", err
	}
	var body struct {
		Token       string `json:"access_token"`
		Expires     int64  `json:"expires_in"` // seconds
		Error       string `json:"error"`
		Description string `json:"error_description"`
	}
	err = json.Unmarshal(res.body, &body)
	switch {
	case err == nil && res.status == http.StatusOK && body.Token != "":
		g.token, g.until = body.Token, time.Now().Add(time.Duration(min(max(body.Expires, 0), 24*60*60))*time.Second-tokenSpare)
		return g.token, nil
	case err == nil && body.Error != "" && body.Error != "temporarily_unavailable" && (res.status == http.StatusBadRequest || res.status == http.StatusUnauthorized):
		why, _, _ := strings.Cut(body.Description, "\r\n")
		return "", outside.Rejected.Mark(fault.New(fault.Unauthorized, "calendar.login", host, fmt.Sprintf("%s rejected the application's login: %.300s (%.40s). Check calendar.tenant and calendar.user, and set the client secret with muster secret set calendar", host, why, body.Error)))
	}
	return "", fault.New(fault.Unavailable, "calendar.login", host, host+" answers with HTTP status "+strconv.Itoa(res.status)+" instead of a token; check the calendar's OAuth settings")
}

// schedule is what is said of one mailbox. That there is a subject, too, nobody looks at.
type schedule struct {
	ID    string `json:"scheduleId"`
	View  string `json:"availabilityView"`
	Error *struct {
		Code string `json:"responseCode"`
		Text string `json:"message"`
	} `json:"error"`
	Items []struct {
		Status string    `json:"status"`
		Start  graphTime `json:"start"`
		End    graphTime `json:"end"`
	} `json:"scheduleItems"`
}

type graphTime struct {
	Time string `json:"dateTime"`
	Zone string `json:"timeZone"`
}

func (t graphTime) read() (time.Time, error) {
	if t.Zone != "UTC" && t.Zone != "" {
		return time.Time{}, fmt.Errorf("the server answers in the time zone %.40q instead of UTC", t.Zone)
	}
	at, err := time.Parse(graphTimes, strings.TrimSuffix(t.Time, "Z"))
	if err != nil {
		return at, fmt.Errorf("the server returned an invalid time %.40q", t.Time)
	}
	return at, nil
}

// read asks in the name of the first mailbox that Graph accepts for it. A mailbox that does not exist, or that an
// application access policy excludes, affects no other.
func (g *graph) read(ctx context.Context, _ string, mailboxes []string, from, to time.Time) ([]freebusy.Answer, error) {
	var got map[string]freebusy.Answer
	unusable := map[string]error{}
	for _, asker := range g.askers(mailboxes) {
		if unusable[asker] != nil {
			continue
		}
		var err error
		got, err = g.ask(ctx, asker, mailboxes, from, to)
		g.asked(asker, err == nil)
		if errors.Is(err, freebusy.ErrNobody) || errors.Is(err, freebusy.ErrRefused) {
			unusable[asker] = err
			continue
		}
		if err != nil {
			return nil, err
		}
		break
	}
	all := make([]freebusy.Answer, len(mailboxes))
	for i, m := range mailboxes {
		var ok bool
		if all[i], ok = got[strings.ToLower(m)]; !ok {
			all[i].Err = cmp.Or[error](unusable[m], freebusy.ErrNobody)
		}
	}
	return all, nil
}

// askers returns the mailboxes in whose name a request can be made, the most promising first. Another batch's
// mailbox is among them, because an access policy may exclude all of this one.
func (g *graph) askers(mailboxes []string) []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := slices.Clone(mailboxes)
	slices.SortStableFunc(all, func(a, b string) int { return g.failed[a] - g.failed[b] })
	if g.asker != "" {
		all = slices.Insert(all, min(2, len(all)), g.asker)
	}
	return all
}

func (g *graph) asked(asker string, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if ok {
		g.asker = asker
		delete(g.failed, asker)
	} else {
		g.failed[asker]++
	}
}

// ask asks in the name of one mailbox, with a new token if the last one is not good any more.
func (g *graph) ask(ctx context.Context, asker string, mailboxes []string, from, to time.Time) (map[string]freebusy.Answer, error) {
	if !slices.Contains(mailboxes, asker) {
		select {
		case g.borrowers <- struct{}{}:
			defer func() { <-g.borrowers }()
		case <-ctx.Done():
			return nil, unreachable(hostPort(g.server), ctx.Err())
		}
	}
	type at struct {
		Time string `json:"dateTime"`
		Zone string `json:"timeZone"`
	}
	body, err := json.Marshal(map[string]any{"schedules": mailboxes, "startTime": at{from.UTC().Format(exchangeTimes), "UTC"}, "endTime": at{to.UTC().Format(exchangeTimes), "UTC"}, "availabilityViewInterval": mergedStep})
	if err != nil {
		return nil, err
	}
	host, place := hostPort(g.server), g.server.JoinPath("v1.0/users", url.PathEscape(asker), "calendar/getSchedule").String()
	for rejected := ""; ; {
		token, err := g.bearer(ctx, rejected)
		if err != nil {
			return nil, err
		}
		res, err := do(ctx, g.rt, http.MethodPost, place, map[string]string{"Content-Type": "application/json", "Authorization": "Bearer " + token, "Prefer": `outlook.timezone="UTC"`}, "", "", body)
		if err == nil {
			if err = res.busy(host); res.status == http.StatusTooManyRequests && outside.RetryAfter(err) == 0 {
				err = outside.After(graphPause, err)
			}
		}
		if err != nil {
			return nil, err
		}
		if tokenRejected(res) && rejected == "" {
			rejected = token
			continue
		}
		if res.status != http.StatusOK {
			return nil, refusedByGraph(host, res)
		}
		got, err := readSchedules(res.body, from)
		if err != nil {
			return nil, &fault.Error{Code: fault.Unavailable, Op: "calendar.ask", Subject: host, Text: "the answer of the calendar server " + host + " cannot be read: " + err.Error(), Err: err}
		}
		return got, nil
	}
}

// tokenRejected reports whether a response is about the token. Graph also answers 401 for single mailboxes.
func tokenRejected(res *answer) bool {
	return res.status == http.StatusUnauthorized && bytes.Contains(res.body, []byte("InvalidAuthenticationToken"))
}

func refusedByGraph(host string, res *answer) error {
	var body struct {
		Error struct {
			Code string `json:"code"`
			Text string `json:"message"`
		} `json:"error"`
	}
	_ = json.Unmarshal(res.body, &body) // the status says enough
	said := fmt.Sprintf("%.300s (%.60s)", body.Error.Text, body.Error.Code)
	switch res.status {
	case http.StatusNotFound:
		return freebusy.ErrNobody
	case http.StatusUnauthorized, http.StatusForbidden:
		if tokenRejected(res) {
			return outside.Rejected.Mark(fault.New(fault.Unauthorized, "calendar.ask", host, "the calendar server "+host+" rejected the application's token: "+said))
		}
		return fmt.Errorf("%w: %s. The application needs the permission Calendars.ReadBasic.All with admin consent, and no access policy that excludes the mailbox", freebusy.ErrRefused, said)
	case http.StatusBadRequest:
		return outside.Refused.Mark(fault.New(fault.NotAcceptable, "calendar.ask", host, "the calendar server "+host+" rejected the request: "+said))
	}
	return fault.New(fault.Unavailable, "calendar.ask", host, "the calendar server "+host+" answers with HTTP status "+strconv.Itoa(res.status)+"; check the configured URL and the server's log")
}

// readSchedules reads what is said of mailboxes, by their address in small letters. from is where the window began.
func readSchedules(body []byte, from time.Time) (map[string]freebusy.Answer, error) {
	var all struct {
		Value []schedule `json:"value"`
	}
	if err := json.Unmarshal(body, &all); err != nil {
		return nil, err
	}
	if all.Value == nil {
		return nil, errors.New("the response is empty")
	}
	out := map[string]freebusy.Answer{}
	for _, s := range all.Value {
		var a freebusy.Answer
		a.Spans, a.Err = s.read(from)
		out[strings.ToLower(s.ID)] = a
	}
	return out, nil
}

func (s schedule) read(from time.Time) (spans []freebusy.Span, err error) {
	if s.Error != nil {
		switch s.Error.Code {
		case "ErrorMailRecipientNotFound", "ErrorNonExistentMailbox", "ErrorInvalidUser":
			return nil, freebusy.ErrNobody
		case "ErrorNoFreeBusyAccess", "ErrorAccessDenied":
			return nil, freebusy.ErrRefused
		}
		return nil, fmt.Errorf("the server answers: %.300s (%.60s)", s.Error.Text, s.Error.Code)
	}
	if len(s.Items) == 0 {
		return merged(s.View, from, mergedStep*time.Minute, graphDigits), nil
	}
	for _, item := range s.Items {
		start, err := item.Start.read()
		if err != nil {
			return nil, err
		}
		end, err := item.End.read()
		if err != nil {
			return nil, err
		}
		status, ok := graphStatus[strings.ToLower(item.Status)]
		if !ok {
			status = freebusy.Unknown
		}
		spans = append(spans, freebusy.Span{Start: start, End: end, Status: status})
	}
	return spans, nil
}

var (
	graphStatus = map[string]freebusy.Status{"free": freebusy.Free, "tentative": freebusy.Tentative, "busy": freebusy.Busy, "oof": freebusy.Away, "workingelsewhere": freebusy.Elsewhere}
	graphDigits = map[rune]freebusy.Status{'1': freebusy.Tentative, '2': freebusy.Busy, '3': freebusy.Away, '4': freebusy.Elsewhere}
)

func (g *graph) examine(ctx context.Context, mailbox string, tell *steps) {
	if !tell.connect(g.login, g.account) || !tell.try("credentials", func(ctx context.Context) (string, error) {
		err := tell.system.Try(ctx, nameOf(g.server), func(ctx context.Context, _ string) error {
			_, err := g.bearer(ctx, "")
			return err
		})
		return "the application " + g.user + " is logged in", err
	}) || !tell.connect(g.server, g.account) || mailbox == "" {
		return
	}
	var got []freebusy.Answer
	var err error
	if tell.try("HTTP", func(ctx context.Context) (string, error) {
		from := time.Now().UTC().Truncate(24 * time.Hour)
		got, err = g.read(ctx, "", []string{mailbox}, from, from.Add(72*time.Hour))
		return "Microsoft Graph answers", err
	}) {
		tell.mailbox(mailbox, got, nil)
	}
}
