package axl

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
)

// Limits of a request.
const (
	requestTime = 30 * time.Second // for a whole request and its response
	bulkTime    = 3 * time.Minute  // the same for pages of lists and SQL queries, which CUCM gathers first
	patience    = 10 * time.Minute // for which a request is repeated while CUCM is throttling
	stickiness  = 15 * time.Minute // for which a fallback server is kept: each switch costs a full synchronization
	maxAnswer   = 64 << 20         // bytes; the interface itself stops at 8 MB
)

// Codes of the interface's faults.
const (
	codeInvalid = 5007
	codeMissing = 5003
)

// refusal is a fault that the interface answers with.
type refusal struct {
	Code int
	Text string
}

func (r *refusal) Error() string { return fmt.Sprintf("%s (%d)", r.Text, r.Code) }

// codeOf returns the code of the interface's own fault; false for every other error.
func codeOf(err error) (int, bool) {
	var r *refusal
	if !errors.As(err, &r) {
		return 0, false
	}
	return r.Code, true
}

// status is an answer that is none of the interface's.
type status int

func (s status) Error() string { return "HTTP status " + strconv.Itoa(int(s)) }

// statusVersion is what the interface says to a schema version that it does not have.
const statusVersion = 599

func isRefusedVersion(err error) bool {
	var s status
	return errors.As(err, &s) && s == statusVersion
}

var suggestion = regexp.MustCompile(`(?i)suggest\w* row fetch:\s*less than (\d+)`)

// tooLarge reports whether an answer would be too large, and how many rows may fit. The number is often too high.
func tooLarge(err error) (rows int, ok bool) {
	var r *refusal
	if !errors.As(err, &r) {
		return 0, false
	}
	found := suggestion.FindStringSubmatch(r.Text)
	if found == nil {
		return 0, false
	}
	rows, _ = strconv.Atoi(found[1])
	return rows, true
}

// isBusy reports whether the server asks to come again.
func isBusy(err error) bool {
	var s status
	var r *refusal
	return errors.As(err, &s) && (s == http.StatusServiceUnavailable || s == http.StatusTooManyRequests) || errors.As(err, &r) && strings.Contains(strings.ToLower(r.Text), "memory allocation consumed")
}

// call carries out an operation; body is the content of its element. While all servers are busy, it waits.
func (c *Client) call(ctx context.Context, operation, body string, answer any) error {
	return c.exchange(ctx, func(ctx context.Context) error {
		reflect.ValueOf(answer).Elem().SetZero() // an earlier attempt may have read a part
		return c.ask(ctx, operation, body, answer)
	})
}

// exchange runs a request under the failure policy.
func (c *Client) exchange(ctx context.Context, request func(context.Context) error) error {
	attempt := func(ctx context.Context, server string) error {
		if server != c.Server || c.chosen.IsZero() {
			if err := c.negotiate(ctx, server); err != nil {
				return err
			}
		}
		return request(ctx)
	}
	system := c.manager.system
	if c.only != "" {
		return asFault(system.Try(ctx, c.only, attempt))
	}
	for until := time.Now().Add(patience); ; {
		err := c.failover(ctx, attempt)
		pause := system.Delay()
		if !isBusy(err) || time.Now().Add(pause).After(until) {
			return asFault(err)
		}
		if c.busy != nil {
			c.busy("CUCM is throttling requests; retrying in " + pause.Round(time.Second).String())
		}
		if system.Wait(ctx) != nil {
			return err
		}
	}
}

// failover tries a recently chosen server first, and otherwise the servers in their configured order.
func (c *Client) failover(ctx context.Context, attempt func(context.Context, string) error) error {
	if time.Since(c.chosen) < stickiness {
		ctx = outside.Prefer(ctx, c.Server)
	}
	return c.manager.system.Do(ctx, attempt)
}

// asFault explains an error that the policy returned instead of an attempt.
func asFault(err error) error {
	suspended, ok := errors.AsType[*outside.SuspendedError](err)
	switch {
	case ok:
		return &fault.Error{Code: fault.Unauthorized, Op: "callmanager.connect", Text: suspended.Error(), Err: err}
	case errors.Is(err, outside.ErrOff):
		return fault.New(fault.NotFound, "callmanager.connect", "", "CUCM is not configured: set cucm.servers")
	}
	return err
}

// ask carries out an operation once. Each log-in costs the server a session: it is kept by its cookies, until the server has forgotten it.
func (c *Client) ask(ctx context.Context, operation, body string, answer any) error {
	limit := c.manager.requestTime
	if operation == "executeSQLQuery" || strings.Contains(body, "<skip>") {
		limit = bulkTime
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	known := len(c.cookies) > 0
	err := c.send(limited, operation, body, answer)
	var s status
	if known && errors.As(err, &s) && (s == http.StatusNotFound || s == http.StatusUnauthorized) {
		clear(c.cookies)
		err = c.send(limited, operation, body, answer)
	}
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("no complete response to %s within %s", operation, limit)
	}
	return c.explain(operation, err)
}

