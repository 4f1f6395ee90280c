package callcontrol

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/sip/csta"
	"muster/router"
)

var (
	setAllowed = config.String("callcontrol.allowed_numbers", "", checkPatterns, config.Cluster,
		"Number patterns that users may call, transfer, deflect and forward to, such as 8XXX or +1[2-9]!. X is one digit, ! is one or more digits. Empty: no number is allowed.").List(config.Spaces)
	setBlocked = config.String("callcontrol.blocked_numbers", "", checkPatterns, config.Cluster,
		"Number patterns that are rejected even if callcontrol.allowed_numbers matches, such as +1900!. Empty: none.").List(config.Spaces)
	setRate = config.Int("callcontrol.calls_per_hour", 60, 1, 10_000, config.Cluster,
		"Maximum number of call, transfer, deflect and forwarding requests per user in any hour, across the cluster.")
)

func checkPatterns(text string) error {
	_, err := csta.CompilePatterns(text)
	return err
}

// policy caches the compiled number patterns.
type policy struct {
	mu               sync.Mutex
	text             [2]string // of allowed and blocked
	allowed, blocked *regexp.Regexp
}

// limitHit is the last request that exceeded the rate limit.
type limitHit struct {
	user jid.JID
	at   time.Time
}

// permitted reports whether the number patterns allow a destination.
func (f *Feature) permitted(number string) bool {
	p, text := &f.policy, [2]string{f.router.Live().String(setAllowed), f.router.Live().String(setBlocked)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.allowed == nil || p.text != text {
		p.text = text
		p.allowed, _ = csta.CompilePatterns(text[0]) // validated when they were set
		p.blocked, _ = csta.CompilePatterns(text[1])
	}
	// A trailing # only ends dialing, so it must not hide a blocked number.
	return p.allowed.MatchString(number) && !p.blocked.MatchString(number) && !p.blocked.MatchString(strings.TrimRight(number, "#"))
}

// askAdmit counts an attempt at the user's home node, so that the limit holds across nodes.
const askAdmit rpc.Actor[rpc.None, rpc.None] = "callcontrol.admit"

func (f *Feature) answerAdmit(c *router.Ctx, none rpc.None) (rpc.None, error) {
	if f.attempts.Allow(c.User(), f.router.Live().Int(setRate), time.Now()) {
		return none, nil
	}
	f.limited.Store(&limitHit{c.User(), time.Now()})
	return none, fault.New(fault.Overloaded, "callcontrol", c.User().String(), "too many calls within an hour (callcontrol.calls_per_hour); try again later")
}

// admit applies the rate limit and the number patterns to a destination, audits the decision, and returns the number to
// dial. Rejected destinations count towards the limit and rate-limited requests are not audited, so that a client cannot
// flood the audit log.
func (f *Feature) admit(ctx context.Context, service csta.Service, u jid.JID, line, destination string) (string, error) {
	number, err := f.plan().Dial(f.lineAt(u, line), destination)
	if err != nil {
		return "", csta.Error(fault.BadRequest, csta.InvalidDestination, err.Error())
	}
	_, err = f.router.Call(ctx, u, askAdmit, rpc.None{})
	if err != nil {
		if fault.Is(err, fault.Overloaded) {
			f.refused.Add(1)
		}
		return "", err
	}
	switch {
	case number == line:
		err = csta.Error(fault.BadRequest, csta.InvalidDestination, "the destination is the line itself")
	case !f.permitted(number):
		f.refused.Add(1)
		err = csta.Error(fault.Forbidden, csta.InvalidDestination, "calls to "+number+" are not allowed (callcontrol.allowed_numbers, callcontrol.blocked_numbers)")
	}
	f.router.Audit(ctx, "callcontrol.destination", string(service)+" user="+u.String()+" line="+line+" number="+number, err)
	return number, err
}
