// Package push sends push notifications (XEP-0357): for each pending message, it notifies the push services that the
// user's clients have registered. Package web does the same for browsers.
//
// Registrations are stored in the control log. The user's home node follows the message log and sends the
// notifications when package alert releases them; if it fails, its successor replays the recent messages (replay.go).
// Each service has at most one notification in flight, and messages that arrive meanwhile are coalesced into the next.
//
// Invariants: notifications to a service outside the cluster are sent from the user's domain (sender.go); they include
// senders and message bodies only if a setting allows it; a registration is deleted only if the service rejects the
// registration itself (gateway.go).
//
// Scenario tests are in feature/messaging/push/testdata, cmd/internal/scenarios/push_test.go and
// cmd/internal/scenarios/pushgateway_test.go.
package push

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/inbox"
	"muster/feature/messaging/jingle"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/feature/messaging/push/web"
	"muster/feature/messaging/revision"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/wanted"
	"muster/feature/presence/interruption"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// What a service learns.
var (
	tellsSender = config.Bool("push.tell_sender", false, config.Cluster,
		"Include the sender's JID in push notifications, which reveals it to the third-party push service.")
	tellsText = config.Bool("push.tell_text", false, config.Cluster,
		"Include the message text in push notifications, which reveals it to the third-party push service.")
)

const (
	answerTime = 30 * time.Second // for a service; after that it is asked again when there is something new
	lookAgain  = time.Minute      // after which a client that seemed to be there should have what it was sent
	askTime    = 2 * time.Second  // for a client's node
)

// Feature serves push notifications.
type Feature struct {
	r                          *router.Router
	browsers                   *web.Sender
	gate                       *alert.Gate
	rule                       *interruption.Feature
	inbox                      *inbox.Feature
	pauses                     pauses
	reports                    retained
	peers                      Peers
	backlogs                   backlogs
	followed                   followed
	ringing                    ringing
	gateways                   gateways
	allowed                    func(domain string) bool
	sent, refused, switchedOff atomic.Uint64
	requests                   sync.Map // ID → request
	forwarding                 atomic.Int64
}

// New returns the feature.
func New(browsers *web.Sender, rule *interruption.Feature, conversations *inbox.Feature) *Feature {
	return &Feature{browsers: browsers, rule: rule, inbox: conversations, pauses: pauses{users: map[jid.JID]*owed{}},
		gateways: gateways{all: map[string]*gateway{}}}
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return append(slices.Concat(f.browsers.Metrics(), f.gate.Metrics()),
		metric.Counter("muster_push_sent_total", "Notifications sent to push services.", float64(f.sent.Load())),
		metric.Counter("muster_push_silenced_total", "Push notifications that were not sent because the user's alerts were paused.", float64(f.pauses.silenced.Load())),
		metric.Counter("muster_push_summaries_total", "Summaries of unread messages that were due after a pause of alerts.", float64(f.pauses.summaries.Load())),
		metric.Counter("muster_push_refused_total", "Push notifications that were rejected or undeliverable.", float64(f.refused.Load())),
		metric.Counter("muster_push_switched_off_total", "Push registrations removed because the push service no longer knows them.", float64(f.switchedOff.Load())),
	)
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.gateways.hub = reg.Env().Outside
	f.r = reg.Router()
	if f.r.Messages() == nil {
		return nil // no message log: nothing waits
	}
	reg.HandleIQ(router.Account, stanza.NSPush, "enable", enable)
	reg.HandleIQ(router.Account, stanza.NSPush, "disable", disable)
	for _, scope := range []router.Scope{router.Account, router.Domain} { // some clients look only at the domain
		reg.Advertise(scope, stanza.NSPush)
	}
	reg.OnCallNode(askAsleep, f.asleepHere)
	reg.OnCallNode(askReply, f.takeReply)
	reg.Parts.DomainReply = f.forwardReply
	reg.Pipeline.Intercept.Add(f.answered)
	f.setupPeers(reg)
	f.gate = alert.NewGate(reg, f.asleep, f.handOver)
	f.browsers.Setup(reg, f.gate, f.asleep, f.silencedInBrowsers)
	f.setupPauses(reg)
	f.setupReplay(reg)
	reg.Watch(message.Messages, f.arrived)
	reg.Pipeline.Delivered.Add(f.heard)
	reg.Watch(state.Services, f.followed.changed)
	reg.Watch(user.RemoteTable, f.followed.changed)
	reg.Watch(rooms.Affiliations, f.followed.changed)
	reg.Watch(rooms.MemberGroups, f.followed.changed)
	reg.Watch(groups.Groups, func(ch fsm.Change) {
		if len(rooms.WithGroup(f.r.State(), groups.Groups.KeyOf(ch))) > 0 {
			f.followed.changed(ch)
		}
	})
	return nil
}

