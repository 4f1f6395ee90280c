package xmpp

import (
	"context"
	"time"

	"muster/internal/jid"
	"muster/router"
)

// BindRequest asks the router for a session.
type BindRequest = router.BindRequest

// Wish is what a client wants on while it binds.
type Wish = router.FeatureRequest

// Sink is what the router delivers to.
type Sink = router.Sink

var (
	_ Session = (*router.Session)(nil)
	_ Sink    = (*session)(nil)

	_ router.Counter      = (*session)(nil)
	_ router.Numberer     = (*session)(nil)
	_ router.Mover        = (*session)(nil)
	_ router.Disconnecter = (*session)(nil)
)

type routerBinder struct{ r *router.Router }

// ForRouter returns the router as this edge sees it.
func ForRouter(r *router.Router) Binder { return routerBinder{r} }

func (b routerBinder) Bind(ctx context.Context, q BindRequest) (Session, error) {
	s, err := b.r.Bind(ctx, q)
	if err != nil {
		return nil, err // not a nil *router.Session in a Session
	}
	return s, nil
}

func (b routerBinder) Resume(ctx context.Context, q router.ResumeRequest) (Session, router.Resumed, error) {
	s, at, err := b.r.Resume(ctx, q)
	if err != nil {
		return nil, at, err
	}
	return s, at, nil
}

func (b routerBinder) LastResumption(session uint64) int64 { return b.r.LastResumption(session) }

func (b routerBinder) Retain(ctx context.Context, q router.ResumeRequest, claims uint64) (router.Ownership, error) {
	return b.r.Retain(ctx, q, claims)
}

func (b routerBinder) ResumeExtension() time.Duration { return b.r.ResumeExtension() }

func (b routerBinder) SuspendSessions(ctx context.Context) { b.r.SuspendSessions(ctx) }

func (b routerBinder) SetAdopter(fn router.Adopter) { b.r.SetAdopter(fn) }

func (b routerBinder) StreamFeatures() []byte { return b.r.StreamFeatures() }

func (b routerBinder) Bound(user jid.JID) []byte { return b.r.Bound(user) }

func (b routerBinder) BindFeatures() []string { return b.r.BindFeatures() }
