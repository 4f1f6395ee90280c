package jabber

import (
	"context"
	"time"

	"muster/internal/fault"
)

// How long CUCM's answer is reused. Anyone may ask for it, so requests must not reach CUCM one for one.
const (
	signOnLifetime = time.Minute
	signOnRetry    = 5 * time.Second
)

type signOnCache struct {
	turn     chan struct{} // held while the other fields are used
	document []byte
	err      error
	expires  time.Time
}

// SingleSignOn relays CUCM's description of its login methods. Fault: NotFound while CUCM's tokens are not accepted.
func (f *Feature) SingleSignOn(ctx context.Context) ([]byte, error) {
	if !f.AcceptsCUCMTokens() {
		return nil, fault.New(fault.NotFound, "jabber.sso", "", "this service is disabled (jabber.cucm_tokens)")
	}

	c := &f.signOn
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if time.Now().Before(c.expires) {
		return c.document, c.err
	}

	c.document, c.err = f.uds.SingleSignOn(context.WithoutCancel(ctx)) // other clients get the same result
	c.expires = time.Now().Add(signOnLifetime)
	if c.err != nil {
		c.expires = time.Now().Add(signOnRetry)
		f.router.Logger().Warn("jabber_sso_relay_failed", "error", c.err)
	}
	return c.document, c.err
}