func (c *Client) send(ctx context.Context, operation, body string, answer any) error {
	space := "http://www.cisco.com/AXL/API/" + c.Schema
	text := `<?xml version="1.0" encoding="UTF-8"?><s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body><n:` + operation + ` xmlns:n="` + space + `">` +
		body + `</n:` + operation + `></s:Body></s:Envelope>`
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Server+"/axl/", strings.NewReader(text))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "text/xml; charset=utf-8")
	r.Header.Set("Accept", "text/xml")
	r.Header.Set("SOAPAction", `"CUCM:DB ver=`+c.Schema+" "+operation+`"`)
	if len(c.cookies) == 0 && c.password != "" {
		r.SetBasicAuth(c.user, c.password)
	}
	for _, cookie := range c.cookies {
		r.AddCookie(cookie)
	}
	res, err := c.http.Do(r)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	for _, cookie := range res.Cookies() {
		if cookie.Value == "" || cookie.MaxAge < 0 {
			delete(c.cookies, cookie.Name)
		} else {
			c.cookies[cookie.Name] = &http.Cookie{Name: cookie.Name, Value: cookie.Value}
		}
	}
	if res.StatusCode != http.StatusOK && res.StatusCode != http.StatusInternalServerError {
		_, _ = io.Copy(io.Discard, io.LimitReader(res.Body, 64<<10)) // so that the connection can be used again
		err := outside.FromStatus(res.StatusCode, res.Header, status(res.StatusCode))
		if err == nil || outside.ClassOf(err) == outside.Refused { // AXL refuses items with SOAP faults; a 403 or 404 concerns the service
			return status(res.StatusCode)
		}
		return err
	}
	err = read(io.LimitReader(res.Body, maxAnswer), answer)
	if _, refused := codeOf(err); refused && !isBusy(err) {
		return outside.Refused.Mark(err)
	}
	return err
}

// read takes the content of an envelope: what was asked for, or a fault.
func read(r io.Reader, answer any) error {
	d := xml.NewDecoder(r)
	inside := false
	for {
		token, err := d.Token()
		if err == io.EOF {
			err = errors.New("the response is empty")
		}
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
				Text string `xml:"faultstring"`
				Code string `xml:"detail>axlError>axlcode"`
			}
			if err := d.DecodeElement(&f, &start); err != nil {
				return err
			}
			code, _ := strconv.Atoi(strings.TrimSpace(f.Code))
			return &refusal{code, strings.TrimSpace(f.Text)}
		case inside && strings.HasSuffix(start.Name.Local, "Response"):
			return d.DecodeElement(answer, &start)
		}
	}
}

// explain makes a fault of an error, which says what to do.
func (c *Client) explain(operation string, err error) error {
	if err == nil {
		return nil
	}
	code, text := fault.Unavailable, "CUCM "+c.Server+" cannot be reached: "+reason(err)
	var (
		s status
		r *refusal
	)
	switch {
	case errors.As(err, &r) && isBusy(err): // for want of memory
		text = "CUCM " + c.Server + " is busy: " + r.Text
	case r != nil:
		code, text = fault.NotAcceptable, "CUCM "+c.Server+" rejected "+operation+": "+r.Error()
	case errors.As(err, &s):
		switch s {
		case http.StatusUnauthorized:
			code, text = fault.Unauthorized, "CUCM "+c.Server+" rejected the user name or the password: check cucm.user, and set the password with muster secret set cucm"+c.manager.hint
		case http.StatusForbidden:
			code, text = fault.Forbidden, "the user "+c.user+" has no AXL access on CUCM "+c.Server+": add it to a group with the role Standard AXL API Access"
		case http.StatusNotFound:
			code, text = fault.NotFound, c.Server+" has no AXL service: activate the Cisco AXL Web Service on that server, or specify another port"
		case http.StatusServiceUnavailable, http.StatusTooManyRequests:
			text = "CUCM " + c.Server + " is busy, possibly with a bulk job: try again in a few minutes"
		default:
			text = "CUCM " + c.Server + " responded with " + s.Error()
		}
	case errors.Is(err, context.Canceled):
		code = fault.Timeout
	}
	return &fault.Error{Code: code, Op: "callmanager." + operation, Subject: c.Server, Text: text, Err: err}
}

// reason is an error of the network without the request that it is about.
func reason(err error) string {
	var u interface{ Unwrap() error }
	if errors.As(err, &u) && strings.HasPrefix(err.Error(), "Post ") {
		return u.Unwrap().Error()
	}
	return err.Error()
}
