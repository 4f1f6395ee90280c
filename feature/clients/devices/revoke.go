package devices

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/auth/history"
	sso "muster/feature/identity/sso/state"
	"muster/feature/identity/sso/state/ssopb"
	push "muster/feature/messaging/push/state"
	"muster/fsm"
	"muster/fsm/token"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// access is what ends with one or more logins.
type access struct {
	agents        []token.Agent // clients with FAST tokens
	ssoSessions   []string
	installations []string // for push registrations
	resources     []string // of open sessions
}

// othersThan returns the access of all but one client. It includes what only the log knows, because the node that
// recorded a device may have been replaced.
func othersThan(r fsm.Reader, client jid.JID, all []*login) (others access) {
	user := client.Bare()
	own := access{installations: []string{history.Installation(client.Resource)}}
	for _, l := range all {
		if l.current {
			own = l.access
			continue
		}
		others.agents = append(others.agents, l.agents...)
		others.resources = append(others.resources, l.resources...)
	}

	others.agents = append(others.agents, without(token.Agents(r, user.String()), own.agents)...)
	for _, s := range sso.Sessions(r, user.String()) {
		others.ssoSessions = append(others.ssoSessions, s.Id)
	}
	for _, s := range registrations(r, user) {
		others.installations = append(others.installations, history.Installation(s.Resource))
	}

	others.ssoSessions = without(others.ssoSessions, own.ssoSessions)
	others.installations = without(others.installations, own.installations)
	return others
}

func without[T comparable](all, excluded []T) []T {
	return slices.DeleteFunc(all, func(one T) bool { return slices.Contains(excluded, one) })
}

func registrations(r fsm.Reader, user jid.JID) []push.Service {
	return append(push.List(r, user), push.Browsers(r, user)...)
}

// entries returns the log entries that revoke the access.
func (a access) entries(r fsm.Reader, user jid.JID, now time.Time) (all []*log.Entry) {
	name := user.String()
	for _, agent := range a.agents {
		// A token has today's date or, after a revocation, that of the cutoff.
		newest := max(token.DayOf(now), token.ValidityOf(r, name, agent).Before)
		before := min(newest+1, token.DayOf(now)+token.MaxAhead-1) // no token is dated that far ahead
		all = append(all, token.RevokeEntry(token.Revocation{User: name, Agent: agent, Before: before}))
	}

	for _, id := range a.ssoSessions {
		all = append(all, sso.EndEntry(&ssopb.End_Key{User: name, Id: id}))
	}

	for _, s := range registrations(r, user) {
		if slices.Contains(a.installations, history.Installation(s.Resource)) {
			all = append(all, push.DisableEntry(user, s.JID, s.Node))
		}
	}
	return all
}

// end revokes an access and ends its sessions. It sends the answer if both have succeeded.
func (f *Feature) end(c *router.Ctx, iq *stanza.Packet, a access, answer *stanza.Packet) {
	client, user := c.Session.JID, c.User()
	entries := a.entries(c.State(), user, time.Now())

	c.Async(func(ctx context.Context) (err error) {
		if len(entries) > 0 {
			if err := f.router.Propose(ctx, entries...); err != nil {
				return err
			}
		}

		for _, resource := range a.resources {
			err = errors.Join(err, f.host.Terminate(ctx, user.WithResource(resource)))
		}
		return err
	}, func(c *router.Ctx, err error) {
		if err != nil {
			c.ReplyFault(iq, err)
			return
		}

		f.router.Logger().Info("logins_ended", "account", user, "by", client.Resource, "sessions", len(a.resources))
		c.Reply(answer)
	})
}