func enable(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	service, refusal := serviceOf(c, iq, el)
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	s := state.Service{JID: service, Node: el.Attr("node"), Resource: c.Session.JID.Resource}
	if x := el.Find(stanza.NSData, "x"); x != nil {
		s.Options = x.Append(nil)
	}
	c.Propose(router.ReplyOnResult(iq, nil), state.EnableEntry(c.User(), s))
}

func disable(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	service, refusal := serviceOf(c, iq, el)
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	c.Propose(router.ReplyOnResult(iq, nil), state.DisableEntry(c.User(), service, el.Attr("node")))
}

// serviceOf returns the service that a request names (XEP-0357 sections 5 and 6).
func serviceOf(c *router.Ctx, iq *stanza.Packet, el *stanza.Element) (jid.JID, *stanza.Error) {
	service, err := jid.Parse(el.Attr("jid"))
	switch {
	case !c.Own():
		return service, stanza.NewError(stanza.ServiceUnavailable, "")
	case iq.Type != stanza.TypeSet:
		return service, stanza.NewError(stanza.BadRequest, "enabling or disabling push requires an IQ of type set")
	case err != nil || service.IsZero():
		return service, stanza.NewError(stanza.BadRequest, "specify the JID of the push service")
	case service.Bare() == c.User():
		return service, stanza.NewError(stanza.BadRequest, "an account cannot be its own push service")
	}
	return service, nil
}

func (f *Feature) arrived(ch fsm.Change) {
	if m, ok := message.DecodeNew(ch); ok {
		f.notify(m, false)
	}
}

// notify submits the alerts that a message causes for the users whose home node this is.
func (f *Feature) notify(m *message.Message, replayed bool) {
	to, err := jid.Parse(m.To)
	if err != nil || m.From == m.To {
		return
	}
	f.ringing.noteAnswer(m)
	if class := f.r.Resolve(to).Class; class == router.ServiceJID || class == router.RemoteJID {
		f.said(m, to, replayed)
		return
	}
	if home, ok := f.r.HomeOf(to); !ok || home.Node != f.r.Node() || !f.followed.wakeable(f.r.State(), to) && !f.browsers.Follows(to) {
		return
	}
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return
	}
	if !replayed && message.MayAmend(m.XML) {
		f.browsers.Amended(to, p.From.Bare())
	}
	proposed, missed := jingle.ProposesCall(p), f.ringing.missed(m, p)
	if !missed && !rings(p) || !f.r.Accepts(to, p).Passes() {
		return
	}
	a := alert.Alert{User: to, ID: m.ID(m.To), Number: m.Number, Time: m.Time, Packet: p, Urgent: proposed || missed, MissedCall: missed, Replayed: replayed}
	a.Conversation, a.Invitation = f.conversationOf(p)
	if a.Invitation && f.isDutyRoom(p.From) { // the message that caused it has its own notification
		return
	}
	if a.Invitation && p.Has(stanza.NSHints, "no-permanent-store") && (f.r.Resolve(p.From).Class == router.ServiceJID || f.r.IsPeerService(p.From)) {
		return // a group chat repeats it for a message, which notifies by the user's level for the room
	}
	if replayed && m.ForOtherAccount(f.r.State()) || a.Urgent && f.silenced(a) {
		return
	}
	if proposed {
		f.ringing.add(m, p)
	}
	wants := func(client wanted.Client) bool {
		return a.Urgent || a.Invitation || wanted.Chat(f.r.State(), to, a.Conversation, client)
	}
	if f.browsers.Follows(to) && wants(wanted.Web) {
		f.browsers.Message(a)
	}
	if services := state.List(f.r.State(), to); len(services) > 0 && wants(wanted.Phone) {
		for _, s := range services {
			f.submit(a, s)
		}
	}
}

