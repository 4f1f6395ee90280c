package ldap

import (
	"context"
	"errors"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/loopback"
)

func TestUnreadableBindPassword(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), staff()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		w.o.Secret = func() (string, error) {
			stop()
			return "", errors.New("wrong key")
		}
		w.Run(ctx)
		if err := w.system.Status().Servers[0].Error; err != "" {
			t.Errorf("the first start after a restore marks the server as unavailable: %v", err)
		}

		w.watch(t.Context())
		_, err := w.Accounts(t.Context(), []jid.JID{jid.MustParse("alice@corp.test")})
		if len(w.alarms.Active()) != 1 || err == nil || !strings.Contains(fault.Public(err), "wrong key") {
			t.Errorf("a lasting failure must raise an alarm and give its cause: %v, %+v", err, w.alarms.Active())
		}
	})
}
