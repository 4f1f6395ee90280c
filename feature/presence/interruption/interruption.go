// Package interruption has the one rule for whether a user may be alerted now. Web Push and push for apps ask Of, and the
// open web chat asks with an IQ, which also tells a sender that alerts are paused.
//
// Invariants: the rule never delays a message; only those who may see a user's presence learn of a pause, and not its
// reason; federated domains learn nothing.
//
// Scenario tests are in cmd/internal/scenarios/interruption_test.go.
package interruption

import (
	"slices"
	"time"

	"muster/feature/presence/choices"
	"muster/feature/presence/composed"
	"muster/feature/presence/endtime"
	"muster/internal/jid"
	"muster/internal/process/metric"
	"muster/router"
	"muster/router/stanza"
)

// Pause is a time in which a user gets no alerts.
type Pause struct {
	Since time.Time
	Until time.Time // zero: not known
}

// facts is what the rule decides from.
type facts struct {
	presence composed.Presence
	inputs   []composed.Input
	status   choices.Status // it also applies while the user is offline
	alerts   choices.Alerts
}

// decide is the rule. It returns the pause that includes a time, if there is one.
func decide(of facts, now time.Time) (joined Pause, paused bool) {
	pauses := of.pauses(now)
	if len(pauses) == 0 {
		return Pause{}, false
	}

	joined = pauses[0]
	for _, p := range pauses[1:] {
		if p.Since.Before(joined.Since) {
			joined.Since = p.Since
		}
		if p.Until.IsZero() || !joined.Until.IsZero() && p.Until.After(joined.Until) {
			joined.Until = p.Until
		}
	}

	if following, quiet := of.alerts.Quiet.At(joined.Until); quiet && !joined.Until.IsZero() {
		joined.Until = following.End
	}
	return joined, true
}

// pauses returns a pause for each reason that applies.
func (of facts) pauses(now time.Time) (all []Pause) {
	if of.presence.State == composed.DoNotDisturb {
		all = append(all, Pause{of.presence.By.Since, of.presence.Until})
	}
	if of.status.DoNotDisturb && of.status.Lasts(now) {
		all = append(all, Pause{of.status.Published, of.status.Until})
	}
	if period, quiet := of.alerts.Quiet.At(now); quiet {
		all = append(all, Pause{period.Start, period.End})
	}

	for _, in := range of.inputs {
		if in.State == composed.OnThePhone && of.alerts.SilentInCalls || in.State == composed.InAMeeting && of.alerts.SilentInMeetings {
			all = append(all, Pause{in.Since, in.Until})
		}
	}
	return all
}

// Feature applies the rule.
type Feature struct {
	router    *router.Router
	presence  *composed.Feature
	choices   choices.Store
	exempt    Exemption
	attention attention
}

var _ metric.Source = (*Feature)(nil)

// Exemption reports whether a user's quiet hours do not apply to a conversation.
type Exemption func(r *router.Router, u jid.JID, conversation string) bool

// New returns the feature.
func New(presence *composed.Feature, store choices.Store, exempt Exemption) *Feature {
	return &Feature{presence: presence, choices: store, exempt: exempt}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.HandleIQ(router.Account, choices.Namespace, "alerts", f.query)
	reg.HandleUnknownUserIQ(choices.Namespace, "alerts", notPaused)
	reg.Pipeline.Intercept.Add(f.filterAttention)
	return nil
}

// Watch registers fn for the users whose pause may have changed. Changes of presence are reported only if wanted is true.
func (f *Feature) Watch(reg *router.Registry, fn func(jid.JID), wanted func(jid.JID) bool) {
	f.presence.Watch(fn, wanted)
	f.choices.Watch(reg, fn)
}

// Of returns the pause that a local user is in, if any.
func (f *Feature) Of(u jid.JID) (Pause, bool) { return decide(f.factsOf(u), time.Now()) }

// About is Of for an alert about one conversation, which may be exempt from quiet hours.
func (f *Feature) About(u jid.JID, conversation string) (Pause, bool) {
	return decide(f.about(f.factsOf(u), u, conversation), time.Now())
}

func (f *Feature) about(of facts, u jid.JID, conversation string) facts {
	if _, quiet := of.alerts.Quiet.At(time.Now()); quiet && f.exempt(f.router, u, conversation) {
		of.alerts.Quiet = choices.Alerts{}.Quiet
	}
	return of
}

// BrowserAlertsOff reports whether a local user has turned off the web chat's alerts. That is no pause: no summary follows.
func (f *Feature) BrowserAlertsOff(u jid.JID) bool {
	return f.choices.BrowserAlertsOff(f.router.State(), u)
}

func (f *Feature) factsOf(u jid.JID) facts {
	inputs, state := f.presence.Inputs(u), f.router.State()
	return facts{f.presence.Compose(inputs), inputs, f.choices.StatusOf(state, u), f.choices.AlertsOf(state, u)}
}

// factsFor returns the facts as a sender may know them, which can be none, so that nothing is paused. An invisible
// user's are those of an offline one.
func (f *Feature) factsFor(u, sender jid.JID) facts {
	switch {
	case !f.router.IsMeshUser(sender.Bare()):
	case sender.Bare() == u:
		return f.factsOf(u)
	case f.router.May(sender, router.SeePresence, u):
		return f.factsOf(u).shown()
	case f.router.May(sender, router.SeeAbsence, u):
		return facts{status: f.choices.StatusOf(f.router.State(), u), alerts: f.choices.AlertsOf(f.router.State(), u)}
	}
	return facts{}
}

// shown leaves out the calls and meetings that the composed presence does not show.
func (of facts) shown() facts {
	of.inputs = slices.DeleteFunc(slices.Clone(of.inputs), func(in composed.Input) bool { return in.State != of.presence.State })
	return of
}

func notPaused(iq *stanza.Packet) *stanza.Packet {
	return iq.Result(stanza.NewBuilder("").Leaf("alerts", choices.Namespace).Bytes())
}

// query tells the user's own client whether to alert, and a sender whether the user is alerted.
func (f *Feature) query(c *router.Ctx, iq *stanza.Packet) {
	u, now := c.User(), time.Now()
	of := f.factsFor(u, iq.From)
	if payload, _ := iq.Payload(); c.Own() {
		of = f.about(of, u, iq.Element(payload).Attr("conversation"))
	}

	pause, paused := decide(of, now)
	if !paused {
		c.Reply(notPaused(iq))
		return
	}

	answer := stanza.NewBuilder("").Open("alerts", choices.Namespace, "paused", "true")
	if c.Own() {
		answer.Attr("until", endtime.Format(pause.Until))
		for _, sender := range f.attention.grantedSince(u, now.Add(-grantLifetime)) {
			answer.Leaf("attention", "", "from", sender.String())
		}
	} else {
		answer.Attr("until", endtime.Format(f.publicEnd(of, now)))
		if !of.alerts.NoAttention && f.attention.allows(u, iq.From.Bare(), now) {
			answer.Attr("interruptible", "true")
		}
	}
	c.Reply(iq.Result(answer.Bytes()))
}

// publicEnd returns the end of a pause as a sender may know it. The inputs have only published end times already.
func (f *Feature) publicEnd(of facts, now time.Time) time.Time {
	if of.status.Lasts(now) && !f.router.Live().Bool(endtime.Published) {
		of.status.Until = time.Time{}
	}

	pause, _ := decide(of, now)
	return pause.Until
}
