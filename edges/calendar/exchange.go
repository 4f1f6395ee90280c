package calendar

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
)

// Exchange is asked by GetUserAvailability, which needs no more than the right that everybody of an organisation has by
// default: to see when others are busy.

const (
	exchangePath  = "/EWS/Exchange.asmx"
	exchangeBatch = 100 // mailboxes; the server refuses more
	mergedStep    = 30  // minutes that a digit stands for, where the server tells no more
	exchangeTimes = "2006-01-02T15:04:05"
	nobody        = "nobody@example.invalid" // is asked for when only the way is tried
)

// Namespaces of the service.
const (
	nsSOAP     = "http://schemas.xmlsoap.org/soap/envelope/"
	nsMessages = "http://schemas.microsoft.com/exchange/services/2006/messages"
	nsTypes    = "http://schemas.microsoft.com/exchange/services/2006/types"
)

type exchange struct {
	account
	servers []*exchangeServer
	good    atomic.Int32 // which of them answered last

	mu            sync.Mutex
	subscriptions map[string]subscription // by mailbox
}

type exchangeServer struct {
	at   *url.URL
	auth *authenticator
}

func newExchange(a account) (way, error) {
	servers, err := parseServers(a.servers, exchangePath)
	switch {
	case err != nil || len(servers) == 0:
		return nil, incomplete("no Exchange server is configured: set calendar.servers")
	case a.user == "":
		return nil, incomplete("no service account is configured: set calendar.user")
	case a.missing != nil:
		return nil, a.missing
	case a.password == "":
		return nil, incomplete("the account " + a.user + " has no password: set it with muster secret set calendar")
	}
	e := &exchange{account: a, subscriptions: map[string]subscription{}}
	for _, u := range servers {
		how := trust(u.Hostname(), a.certificate)
		e.servers = append(e.servers, &exchangeServer{u, &authenticator{user: a.user, password: a.password, open: func() *outside.Transport { return a.hub.Transport(how) }}})
	}
	return e, nil
}

func (e *exchange) limits() freebusy.Limits {
	return freebusy.Limits{Batch: exchangeBatch, Concurrent: 1}
}

func (e *exchange) close() {
	for _, s := range e.servers {
		s.auth.close()
	}
}

func (e *exchange) read(ctx context.Context, server string, mailboxes []string, from, to time.Time) ([]freebusy.Answer, error) {
	at := slices.IndexFunc(e.servers, func(s *exchangeServer) bool { return nameOf(s.at) == server })
	if at < 0 {
		return nil, incomplete("calendar.servers changed during the request")
	}
	got, err := e.ask(ctx, e.servers[at], mailboxes, from, to)
	if err == nil {
		e.good.Store(int32(at))
	}
	return got, err
}

func (e *exchange) examine(ctx context.Context, mailbox string, tell *steps) {
	var err error
	for _, s := range e.servers {
		if !tell.connect(s.at, e.account) || outside.ClassOf(err) == outside.Rejected {
			continue
		}
		asked := mailbox
		if asked == "" {
			asked = nobody
		}
		var got []freebusy.Answer
		if !tell.try("HTTP", func(ctx context.Context) (string, error) {
			from := time.Now().UTC().Truncate(24 * time.Hour)
			err = tell.system.Try(ctx, nameOf(s.at), func(ctx context.Context, _ string) (err error) {
				got, err = e.ask(ctx, s, []string{asked}, from, from.Add(72*time.Hour))
				return err
			})
			if fault.Is(err, fault.Unauthorized) || fault.Is(err, fault.Forbidden) {
				return "Exchange Web Services (EWS) respond", nil
			}
			return "Exchange Web Services (EWS) respond", err
		}) {
			continue
		}
		if tell.try("credentials", func(context.Context) (string, error) { return e.user, err }) && mailbox != "" {
			tell.mailbox(mailbox, got, nil)
		}
	}
}