// conversationOf returns the JID under which clients mark a direct message as read. For an invitation, it is the room.
func (f *Feature) conversationOf(p *stanza.Packet) (conversation string, invitation bool) {
	if direct, ok := p.Child("jabber:x:conference", "x"); ok {
		return p.Element(direct).Attr("jid"), true
	}
	x, marked := p.Child(stanza.NSMUCUser, "x")
	switch {
	case marked && p.Element(x).Find(stanza.NSMUCUser, "invite") != nil:
		return p.From.Bare().String(), true
	case marked || f.r.Resolve(p.From).Class == router.ServiceJID || f.r.IsPeerService(p.From):
		return p.From.String(), false // a private message belongs to the occupant
	}
	return p.From.Bare().String(), false
}

// submit notifies a service when an alert is due, if its client needs that.
func (f *Feature) submit(a alert.Alert, s state.Service) {
	f.gate.Submit(a, s, func(a alert.Alert) {
		if err := f.r.RunInActor(a.User, func(c *router.Ctx) { f.consider(c, s, a, a.Packet.MessageType() == stanza.TypeGroupchat) }); err != nil {
			f.refused.Add(1)
		}
	})
}

// rings reports whether somebody wants to be woken for a message: there is something to read, or a call to take.
func rings(p *stanza.Packet) bool {
	if revision.Amends(p) {
		return false
	}
	if p.Has(stanza.NSClient, "body") || p.Has(stanza.NSMUCUser, "x") || p.Has("jabber:x:conference", "x") || p.Has(stanza.NSJingleMessage, "propose") {
		return true
	}
	return encrypted(p)
}

func encrypted(p *stanza.Packet) bool {
	return slices.ContainsFunc(p.Children, func(ch stanza.Child) bool { return ch.Local == "encrypted" })
}

// consider tells a service of a message if its client is away, or sleeps. One that seems to be there is looked at once more:
// a connection may be dead and nobody knows yet.
func (f *Feature) consider(c *router.Ctx, s state.Service, n alert.Alert, again bool) {
	at := c.SessionByResource(s.Resource)
	if at == nil {
		f.tell(c, s, n)
		return
	}
	f.wake(c, s, at, n, func(c *router.Ctx) {
		l := lineTo(c, s)
		if again {
			return
		}

		looking := l.unchecked != nil
		l.unchecked = &n
		if looking {
			return
		}

		c.After(lookAgain, func(c *router.Ctx) {
			latest := *l.unchecked
			l.unchecked = nil
			if mayLack(c, at.ID, n.Number, latest.Number) {
				f.consider(c, s, latest, latest == n) // a later message has not had its full time yet
			}
		})
	})
}

// mayLack reports whether a session's client may lack one of the messages from first to last. The offline queue alone
// does not show that, because another device's acknowledgement of the message or its carbon copy empties it too.
func mayLack(c *router.Ctx, session, first, last uint64) bool {
	if _, progress, recorded := message.SessionByID(c.Messages(), session); recorded && progress.Cursor < max(first, last) {
		return true
	}

	queued := message.Queue(c.Messages(), c.User().String())
	return len(queued) > 0 && queued[len(queued)-1] >= first
}

// wake tells a service of a message if its client sleeps; else it calls awake.
func (f *Feature) wake(c *router.Ctx, s state.Service, at *router.Attached, n alert.Alert, awake func(c *router.Ctx)) {
	node, id, asleep := at.Node, at.ID, false
	c.Async(func(ctx context.Context) error {
		asleep = f.asleep(ctx, node, id)
		return nil
	}, func(c *router.Ctx, err error) {
		if err == nil && asleep {
			f.tell(c, s, n)
		} else {
			awake(c)
		}
	})
}

const askAsleep rpc.Node[sessionID, rpc.Flag] = "push.asleep"

// sessionID is sent big-endian.
type sessionID uint64

func (id *sessionID) EncodeRPC() []byte { return binary.BigEndian.AppendUint64(nil, uint64(*id)) }

func (id *sessionID) DecodeRPC(body []byte) error {
	_, err := binary.Decode(body, binary.BigEndian, id)
	return err
}

// asleep reports whether a session is disconnected or inactive, or its node does not respond.
func (f *Feature) asleep(ctx context.Context, node uint32, session uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := f.r.CallNode(ctx, node, askAsleep, sessionID(session))
	return err != nil || bool(answer)
}

