package bots

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/bots/state"
	"muster/feature/messaging/rooms"
	roomstate "muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/botapi"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/router"
)

var (
	textShownOnce  = phrase.New("bots.shown-once", "Copy the secret now; it is not shown again.")
	textCreated    = phrase.New("bots.created", "Bot %s created. Give it a webhook (muster webhook create) or a REST API token (muster bot token).")
	textNoMentions = phrase.New("bots.no-mentions", "This room allows no one to use @all, so channel mentions from this webhook will not notify its members. To allow them, change the room's permission for @all.")
	textRevoked    = phrase.New("bots.revoked", "Revoked on all nodes.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	const admin = operation.Administrator
	return []operation.Operation{
		operation.New("bot.create", admin, "Create a bot account, which sends messages and cannot log in. Disable or delete it like a user.", f.createBot, operation.Commits),
		operation.New("bot.list", admin, "List bot accounts with the last use and last error of their tokens.", f.listBots),
		operation.New("bot.token", admin, "Create a bot's token for POST /api/messages, and revoke its previous one.", f.createToken, operation.Commits),
		operation.New("bot.revoke", admin, "Revoke a bot's token. Its webhooks keep working.", f.revokeToken, operation.Commits,
			operation.Destroys("This permanently invalidates the bot's token.")),
		operation.New("message.send", admin, "Send a message from a bot to a user or a room.", f.sendAsBot, operation.Changes),
		operation.New("webhook.create", admin, "Create an incoming webhook URL that posts Slack and Mattermost payloads to a room or a user.", f.createWebhook, operation.Commits),
		operation.New("webhook.list", admin, "List incoming webhooks with their last use and last error.", f.listWebhooks),
		operation.New("webhook.revoke", admin, "Revoke an incoming webhook on all nodes.", f.revokeWebhook, operation.Commits,
			operation.Destroys("This permanently invalidates the webhook's URL.")),
	}
}

// Done is a result without data.
type Done struct {
	operation.Sentence
}

// NewBot is the input of bot.create.
type NewBot struct {
	Bot  string `json:"bot" label:"Bot" arg:"" account:"" also:"new" help:"JID of the bot. Its user name ends in -bot, as in alerts-bot@example.com."`
	Name string `json:"name" label:"Name" audited:"" help:"Display name (default: the user name)."`
}

func (f *Feature) createBot(ctx context.Context, in *NewBot) (*Done, error) {
	bot, err := jid.Parse(in.Bot)
	if err != nil || bot.Local == "" {
		return nil, refusal(fault.BadRequest, jid.ExplainUser(in.Bot))
	}
	if f.r.IsPeer(bot) {
		return nil, refusal(fault.Conflict, "this JID belongs to a peer cluster; choose another one")
	}
	name := cmp.Or(in.Name, bot.Local)
	if err := checkName(name); err != nil {
		return nil, err
	}
	return &Done{operation.Sentence{Text: textCreated.Text(in.Bot)}}, f.r.Propose(ctx, state.CreateEntry(in.Bot, name, digest(rand.Text())))
}

// BotName selects a bot.
type BotName struct {
	Bot string `json:"bot" label:"Bot" arg:"" account:"" help:"JID of the bot."`
}

// Token is the result of bot.token.
type Token struct {
	Token string `json:"token"`
	operation.Sentence
}

func (f *Feature) createToken(ctx context.Context, in *BotName) (*Token, error) {
	if _, err := f.botSender(in.Bot); err != nil {
		return nil, err
	}
	c := &state.Credential{Account: in.Bot}
	secret := issue(c)
	return &Token{secret, operation.Sentence{Text: textShownOnce.Text()}}, f.r.Propose(ctx, state.GrantEntry(c))
}

func (f *Feature) revokeToken(ctx context.Context, in *BotName) (*Done, error) {
	c := state.TokenOf(f.r.State(), in.Bot)
	if c == nil {
		return nil, refusal(fault.NotFound, in.Bot+" has no bot token")
	}
	return &Done{operation.Sentence{Text: textRevoked.Text()}}, f.r.Propose(ctx, state.RevokeEntry(c.Id))
}

// BotList is the result of bot.list.
type BotList struct {
	Bots []BotLine `json:"bots"`
}

// BotLine describes a bot.
type BotLine struct {
	Bot         string    `json:"bot"`
	Name        string    `json:"name"`
	Enabled     bool      `json:"enabled"`
	Token       bool      `json:"token"`
	LastUsed    time.Time `json:"last_used,omitzero"`
	LastRefused time.Time `json:"last_refused,omitzero"`
	LastError   string    `json:"last_error"`
}

func (f *Feature) listBots(context.Context, *operation.None) (*BotList, error) {
	out := &BotList{Bots: []BotLine{}}
	for _, bot := range state.Bots(f.r.State()) {
		account, _ := user.Get(f.r.State(), bot)
		token := state.TokenOf(f.r.State(), bot)
		u := f.usage.of(token)
		out.Bots = append(out.Bots, BotLine{bot, account.DisplayName, account.Active(), token != nil, timeOf(u.Used), timeOf(u.Failed), u.Error})
	}
	return out, nil
}

// Send is the input of message.send.
type Send struct {
	Bot  string `json:"bot" label:"Bot" required:"" account:"" help:"JID of the bot."`
	To   string `json:"to" label:"Room or user" arg:"" account:"any" also:"room,federated" help:"JID of a user or a room."`
	Text string `json:"text" label:"Summary" arg:"" help:"Text of the message."`
	Key  string `json:"key" label:"Idempotency key" help:"Idempotency key: repeating the request within 24 hours sends no second message."`
}

// AuditSubject implements operation.Described.
func (s *Send) AuditSubject() string { return s.To + " bot=" + s.Bot }

func (f *Feature) sendAsBot(ctx context.Context, in *Send) (*botapi.Receipt, error) {
	from, err := f.botSender(in.Bot)
	if err != nil {
		return nil, err
	}
	receipt, err := f.send(ctx, from, "", botapi.Message{To: in.To, Text: in.Text}, in.Key)
	f.usage.record("", receipt, err)
	return receipt, err
}

// NewWebhook is the input of webhook.create.
type NewWebhook struct {
	Name string `json:"name" label:"Name" arg:"" audited:"" help:"Name of the webhook, shown as the sender in a room."`
	To   string `json:"to" label:"Room or user" required:"" account:"any" also:"room" help:"JID of a persistent room or a user of this cluster."`
	Bot  string `json:"bot" label:"Bot" required:"" account:"" help:"JID of the bot account as which the webhook posts."`
}

// Webhook is a new webhook.
type Webhook struct {
	ID  string `json:"id"`
	URL string `json:"url"`
	operation.Sentence
	// Warning says that the webhook cannot mention everybody in its room.
	Warning string `json:"warning,omitempty"`
}

func (f *Feature) createWebhook(ctx context.Context, in *NewWebhook) (*Webhook, error) {
	if _, err := f.botSender(in.Bot); err != nil {
		return nil, err
	}

	to, _ := jid.Parse(in.To) // grantWebhook refuses an invalid one
	if user.IsDuty(f.r.State(), to.String()) {
		return nil, fault.New(fault.NotAcceptable, "webhook.create", "to", textToDuty)
	}

	c := &state.Credential{Name: in.Name, Account: in.Bot, Target: in.To}
	if why := whyBarred(f.r.State(), c); why != "" {
		return nil, fault.New(fault.NotAcceptable, "webhook.create", "bot", why)
	}

	out, err := f.grantWebhook(ctx, c)
	if fault.Is(err, fault.Conflict) {
		return nil, operation.AtField("name", err)
	}
	return out, err
}

func (f *Feature) grantWebhook(ctx context.Context, c *state.Credential) (*Webhook, error) {
	target, err := jid.Parse(c.Target)
	if err := cmp.Or(err, checkName(c.Name)); err != nil {
		return nil, err
	}
	c.Target = target.String()
	node, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	url := "https://" + cmp.Or(router.PublicAddr(node, "https"), node.Name) + botapi.HookPath + issue(c)
	out := &Webhook{ID: c.Id, URL: url, Text: textShownOnce.Text()}
	if room, ok := roomstate.Get(f.r.State(), target); ok && !rooms.ModeratorsMentionAll(room.Config) {
		out.Warning = textNoMentions.Text()
	}
	if !c.ByOwner {
		return out, f.r.Propose(ctx, state.GrantEntry(c))
	}

	// The executor does not audit room owners, whose refusals could fill the log.
	ctx, done := f.r.Executor().Attach(ctx, "webhook.create", c.Name+" to="+c.Target+" id="+c.Id)
	if err := f.r.Propose(ctx, state.GrantEntry(c)); err != nil {
		return nil, err
	}
	done(nil)
	return out, nil
}

// WebhookID selects a webhook.
type WebhookID struct {
	ID string `json:"id" label:"ID" arg:"" help:"ID of the webhook, or its URL."`
}

// AuditSubject implements operation.Described. It returns the ID, without the secret of a URL.
func (w *WebhookID) AuditSubject() string {
	id := w.ID[strings.LastIndexByte(w.ID, '/')+1:]
	return id[:min(len(id), idLength)]
}

func (f *Feature) revokeWebhook(ctx context.Context, in *WebhookID) (*Done, error) {
	return &Done{operation.Sentence{Text: textRevoked.Text()}}, f.r.Propose(ctx, state.RevokeEntry(in.AuditSubject()))
}

// WebhookList is the result of webhook.list.
type WebhookList struct {
	Webhooks []WebhookLine `json:"webhooks"`
}

// WebhookLine describes a webhook.
type WebhookLine struct {
	Name        string    `json:"name"`
	ID          string    `json:"id"`
	To          string    `json:"to"`
	Account     string    `json:"account"`
	Enabled     bool      `json:"enabled"`
	Created     time.Time `json:"created"`
	LastUsed    time.Time `json:"last_used,omitzero"`
	LastRefused time.Time `json:"last_refused,omitzero"`
	LastError   string    `json:"last_error"`
}

func (f *Feature) listWebhooks(context.Context, *operation.None) (*WebhookList, error) {
	return &WebhookList{f.describe(state.All(f.r.State()))}, nil
}

func (f *Feature) describe(all []*state.Credential) []WebhookLine {
	lines := []WebhookLine{}
	for _, c := range all {
		if c.Target == "" {
			continue
		}
		u, err := f.usage.of(c), f.unusable(c)
		if err != nil {
			u.Error = fault.Public(err)
		}
		u.Error = cmp.Or(whyBarred(f.r.State(), c), u.Error)
		lines = append(lines, WebhookLine{c.Name, c.Id, c.Target, c.Account, err == nil, time.Unix(c.Created, 0).UTC(), timeOf(u.Used), timeOf(u.Failed), u.Error})
	}
	slices.SortStableFunc(lines, func(a, b WebhookLine) int { return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.Name, b.Name)) })
	return lines
}