// availabilityRequest writes a question. Its time zone is UTC, and so are all times of the answer, whatever zones people and
// their meetings have. A zone must name two days on which its clocks change; here they change by nothing.
func availabilityRequest(mailboxes []string, from, to time.Time) []byte {
	var b bytes.Buffer
	b.WriteString(`<?xml version="1.0" encoding="utf-8"?><s:Envelope xmlns:s="` + nsSOAP + `" xmlns:m="` + nsMessages + `" xmlns:t="` + nsTypes + `">` +
		`<s:Header><t:RequestServerVersion Version="Exchange2013"/></s:Header><s:Body><m:GetUserAvailabilityRequest><t:TimeZone><t:Bias>0</t:Bias>` +
		`<t:StandardTime><t:Bias>0</t:Bias><t:Time>02:00:00</t:Time><t:DayOrder>5</t:DayOrder><t:Month>10</t:Month><t:DayOfWeek>Sunday</t:DayOfWeek></t:StandardTime>` +
		`<t:DaylightTime><t:Bias>0</t:Bias><t:Time>02:00:00</t:Time><t:DayOrder>5</t:DayOrder><t:Month>3</t:Month><t:DayOfWeek>Sunday</t:DayOfWeek></t:DaylightTime></t:TimeZone><m:MailboxDataArray>`)
	for _, address := range mailboxes {
		b.WriteString(`<t:MailboxData><t:Email><t:Address>` + xmltree.Escape(address) + `</t:Address></t:Email><t:AttendeeType>Required</t:AttendeeType><t:ExcludeConflicts>false</t:ExcludeConflicts></t:MailboxData>`)
	}
	fmt.Fprintf(&b, `</m:MailboxDataArray><t:FreeBusyViewOptions><t:TimeWindow><t:StartTime>%s</t:StartTime><t:EndTime>%s</t:EndTime></t:TimeWindow>`+
		`<t:MergedFreeBusyIntervalInMinutes>%d</t:MergedFreeBusyIntervalInMinutes><t:RequestedView>FreeBusyMerged</t:RequestedView></t:FreeBusyViewOptions></m:GetUserAvailabilityRequest></s:Body></s:Envelope>`,
		from.UTC().Format(exchangeTimes), to.UTC().Format(exchangeTimes), mergedStep)
	return b.Bytes()
}

func (e *exchange) ask(ctx context.Context, s *exchangeServer, mailboxes []string, from, to time.Time) ([]freebusy.Answer, error) {
	host := hostPort(s.at)
	response, err := e.post(ctx, s, http.Header{}, availabilityRequest(mailboxes, from, to))
	if err != nil {
		return nil, err
	}
	res, err := readAnswer(host, response)
	if err != nil {
		return nil, err
	}
	refuse := func(code fault.Code, text string) ([]freebusy.Answer, error) {
		return nil, fault.New(code, "calendar.ask", host, text)
	}
	got, err := readAvailability(bytes.NewReader(res.body), from)
	var r *refusal
	switch {
	case errors.As(err, &r):
		return nil, r.explain(host, e.user)
	case err != nil && res.status != http.StatusOK:
		return refuse(fault.Unavailable, "the calendar server "+host+" answers with HTTP status "+strconv.Itoa(res.status)+"; check the configured URL and the server's log")
	case err != nil:
		return nil, &fault.Error{Code: fault.Unavailable, Op: "calendar.ask", Subject: host, Text: "the answer of the calendar server " + host + " cannot be read: " + err.Error(), Err: err}
	case len(got) != len(mailboxes):
		return refuse(fault.Unavailable, fmt.Sprintf("the calendar server %s returned %d mailboxes instead of %d", host, len(got), len(mailboxes)))
	}
	return got, nil
}

// post sends a SOAP request, and returns the response if it comes from the service. The caller closes its body.
func (e *exchange) post(ctx context.Context, s *exchangeServer, header http.Header, body []byte) (*http.Response, error) {
	header.Set("Content-Type", "text/xml; charset=utf-8")
	header.Set("Accept", "text/xml")
	res, err := s.auth.post(ctx, s.at.String(), header, body)
	if err != nil {
		return nil, unreachable(s.at.Host, err)
	}
	if err = (&answer{status: res.StatusCode, header: res.Header}).busy(hostPort(s.at)); err == nil {
		err = e.problem(s, res.StatusCode)
	}
	if err != nil {
		_ = res.Body.Close()
		return nil, err
	}
	return res, nil
}