func (f *Feature) asleepHere(id sessionID) rpc.Flag { return rpc.Flag(f.r.Asleep(uint64(id))) }

// line is what is under way to a service of the user.
type line struct {
	asked     time.Time    // zero: nothing
	next      *alert.Alert // to be told after that
	unchecked *alert.Alert // the latest for which its client seemed awake; not nil: it will be looked at again
	last      alert.Alert  // that was sent
	retries   int          // of last
}

type linesKey struct{}

func lineTo(c *router.Ctx, s state.Service) *line {
	lines := *router.Value(c.Actor, linesKey{}, func() *map[string]*line { return &map[string]*line{} })
	id := idOf(s)
	if lines[id] == nil {
		lines[id] = &line{}
	}
	return lines[id]
}

// tell publishes a notification (XEP-0357 section 7).
func (f *Feature) tell(c *router.Ctx, s state.Service, n alert.Alert) {
	l := lineTo(c, s)
	if !l.asked.IsZero() {
		l.next = &n
		return
	}
	if u, _ := user.Get(c.State(), c.User().String()); !u.Active() || !state.Registered(c.State(), c.User(), s) {
		return // revoked while the notification was queued
	}
	if n.Obsolete(f.r) || f.silenced(n) || restore.Pending(c.State()) {
		return
	}
	if !f.reachable(s.JID.Domain) {
		f.refused.Add(1)
		f.record(s.JID, errNotAllowed)
		return
	}
	if l.last != n {
		l.last, l.retries = n, 0
	}
	now := time.Now()
	l.asked = now
	c.After(answerTime, func(c *router.Ctx) {
		if l.asked.Equal(now) {
			f.refused.Add(1)
			f.record(s.JID, errNoAnswer) // no retry: it may have reached the device
			f.ready(c, s, l)
		}
	})
	f.sent.Add(1)
	live := f.r.Live()
	inner := notification(s, len(message.OwnQueue(c.State(), c.Messages(), c.User().String())), n, live.Bool(tellsSender), live.Bool(tellsText))
	from, id := f.sender(c.User(), s)
	c.Route(stanza.WithInner(stanza.KindIQ, stanza.TypeSet, id, from, s.JID, inner))
}

// ready notes that a service has answered, or will not, and tells it what came meanwhile.
func (f *Feature) ready(c *router.Ctx, s state.Service, l *line) {
	n := l.next
	l.asked, l.next = time.Time{}, nil
	if n != nil {
		f.tell(c, s, *n)
	}
}

// answered takes a service's answer.
func (f *Feature) answered(c *router.Ctx, p *stanza.Packet) router.Verdict {
	if p.Kind != stanza.KindIQ || p.IsRequest() || p.To.Resource != "" || !strings.HasPrefix(p.ID, idPrefix) {
		return router.Pass
	}
	i := slices.IndexFunc(state.List(c.State(), c.User()), func(s state.Service) bool { return idOf(s) == p.ID && s.JID == p.From })
	if i < 0 {
		return router.Drop
	}
	s := state.List(c.State(), c.User())[i]
	l, err := lineTo(c, s), failure(p)
	if f.record(s.JID, err); err != nil {
		f.refused.Add(1)
	}
	switch outside.ClassOf(err) {
	case outside.Refused:
		f.switchedOff.Add(1)
		f.r.Logger().Info("push_switched_off", "user", c.User(), "service", s.JID)
		c.Propose(func(*router.Ctx, fsm.Result) {}, state.DisableEntry(c.User(), s.JID, s.Node)) // if that fails, the next refusal tries again
		return router.Drop
	case outside.Temporary:
		f.retry(c, s, l, err)
	}
	f.ready(c, s, l)
	return router.Drop
}

// retry repeats the last notification after a backoff, unless a newer one replaces it or the client is back.
func (f *Feature) retry(c *router.Ctx, s state.Service, l *line, err error) {
	n := l.last
	if l.asked.IsZero() || l.retries == maxRetries {
		return
	}
	l.retries++
	c.After(max(backoff.Delay(l.retries), outside.RetryAfter(err)), func(c *router.Ctx) {
		if l.last == n {
			f.consider(c, s, n, true)
		}
	})
}
