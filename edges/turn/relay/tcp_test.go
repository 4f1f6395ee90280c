package relay

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

type exhaustedListener struct{ net.Listener }

func (exhaustedListener) Accept() (net.Conn, error) { return nil, syscall.EMFILE }

func TestAcceptErrorsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), errorLogInterval*3/2)
		defer cancel()
		var logged strings.Builder
		s := &Server{ctx: ctx, o: Options{Logger: slog.New(slog.NewTextHandler(&logged, nil)),
			Listen: func(string) (net.Listener, error) { return exhaustedListener{}, nil }}}
		if err := s.listenTCP(netip.AddrPort{}, nil); err != nil {
			t.Fatal(err)
		}
		s.running.Wait()
		if n := strings.Count(logged.String(), "accept_failed"); n != 2 {
			t.Errorf("%d log events, want 2", n)
		}
	})
}
