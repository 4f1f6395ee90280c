package ldap

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/monitor/health"
)

// watchPause is how often a node asks all servers of the directory whether they are there.
const watchPause = 15 * time.Second

// Run watches the servers until ctx ends, so that administrators know before people call, and log-ins find one that answers.
func (d *Directory) Run(ctx context.Context) {
	for first := true; ; first = false {
		// A restored node cannot decrypt the bind password until it has applied its first log entries.
		// That must not mark the servers as unavailable.
		if _, err := d.o.Secret(); err == nil || !first {
			d.watch(ctx)
		}
		select {
		case <-pause.Tick(watchPause):
		case <-ctx.Done():
			return
		}
	}
}

// watch asks all servers once.
func (d *Directory) watch(ctx context.Context) {
	p := d.plan()
	login := d.login(p)
	if p.pattern != "" { // logins do not depend on the search account
		ctx, login = outside.Anonymous(ctx), nil
	}
	var checks sync.WaitGroup
	for _, s := range p.servers {
		checks.Go(func() { _ = d.system.Try(ctx, s.String(), p.exchange(2*p.timeout, login, greet)) }) // the system records the result
	}
	checks.Wait()
	if ctx.Err() == nil {
		d.tell(p)
	}
}

// greet asks for nothing in particular. What the server answers does not matter.
func greet(l *link) error {
	_, err := l.Search(ldap.NewSearchRequest("", ldap.ScopeBaseObject, ldap.NeverDerefAliases, 1, 0, false, "(objectClass=*)", []string{"1.1"}, nil))
	if !answered(classify(err)) {
		return err
	}
	return nil
}

// tell raises the alarm, or clears it.
func (d *Directory) tell(p *plan) {
	if d.o.Alarms == nil {
		return
	}
	var away []string
	since := time.Time{}
	status := d.system.Status()
	for _, s := range status.Servers {
		if status.State == outside.Suspended && p.pattern == "" {
			s.Error, s.Since = status.LastError, status.Since
		}
		if s.Error != "" {
			away = append(away, s.Name+": "+s.Error)
			if since.IsZero() || s.Since.Before(since) {
				since = s.Since
			}
		}
	}
	if len(away) == 0 {
		d.o.Alarms.Clear(Alarm.ID())
		return
	}

	a := Alarm.AlarmSince(since, textDirectoryAwaySome.Text(strings.Join(away, "; ")))
	if len(away) == len(status.Servers) {
		a.Severity, a.Stage = health.Critical, 1
		a.Reason = textDirectoryAwayAll.Text(strings.Join(away, "; "))
	}
	d.o.Alarms.Raise(a)
}

// plainly returns what is behind a fault: administrators are told the cause, not what people hear.
func plainly(err error) error {
	var f *fault.Error
	switch {
	case errors.As(err, &f) && f.Err != nil:
		err = f.Err
	case f != nil:
		return errors.New(f.Public())
	}
	return withoutCode(err)
}
