package bots

import (
	"fmt"
	"strings"
	"time"

	"muster/feature/identity/bots/state"
	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	"muster/internal/phrase"
	"muster/monitor/health"
	"muster/router"
	"muster/router/stanza"
)

const bounceAlarmLifetime = time.Hour

var (
	alarmBounced = health.DeclareAlarm(health.Condition{Name: "bot-bounced", Scope: health.Node, Severity: health.Warning,
		Title: "A bot's message was returned undelivered", Page: "features/bot",
		Effect: "A bot's message was accepted but then returned, for example by a peer cluster. It was not delivered.",
		Remedy: "Find the recipients in the log events `bot_message_bounced`, and run `muster message trace`. The alarm clears one hour after the last bounce."})
	textBounced = phrase.New("alarm.bot-bounced", "a message from the bot %s to %s was returned undelivered (%s); diagnose with muster message trace")
)

// bounce is a message that came back after its request had succeeded.
type bounce struct {
	bot, recipient, condition string
	at                        time.Time
}

// recordBounce reports an error stanza for a bot, which has no session that could receive it.
func (f *Feature) recordBounce(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindMessage || !p.IsError() || p.To.Resource != resource {
		return
	}
	b := &bounce{bot: c.User().String(), recipient: p.From.Bare().String(), at: time.Now()}
	failure, ok := p.Child(stanza.NSClient, "error")
	if !ok || state.BotID(c.State(), b.bot) == 0 || !f.fromRecipient(c, p) {
		return
	}
	if all := p.Element(failure).Elements(); len(all) > 0 { // not its text, which may quote the message
		b.condition = fmt.Sprintf("%.32s", all[0].Local)
	}
	f.usage.bounced.Store(b)
	f.r.Logger().Warn("bot_message_bounced", "bot", b.bot, "to", b.recipient, "id", strings.Clone(p.ID[:min(len(p.ID), maxKey)]), "condition", b.condition)
	if token := state.TokenOf(c.State(), b.bot); token != nil {
		f.usage.putBack([]*state.Usage{{Id: token.Id, Failed: b.at.UnixNano(), Error: "a message to " + b.recipient + " was returned undelivered (" + b.condition + ")"}})
	}
}

// fromRecipient prevents strangers from raising the alarm.
func (f *Feature) fromRecipient(c *router.Ctx, p *stanza.Packet) bool {
	if !archive.Keeps(f.r.Live(), c.State(), c.User(), p.From) {
		return f.r.IsPeer(p.From)
	}
	page, _ := message.Read(c.Messages(), message.Query{Owner: c.User().String(), With: p.From.Bare().String(), Last: true, Max: 1}) // fails only for an unknown ID
	return len(page.Messages) > 0
}

func (f *Feature) bounceAlarms() []health.Alarm {
	b := f.usage.bounced.Load()
	if b == nil || time.Since(b.at) > bounceAlarmLifetime {
		return nil
	}
	return []health.Alarm{alarmBounced.Alarm(textBounced.Text(b.bot, b.recipient, b.condition))}
}