// problem is the error of an answer that is none of the service.
func (e *exchange) problem(s *exchangeServer, status int) error {
	host := hostPort(s.at)
	refuse := func(code fault.Code, text string) error { return fault.New(code, "calendar.ask", host, text) }
	switch status {
	case http.StatusOK, http.StatusInternalServerError:
		return nil
	case http.StatusUnauthorized:
		return outside.Rejected.Mark(refuse(fault.Unauthorized, "the calendar server "+host+" rejected the user name or the password: check calendar.user, and set the password with muster secret set calendar"))
	case http.StatusForbidden:
		return refuse(fault.Forbidden, "the account "+e.user+" may not use Exchange Web Services at "+host)
	case http.StatusNotFound:
		return refuse(fault.NotFound, host+" has no Exchange Web Services at "+s.at.Path+": is it an Exchange server?")
	case http.StatusBadRequest:
		return outside.Refused.Mark(refuse(fault.NotAcceptable, "the calendar server "+host+" rejected the request as invalid"))
	}
	return refuse(fault.Unavailable, "the calendar server "+host+" answers with HTTP status "+strconv.Itoa(status)+"; check the configured URL and the server's log")
}

// refusal is a fault that the service answers with.
type refusal struct {
	code, text string
	wait       time.Duration
}

func (r *refusal) Error() string { return r.text + " (" + r.code + ")" }

const codeBusy = "ErrorServerBusy"

// explain makes an error of a refusal, which says what to do.
func (r *refusal) explain(host, user string) error {
	code, text := fault.Unavailable, "the calendar server "+host+" answers: "+r.Error()
	switch {
	case r.code == codeBusy:
		return outside.After(r.wait, errBusy(host))
	case r.code == "ErrorAccessDenied" || strings.HasPrefix(r.code, "ErrorImpersonat"):
		code, text = fault.Forbidden, "the account "+user+" may not read free/busy data at "+host+": "+r.Error()
	case strings.HasPrefix(r.code, "ErrorInvalid") || r.code == "ErrorSchemaValidation" || r.code == "ErrorMailboxDataArrayTooBig":
		return outside.Refused.Mark(fault.New(fault.NotAcceptable, "calendar.ask", host, text))
	}
	return fault.New(code, "calendar.ask", host, text)
}

// message is how the service says what is wrong, in a fault and about a mailbox.
type message struct {
	Code   string `xml:"ResponseCode"`
	Text   string `xml:"MessageText"`
	Values []struct {
		Name string `xml:"Name,attr"`
		Text string `xml:",chardata"`
	} `xml:"MessageXml>Value"`
}

// backOff returns how long the server wants to be left alone; 0 if it does not say.
func (m message) backOff() time.Duration {
	for _, v := range m.Values {
		if v.Name == "BackOffMilliseconds" {
			if n, err := strconv.Atoi(strings.TrimSpace(v.Text)); err == nil && n >= 0 {
				return time.Duration(min(n, 24*60*60*1000)) * time.Millisecond
			}
		}
	}
	return 0
}

// availability is the answer for one mailbox.
type availability struct {
	Message message `xml:"ResponseMessage"`
	View    struct {
		Type   string `xml:"FreeBusyViewType"`
		Merged string `xml:"MergedFreeBusy"`
		Events []struct {
			Start  string `xml:"StartTime"`
			End    string `xml:"EndTime"`
			Status string `xml:"BusyType"`
		} `xml:"CalendarEventArray>CalendarEvent"`
	} `xml:"FreeBusyView"`
}

// readAvailability reads an envelope: the answers for mailboxes, or a *refusal. from is where the window began.
func readAvailability(r io.Reader, from time.Time) ([]freebusy.Answer, error) {
	var all struct {
		People []availability `xml:"FreeBusyResponseArray>FreeBusyResponse"`
	}
	err := element(xml.NewDecoder(r), "GetUserAvailabilityResponse", &all)
	if err == io.EOF {
		err = errors.New("the response is empty")
	}
	if err != nil {
		return nil, err
	}
	return answers(all.People, from)
}

