package auth

import (
	"bytes"
	"context"
	"time"

	"muster/auth/sasl"
	"muster/fsm/user"
	"muster/internal/security/scram"
)

// completeTimeout is how long the log may take for it; the next login tries again.
const completeTimeout = 10 * time.Second

// completePassword writes completed verifiers in the background, one at a time: logins do not wait for it.
func (s *Service) completePassword(a sasl.Account, sha256, sha1 scram.Verifier) {
	if s.o.Propose == nil {
		return
	}
	select {
	case s.completes <- struct{}{}:
	default:
		return // the account's next login will do
	}
	go func() {
		defer func() { <-s.completes }()
		ctx, cancel := context.WithTimeout(context.Background(), completeTimeout)
		defer cancel()
		if err := s.commitVerifiers(ctx, a, user.Verifier(sha256), user.Verifier(sha1)); err != nil {
			s.o.Logger.Info("password_not_completed", "account", a.User.String(), "error", err)
		}
	}()
}

func (s *Service) commitVerifiers(ctx context.Context, a sasl.Account, sha256, sha1 user.Verifier) error {
	u, ok := user.Get(s.o.State, a.User.String())
	if !ok || !bytes.Equal(u.SHA256.StoredKey, a.SHA256.StoredKey) || !bytes.Equal(u.SHA1.StoredKey, a.SHA1.StoredKey) || len(u.SHA256.PreparedStoredKey) > 0 && !u.SHA1.IsZero() {
		return nil // deleted, changed, or completed by another login
	}
	entry := user.CompleteEntry(u, sha256, sha1)
	if u.SHA256.IsZero() || u.SHA1.IsZero() {
		entry = user.UpgradeEntry(u, sha256, sha1)
	}
	results, err := s.o.Propose(ctx, entry)
	if err != nil {
		return err
	}
	return results[0].Err
}
