package rest

import (
	"context"
	"time"
)

// recheckEvery is the interval at which the token of a running request is verified again.
const recheckEvery = time.Second

// whileValid returns a context that ends when the token is revoked or expires, which ends event streams.
func (a *API) whileValid(ctx context.Context, secret string) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		tick := time.NewTicker(recheckEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if _, _, err := a.o.Tokens.Program(secret); err != nil {
				cancel()
			}
		}
	}()
	return ctx, cancel
}