// element reads the next answer of a name from one or more envelopes. Errors: a *refusal of the service, io.EOF if there is no answer.
func element(d *xml.Decoder, name string, into any) error {
	for inside := false; ; {
		token, err := d.Token()
		if err != nil {
			return err
		}
		start, ok := token.(xml.StartElement)
		switch {
		case !ok:
		case start.Name.Local == "Body":
			inside = true
		case inside && start.Name.Local == "Fault":
			var f struct {
				Code   string  `xml:"faultcode"`
				Text   string  `xml:"faultstring"`
				Detail message `xml:"detail"`
			}
			if err := d.DecodeElement(&f, &start); err != nil {
				return err
			}
			if f.Detail.Code == "" { // "a:ErrorSchemaValidation"
				f.Detail.Code = f.Code[strings.LastIndex(f.Code, ":")+1:]
			}
			return &refusal{strings.TrimSpace(f.Detail.Code), strings.TrimSpace(f.Text), f.Detail.backOff()}
		case inside && start.Name.Local == name:
			return d.DecodeElement(into, &start)
		}
	}
}

func answers(people []availability, from time.Time) ([]freebusy.Answer, error) {
	out := make([]freebusy.Answer, len(people))
	for i, p := range people {
		if p.Message.Code == codeBusy { // it is about the account that asks
			return nil, &refusal{codeBusy, strings.TrimSpace(p.Message.Text), p.Message.backOff()}
		}
		out[i].Spans, out[i].Err = p.read(from)
	}
	return out, nil
}

func (p availability) read(from time.Time) (spans []freebusy.Span, err error) {
	switch p.Message.Code {
	case "NoError", "":
	case "ErrorMailRecipientNotFound", "ErrorNonExistentMailbox":
		return nil, freebusy.ErrNobody
	case "ErrorNoFreeBusyAccess", "ErrorAccessDenied":
		return nil, freebusy.ErrRefused
	default:
		return nil, fmt.Errorf("the server answers: %s (%s)", strings.TrimSpace(p.Message.Text), p.Message.Code)
	}
	if len(p.View.Events) == 0 {
		return merged(p.View.Merged, from, mergedStep*time.Minute, exchangeDigits), nil
	}
	for _, e := range p.View.Events {
		start, err := exchangeTime(e.Start)
		if err != nil {
			return nil, err
		}
		end, err := exchangeTime(e.End)
		if err != nil {
			return nil, err
		}
		status, ok := exchangeStatus[strings.TrimSpace(e.Status)]
		if !ok {
			status = freebusy.Unknown
		}
		spans = append(spans, freebusy.Span{Start: start, End: end, Status: status})
	}
	return spans, nil
}

var exchangeStatus = map[string]freebusy.Status{"Free": freebusy.Free, "Tentative": freebusy.Tentative, "Busy": freebusy.Busy, "OOF": freebusy.Away, "WorkingElsewhere": freebusy.Elsewhere}

// exchangeTime reads a time. One without an offset is in the zone of the question, which is UTC.
func exchangeTime(text string) (time.Time, error) {
	text = strings.TrimSpace(text)
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t.UTC(), nil
	}
	t, err := time.Parse(exchangeTimes, text)
	if err != nil {
		return t, fmt.Errorf("the server returned an invalid time %.40q", text)
	}
	return t, nil
}

// exchangeDigits are the statuses that a merged view has a digit for.
var exchangeDigits = map[rune]freebusy.Status{'1': freebusy.Tentative, '2': freebusy.Busy, '3': freebusy.Away}

// merged reads a view with one digit for each step.
func merged(digits string, from time.Time, step time.Duration, means map[rune]freebusy.Status) (spans []freebusy.Span) {
	at := from
	for _, d := range strings.TrimSpace(digits) {
		next := at.Add(step)
		if status, ok := means[d]; ok {
			if last := len(spans) - 1; last >= 0 && spans[last].End.Equal(at) && spans[last].Status == status {
				spans[last].End = next
			} else {
				spans = append(spans, freebusy.Span{Start: at, End: next, Status: status})
			}
		}
		at = next
	}
	return spans
}
