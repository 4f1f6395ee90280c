package outside

import (
	"context"
	"sync"
)

type (
	anonymousKey struct{}
	optionalKey  struct{}
)

// Anonymous marks exchanges that do not use Muster's own credentials. They continue during a suspension.
func Anonymous(ctx context.Context) context.Context {
	return context.WithValue(ctx, anonymousKey{}, true)
}

// Optional marks exchanges whose Temporary failures are not held against the server, such as a slow
// search that must not delay logins. They still fail over.
func Optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

type preferKey struct{}

// Prefer makes Do start with that server unless it is backing off, for callers that have a session there.
func Prefer(ctx context.Context, server string) context.Context {
	return context.WithValue(ctx, preferKey{}, server)
}

type (
	testKey    struct{}
	routineKey struct{}
	test       struct {
		rejected sync.Map // *System → error
		routine  bool
	}
)

// AsTest marks an administrator's connection test. Its attempts ignore backoff and suspension, but
// stop after one rejection. Unless the context carries a draft, a success ends the suspension, so run
// only exchanges that use the credentials through the System. A Temporary failure is not recorded: the
// test may run on a node that never uses the system, where nothing would clear it.
func AsTest(ctx context.Context) context.Context {
	return context.WithValue(ctx, testKey{}, &test{routine: ctx.Value(routineKey{}) != nil})
}

// AsRoutine makes the tests under ctx respect a suspension. It is for checks that run whenever a page is opened.
func AsRoutine(ctx context.Context) context.Context {
	return context.WithValue(ctx, routineKey{}, true)
}

func testOf(ctx context.Context) *test {
	t, _ := ctx.Value(testKey{}).(*test)
	return t
}
