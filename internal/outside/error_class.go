package outside

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Class is the kind of a failure. It decides what happens next.
type Class uint8

// The classes.
const (
	OK        Class = iota // no failure
	Temporary              // the server is unreachable, slow, busy or broken
	Rejected               // the system rejected Muster's own credentials
	Refused                // the server works, and refused one item
)

// String returns the class's stable name, as in metric labels.
func (c Class) String() string {
	return [...]string{"ok", "temporary", "credentials-rejected", "item-refused"}[c]
}

type classified struct {
	error
	class Class
	after time.Duration
}

func (c *classified) Unwrap() error { return c.error }

// Mark returns err with a class, which replaces any earlier one; nil if err is nil.
func (c Class) Mark(err error) error {
	if err == nil {
		return nil
	}
	return &classified{error: err, class: c}
}

// ClassOf returns the class of err. Unmarked errors, such as all network and TLS errors, are
// Temporary: that class deletes nothing and suspends nothing.
func ClassOf(err error) Class {
	if err == nil {
		return OK
	}
	if c, ok := errors.AsType[*classified](err); ok {
		return c.class
	}
	return Temporary
}

// MaxRetryAfter caps the delay that a server can request, so that a wrong header cannot stop an integration for days.
const MaxRetryAfter = time.Hour

// After marks err as Temporary, with the delay that the server requested.
func After(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &classified{err, Temporary, max(0, min(delay, MaxRetryAfter))}
}

// RetryAfter returns the minimum delay before the next attempt; 0 if err has none.
func RetryAfter(err error) time.Duration {
	if c, ok := errors.AsType[*classified](err); ok {
		return c.after
	}
	return 0
}

// ParseRetryAfter parses a Retry-After value (RFC 9110 section 10.2.3). It returns 0 for an invalid or past one, and at most limit.
func ParseRetryAfter(value string, now time.Time, limit time.Duration) time.Duration {
	value = strings.TrimSpace(value)
	if seconds, err := strconv.ParseUint(value, 10, 64); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(min(seconds, uint64(limit/time.Second))) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, min(at.Sub(now), limit))
	}
	return 0
}

// FromStatus classifies an HTTP response. It returns nil for 2xx, and otherwise err, or "HTTP status N"
// if err is nil, with this class:
//
//	401                              Rejected
//	3xx, 407, 408, 421, 425, 429, 5xx  Temporary, with the header's Retry-After
//	other 4xx                        Refused
//
// Where a 403 or 404 concerns the whole account or service, mark the result again.
func FromStatus(status int, header http.Header, err error) error {
	if status/100 == 2 {
		return nil
	}
	if err == nil {
		err = errors.New("HTTP status " + strconv.Itoa(status))
	}
	switch status {
	case http.StatusUnauthorized:
		return Rejected.Mark(err)
	case http.StatusProxyAuthRequired, http.StatusRequestTimeout, http.StatusMisdirectedRequest, http.StatusTooEarly, http.StatusTooManyRequests:
	default:
		if status/100 == 4 {
			return Refused.Mark(err)
		}
	}
	now, invalid := http.ParseTime(header.Get("Date")) // the server's clock may differ from ours
	if invalid != nil {
		now = time.Now()
	}
	return After(ParseRetryAfter(header.Get("Retry-After"), now, MaxRetryAfter), err)
}
