package calendar

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
)

// Other servers publish when somebody is busy as a component VFREEBUSY (RFC 5545 section 3.6.4), at an address for each
// person. It has all times in UTC and recurrences written out, so there is nothing to reckon.

const publishedBatch = 10 // mailboxes, one after the other

type published struct {
	account
	at *url.URL // the server
	rt *outside.Transport
}

func newPublished(a account) (way, error) {
	if a.url == "" {
		return nil, incomplete("no free/busy URL is configured: set calendar.url")
	}
	if a.missing != nil {
		return nil, a.missing
	}
	u, err := url.Parse(placeFor(a.url, "u@example.com"))
	if err != nil {
		return nil, incomplete("calendar.url is not a valid URL")
	}
	return &published{account: a, at: u, rt: a.transport(u)}, nil
}

func (p *published) limits() freebusy.Limits {
	return freebusy.Limits{Batch: publishedBatch, Concurrent: 1}
}

func (p *published) close() { p.rt.CloseIdleConnections() }

// read takes a 5xx response for a failure of the server only if it serves none of the mailboxes.
func (p *published) read(ctx context.Context, _ string, mailboxes []string, _, _ time.Time) ([]freebusy.Answer, error) {
	all, broken := make([]freebusy.Answer, len(mailboxes)), 0
	for i, m := range mailboxes {
		var err error
		if all[i], err = p.get(ctx, m); err == nil {
			continue
		}
		if broken++; all[i].Err == nil || broken == len(mailboxes) {
			return nil, err
		}
	}
	return all, nil
}

// get returns a 5xx response's error in the answer as well.
func (p *published) get(ctx context.Context, mailbox string) (a freebusy.Answer, err error) {
	host := hostPort(p.at)
	res, err := do(ctx, p.rt, http.MethodGet, placeFor(p.url, mailbox), map[string]string{"Accept": "text/calendar"}, p.user, p.password, nil)
	if err == nil {
		err = res.busy(host)
	}
	if err != nil {
		return a, err
	}
	switch {
	case res.status == http.StatusOK:
		a.Spans, a.Err = readPublished(res.body)
	case res.status == http.StatusNotFound || res.status == http.StatusGone:
		a.Err = freebusy.ErrNobody
	case res.status == http.StatusForbidden:
		a.Err = freebusy.ErrRefused
	case res.status == http.StatusUnauthorized:
		return a, outside.Rejected.Mark(fault.New(fault.Unauthorized, "calendar.ask", host, "the calendar server "+host+" rejected the user name or the password: check calendar.user, and set the password with muster secret set calendar"))
	case res.status >= http.StatusInternalServerError:
		a.Err = fault.New(fault.Unavailable, "calendar.ask", host, "the calendar server "+host+" answers with HTTP status "+strconv.Itoa(res.status)+"; check the configured URL and the server's log")
		return a, a.Err
	default:
		a.Err = fmt.Errorf("the server answers with HTTP status %d", res.status)
	}
	return a, nil
}

func (p *published) examine(_ context.Context, mailbox string, tell *steps) {
	if !tell.connect(p.at, p.account) || mailbox == "" {
		return
	}
	var got freebusy.Answer
	var err error
	if tell.try("HTTP", func(ctx context.Context) (string, error) {
		err = tell.system.Try(ctx, p.at.Host, func(ctx context.Context, _ string) (err error) {
			got, err = p.get(ctx, mailbox)
			return err
		})
		if fault.Is(err, fault.Unauthorized) {
			return "the server answers", nil
		}
		return "the server answers", err
	}) && (err == nil || tell.try("credentials", func(context.Context) (string, error) { return "", err })) {
		tell.mailbox(mailbox, []freebusy.Answer{got}, nil)
	}
}

// readPublished reads free/busy information.
func readPublished(body []byte) (spans []freebusy.Span, err error) {
	// a line that begins with a blank goes on the one before it (section 3.1)
	text := strings.NewReplacer("\r\n ", "", "\r\n\t", "", "\n ", "", "\n\t", "", "\r\n", "\n").Replace(string(body))
	found, inside := false, false
	for line := range strings.SplitSeq(text, "\n") {
		name, value, _ := strings.Cut(line, ":")
		name, parameters, _ := strings.Cut(strings.ToUpper(name), ";")
		switch {
		case name == "BEGIN" && strings.EqualFold(value, "VFREEBUSY"):
			found, inside = true, true
		case name == "END" && strings.EqualFold(value, "VFREEBUSY"):
			inside = false
		case inside && name == "FREEBUSY":
			for period := range strings.SplitSeq(value, ",") {
				s, err := readPeriod(strings.TrimSpace(period))
				if err != nil {
					return nil, err
				}
				s.Status = publishedStatus(parameters)
				spans = append(spans, s)
			}
		}
	}
	if !found {
		return nil, errors.New("the URL returned no free/busy information (VFREEBUSY)")
	}
	return spans, nil
}

func publishedStatus(parameters string) freebusy.Status {
	for p := range strings.SplitSeq(parameters, ";") {
		switch kind, ok := strings.CutPrefix(p, "FBTYPE="); {
		case !ok:
		case kind == "FREE":
			return freebusy.Free
		case kind == "BUSY-TENTATIVE":
			return freebusy.Tentative
		case kind == "BUSY-UNAVAILABLE": // also the time outside working hours (RFC 7953 section 5)
			return freebusy.Unknown
		}
	}
	return freebusy.Busy // also what is not known (section 3.2.9)
}

const (
	publishedTimes = "20060102T150405Z"
	longest        = 10 * 365 * 24 * time.Hour // that a part of a duration may be
)

// readPeriod reads a time with its end, or with how long it takes (section 3.3.9).
func readPeriod(text string) (s freebusy.Span, err error) {
	from, to, _ := strings.Cut(text, "/")
	if s.Start, err = time.Parse(publishedTimes, from); err == nil {
		if strings.HasPrefix(strings.TrimPrefix(to, "+"), "P") {
			var d time.Duration
			d, err = readDuration(strings.TrimPrefix(to, "+"))
			s.End = s.Start.Add(d)
		} else {
			s.End, err = time.Parse(publishedTimes, to)
		}
	}
	if err != nil {
		return s, fmt.Errorf("the server returned an invalid time %.60q", text)
	}
	return s, nil
}

// readDuration reads a duration such as P1DT2H30M (section 3.3.6).
func readDuration(text string) (d time.Duration, err error) {
	bad := errors.New("not a duration")
	rest, ok := strings.CutPrefix(text, "P")
	if !ok || rest == "" {
		return 0, bad
	}
	units := map[byte]time.Duration{'W': 7 * 24 * time.Hour, 'D': 24 * time.Hour}
	for rest != "" {
		if rest[0] == 'T' {
			units, rest = map[byte]time.Duration{'H': time.Hour, 'M': time.Minute, 'S': time.Second}, rest[1:]
			continue
		}
		end := strings.IndexFunc(rest, func(r rune) bool { return r < '0' || r > '9' })
		if end < 1 || end > 6 || units[rest[end]] == 0 {
			return 0, bad
		}
		n, _ := strconv.Atoi(rest[:end]) // digits
		if n > int(longest/units[rest[end]]) {
			return 0, bad
		}
		d, rest = d+time.Duration(n)*units[rest[end]], rest[end+1:]
	}
	return d, nil
}
