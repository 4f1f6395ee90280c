package rpc_test

import (
	"context"
	"testing"

	"muster/internal/fault"
	"muster/internal/rpc"
)

// loopback is a link whose only peer is itself.
type loopback struct {
	rpc.PeerLink
	handler func(context.Context, string, []byte) ([]byte, error)
}

func (l *loopback) Handle(_ string, h func(context.Context, string, []byte) ([]byte, error)) {
	l.handler = h
}

func (l *loopback) Call(ctx context.Context, peerID, _ string, request []byte) ([]byte, error) {
	return l.handler(ctx, peerID, request)
}

func (l *loopback) CallAll(ctx context.Context, _ string, request []byte, take func(string, []byte) bool) (bool, []string) {
	response, err := l.handler(ctx, "b", request)
	if err != nil {
		return false, []string{"b.example"}
	}
	take("b", response)
	return true, nil
}

func TestPeer(t *testing.T) {
	const double rpc.Peer[int, int] = "double"
	ctx, link := t.Context(), &loopback{}
	double.Handle(link, func(_ context.Context, _ string, n int) (int, error) { return 2 * n, nil })

	if got, err := double.Call(ctx, link, "b", 21); got != 42 || err != nil {
		t.Errorf("Call: %d, %v", got, err)
	}
	if !double.CallAll(ctx, link, 21, func(string, int) bool { return true }) {
		t.Error("CallAll is incomplete")
	}

	if _, err := rpc.Peer[string, int](double).Call(ctx, link, "b", "x"); !fault.Is(err, fault.BadRequest) {
		t.Errorf("a malformed request: %v", err)
	}

	const misread = rpc.Peer[int, bool](double)
	if _, err := misread.Call(ctx, link, "b", 21); !fault.Is(err, fault.BadRequest) {
		t.Errorf("a malformed response: %v", err)
	}
	take := func(string, bool) bool {
		t.Error("a malformed response was passed on")
		return true
	}
	if misread.CallAll(ctx, link, 21, take) {
		t.Error("CallAll is complete with a malformed response")
	}
	if unreachable, valid := misread.QueryAll(ctx, link, 21, take); unreachable != nil || valid {
		t.Errorf("QueryAll with a malformed response: %v, %v", unreachable, valid)
	}
}
