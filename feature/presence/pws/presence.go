package pws

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"muster/feature/presence/composed"
	"muster/feature/presence/pws/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/internal/sip/pidf"
	"muster/router"
)

var basicOf = map[composed.State]string{
	composed.Available: pwsapi.Available, composed.DoNotDisturb: pwsapi.DND, composed.Away: pwsapi.Away, composed.Offline: pwsapi.Unavailable,
	composed.OnThePhone: pwsapi.Busy, composed.InAMeeting: pwsapi.Busy, composed.Busy: pwsapi.Busy, composed.OutOfOffice: pwsapi.Vacation,
}

// stateOf stores BUSY and VACATION as AWAY, as Cisco IM and Presence does.
var stateOf = map[string]composed.State{
	pwsapi.Available: composed.Available, pwsapi.DND: composed.DoNotDisturb, pwsapi.Unavailable: composed.Offline,
	pwsapi.Away: composed.Away, pwsapi.Busy: composed.Away, pwsapi.Vacation: composed.Away,
}

// Presence returns a contact's presence as a user may see it, by the rules for XMPP watchers. A contact who has not
// authorized the user, or whom the user ignores, looks like one who does not exist; one who is invisible looks offline.
func (f *Feature) Presence(watcher, contact jid.JID) pwsapi.Presence {
	var v composed.View
	if f.presence.OnPeer(contact) {
		v = f.presence.PeerView(contact, watcher)
	} else {
		v = f.presence.ViewOf(contact, watcher)
	}
	if v.Document == nil || contact != watcher && (!v.Authorized || f.presence.Ignores(watcher, contact)) {
		return unknownPresence(contact)
	}
	return pwsapi.Presence{Contact: contact, Basic: basicOf[composed.StateShown(v.Document)], Rich: v.Document}
}

func unknownPresence(contact jid.JID) pwsapi.Presence {
	return pwsapi.Presence{Contact: contact, Basic: pwsapi.Unknown, Rich: &pidf.Document{Entity: "sip:" + contact.String(), Activities: []string{"unknown"}}}
}

// subscribedPresence is Presence under a subscription, which does not extend to the next holder of a contact's JID.
func (f *Feature) subscribedPresence(row *state.Subscription, watcher, contact jid.JID) pwsapi.Presence {
	p := f.Presence(watcher, contact) // read first, so that the check covers it
	if state.Reassigned(f.router.State(), row, contact.String()) {
		return unknownPresence(contact)
	}
	return p
}

// Await waits a limited time for the presence of those contacts who are on peer clusters.
func (f *Feature) Await(ctx context.Context, watcher jid.JID, contacts []jid.JID) {
	f.presence.Await(ctx, watcher, contacts...)
}

// fingerprint is equal on all nodes for equal presence. It ignores timestamps.
func fingerprint(p pwsapi.Presence) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, p.Basic, p.Rich.Activities, p.Rich.Note)
	if !p.Rich.Until.IsZero() {
		fmt.Fprint(h, p.Rich.Until.Unix())
	}
	for _, t := range p.Rich.Tuples {
		fmt.Fprint(h, t.ID, t.Open, t.Activities)
	}
	return h.Sum64()
}

const sourcePrefix = "pws:"

// sourceName names a session's publication among the user's presence sources.
func sourceName(application string) string { return sourcePrefix + cmp.Or(application, "(user)") }

// SetPresence publishes presence for a session's user. It replaces the previous publication of the same application.
func (f *Feature) SetPresence(ctx context.Context, s pwsapi.Session, p pwsapi.Publication) error {
	now, known := stateOf[p.Basic]
	note := ""
	if p.Rich != nil {
		now, note = composed.Summarize(p.Rich)
		if slices.Contains(p.Rich.Activities, "clear") { // Cisco's way to end a manual status
			now = composed.Offline
		}
	}
	account, _ := user.Get(f.router.State(), s.User.String())
	switch {
	case p.Rich == nil && !known:
		return pwsapi.BadPresence.Err("the presence must be AVAILABLE, BUSY, DND, AWAY, VACATION or UNAVAILABLE")
	case p.Rich == nil && now == composed.Available && p.Override:
		return pwsapi.AvailableOverride.Err("AVAILABLE cannot be set with override")
	case now == composed.DoNotDisturb && !p.Override:
		return pwsapi.DNDWithoutOverride.Err("DND can be set only with override")
	case !account.Presence:
		return pwsapi.BadUser.Err("presence is disabled for this user")
	}
	name := sourceName(s.Application)
	if now == composed.Offline {
		return f.presence.Unsay(ctx, s.User, name)
	}
	until := time.Now().Add(p.Lifetime)
	if s.Application == "" && s.Expires.Before(until) {
		until = s.Expires
	}

	var err error
	if p.Override {
		err = f.presence.Override(ctx, s.User, name, string(now), note, until)
	} else {
		err = f.presence.Say(ctx, s.User, name, string(now), note, until, time.Time{}) // the lifetime is a lease, not an end
	}
	if err != nil {
		return err
	}
	if s.Application != "" && state.GetSession(f.router.State(), s.Application, s.User.String()) == nil { // it ended meanwhile
		return f.presence.Unsay(ctx, s.User, name)
	}
	return nil
}

// WithdrawOwn withdraws what a user published with any session key from the EPAS SOAP service.
func (f *Feature) WithdrawOwn(ctx context.Context, u jid.JID) error {
	return f.presence.Unsay(ctx, u, sourceName(""))
}

// sessionChanged withdraws the publication of a user session that has ended, for whatever reason.
func (f *Feature) sessionChanged(c fsm.Change) {
	key := state.Sessions.KeyOf(c)
	if u, err := jid.Parse(key.User); err == nil && c.After == nil {
		f.withdraw(u, key.Application)
	}
}

// settingChanged withdraws all publications when the service is disabled, because their applications no longer can.
func (f *Feature) settingChanged(c fsm.Change) {
	const enabled = "pws.enabled" // declared by the web services edge
	if config.SettingTable.KeyOf(c).Name != enabled {
		return
	}
	if value, _, _ := config.Effective(f.router.State(), enabled, 0); value != "true" {
		go f.router.Guard("pws disabled", func() { f.presence.UnsayAll(sourcePrefix) })
	}
}

// revoked withdraws what users published with a session key of their own.
func (f *Feature) revoked(e router.Revocation) {
	for u, lost := range e.Accounts {
		if lost.Rights&user.RightLogin != 0 {
			f.withdraw(u, "")
		}
	}
}

const withdrawTimeout = 30 * time.Second

// withdraw acts on the user's home and backup node, in case one of them is failing.
func (f *Feature) withdraw(u jid.JID, application string) {
	home, _ := f.router.HomeOf(u)
	if self := f.router.Node(); home.Node != self && home.Backup != self || !f.presence.Said(u, sourceName(application)) {
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), withdrawTimeout)
		defer cancel()
		if application == "" || state.GetSession(f.router.State(), application, u.String()) == nil {
			_ = f.presence.Unsay(ctx, u, sourceName(application)) // else it ends with its expiry
		}
	}()
}
