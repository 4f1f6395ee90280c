package push

import (
	"context"
	"crypto/rand"
	"strconv"
	"strings"
	"time"

	"muster/feature/messaging/push/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

// Notifications are sent from the user's domain (XEP-0357 section 7), so the push service does not learn the JID.
// Its reply may arrive at any node. The request's ID names the sending node, which maps it back to the user.

var tellsRecipient = config.Bool("push.tell_recipient", false, config.Cluster,
	"Send push notifications from the user's JID instead of the domain, which reveals the JID to the push service.")

const maxForwarding = 1024 // replies in transit to other nodes; further ones are dropped, and their requests time out

const askReply rpc.Node[stanza.Binary, rpc.None] = "push.reply"

// request is a notification sent from the domain that awaits its reply.
type request struct {
	user    jid.JID
	service state.Service
}

// sender returns the from address and ID for a notification to s.
func (f *Feature) sender(u jid.JID, s state.Service) (from jid.JID, id string) {
	mapped, _, _ := config.Effective(f.r.State(), "federation.email_domains", 0)
	switch {
	case f.r.Live().Bool(tellsRecipient),
		f.r.IsLocal(s.JID), // a local account must be able to tell who publishes, and to block them
		mapped != "":       // remote servers may be unable to verify the IM domain
		return u, idOf(s)
	}
	id = idPrefix + strconv.FormatUint(uint64(f.r.Node()), 10) + "-" + rand.Text()
	f.requests.Store(id, request{u, s})
	time.AfterFunc(answerTime, func() { f.requests.Delete(id) })
	return jid.JID{Domain: u.Domain}, id
}

// forwardReply passes a reply addressed to the domain to the node that sent the request.
func (f *Feature) forwardReply(p *stanza.Packet) {
	rest, ours := strings.CutPrefix(p.ID, idPrefix)
	number, _, _ := strings.Cut(rest, "-")
	node, err := strconv.ParseUint(number, 10, 32)
	if !ours || err != nil {
		return
	}
	if f.forwarding.Add(1) > maxForwarding {
		f.forwarding.Add(-1)
		return
	}
	reply := stanza.Binary{Packet: p.Clone()}
	go func() {
		defer f.forwarding.Add(-1)
		ctx, cancel := context.WithTimeout(context.Background(), askTime)
		defer cancel()
		_, _ = f.r.CallNode(ctx, uint32(node), askReply, reply) // on failure the request times out
	}()
}

// takeReply answers askReply.
func (f *Feature) takeReply(p stanza.Binary) rpc.None {
	if v, ok := f.requests.LoadAndDelete(p.ID); ok {
		q := v.(request)
		reply := p.Clone()
		reply.To, reply.ID = q.user, idOf(q.service)
		f.r.Active(q.user, func(c *router.Ctx) { f.answered(c, reply) })
	}
	return rpc.None{}
}
