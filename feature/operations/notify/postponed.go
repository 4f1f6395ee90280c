package notify

import (
	"context"
	"slices"
	"time"

	"muster/internal/format/email"
	"muster/internal/outside"
)

const (
	postponedPause = 5 * time.Minute // between two attempts; the usual delay of greylisting
	postponedTries = 12
	maxPostponed   = 100
)

// postponed has the alarm emails that the server has deferred for one recipient and accepted for others. They are not
// replicated, so that the other recipients' queue can go on.
type postponed []postponedMail

type postponedMail struct {
	to      string
	message []byte
	next    time.Time
	tries   int
}

// add reports whether there was room. p may be nil.
func (p *postponed) add(to string, message []byte) bool {
	if p == nil || len(*p) >= maxPostponed {
		return false
	}

	*p = append(*p, postponedMail{to: to, message: message, next: time.Now().Add(postponedPause)})
	return true
}

// retry sends one email that is due. It returns an error only if it gives that email up.
func (p *postponed) retry(send func(to string, message []byte) error) error {
	i := slices.IndexFunc(*p, func(m postponedMail) bool { return !time.Now().Before(m.next) })
	if i < 0 {
		return nil
	}

	m := &(*p)[i]
	err := send(m.to, m.message)
	m.tries++
	m.next = time.Now().Add(postponedPause)

	permanent := outside.ClassOf(err) == outside.Refused && !email.Deferred(err)
	if err != nil && !permanent && m.tries < postponedTries {
		return nil
	}
	*p = slices.Delete(*p, i, i+1)
	return err
}

// retryPostponed reports an email that it gives up like a skipped recipient.
func (f *Feature) retryPostponed(ctx context.Context, l *line, m mailer) {
	err := l.postponed.retry(func(to string, message []byte) error {
		return l.system.Do(ctx, func(ctx context.Context, _ string) error { return m.sendTo(ctx, to, message) })
	})
	if err == nil {
		return
	}

	f.r.Logger().Warn("alarms_refused", "channel", l.channel, "error", err)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused = err
}
