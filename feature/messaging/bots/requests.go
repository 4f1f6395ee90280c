package bots

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"muster/feature/identity/bots/state"
	roomstate "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/fault"
	"muster/internal/format/slack"
	"muster/internal/format/text"
	"muster/internal/jid"
	"muster/internal/model/botapi"
	"muster/internal/operation"
)

const idLength = 10

var _ botapi.Sender = (*Feature)(nil)

// issue gives a credential its ID and hash, and returns the secret, which starts with the ID.
func issue(c *state.Credential) (secret string) {
	c.Id = strings.ToLower(rand.Text()[:idLength])
	secret = c.Id + "_" + rand.Text() + rand.Text()
	c.Hash = digest(secret)
	return secret
}

// serve authenticates a request, reads its body and records the outcome.
func (f *Feature) serve(r botapi.Request, webhook bool, send func(c *state.Credential, body []byte) (*botapi.Receipt, error)) (receipt *botapi.Receipt, err error) {
	id, _, _ := strings.Cut(r.Secret, "_")
	c := state.Get(f.r.State(), id)
	if c == nil || subtle.ConstantTimeCompare(c.Hash, digest(r.Secret)) != 1 || webhook != (c.Target != "") {
		err = refusal(fault.Unauthorized, "the webhook URL or bot token is unknown or was revoked")
		f.usage.record("", nil, err)
		return nil, err
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, maxPayload+1))
	switch c = state.Get(f.r.State(), id); { // the client decides how long reading takes
	case c == nil:
		err = errRevoked
	case err != nil:
		err = refusal(fault.BadRequest, "the request body is incomplete")
	case len(body) > maxPayload:
		err = refusal(fault.TooLarge, fmt.Sprintf("the request body exceeds %d bytes", maxPayload))
	default:
		receipt, err = send(c, toUTF8(body, r.Charset))
	}
	if f.usage.record(id, receipt, err); webhook && err == errRateLimited {
		f.losses.add(id)
	}
	return receipt, err
}

// toUTF8 converts a body by its byte order mark or declared charset. Valid UTF-8 wins, because HTTP libraries declare
// ISO-8859-1 by default. Other bodies are returned as they are: one damaged character must not cost an alert.
func toUTF8(body []byte, charset string) []byte {
	if utf8.Valid(body) {
		charset = ""
	}
	if converted, err := text.Convert(body, charset); err == nil {
		return converted
	}
	return body
}

// PostMessage implements botapi.Sender.
func (f *Feature) PostMessage(ctx context.Context, r botapi.Request) (*botapi.Receipt, error) {
	return f.serve(r, false, func(c *state.Credential, body []byte) (*botapi.Receipt, error) {
		var m botapi.Message
		if operation.DecodeJSON("message.send", bytes.NewReader(body), &m) != nil { // its error may quote the body
			return nil, refusal(fault.BadRequest, "the body must be a JSON object with only the strings to and text")
		}
		from, err := f.botSender(c.Account)
		if err != nil {
			return nil, err
		}
		return f.send(ctx, from, c.Id, m, r.Key)
	})
}

// PostWebhook implements botapi.Sender.
func (f *Feature) PostWebhook(ctx context.Context, r botapi.Request) (*botapi.Receipt, error) {
	return f.serve(r, true, func(c *state.Credential, body []byte) (*botapi.Receipt, error) {
		if err := f.unusable(c); err != nil {
			return nil, err
		}
		if f.ldap.ConfirmAccount(c.Account) != nil {
			return nil, refusal(fault.Forbidden, "the LDAP account of the webhook's creator is disabled or missing")
		}
		m, err := slack.Parse(body)
		if err != nil {
			return nil, err
		}
		if !f.namesTarget(m.Channel, c) {
			return nil, refusal(fault.NotFound, "the payload's channel is not this webhook's destination; omit it, or set it to the name of the webhook or its room")
		}
		return f.send(ctx, webhookSender(c), c.Id, botapi.Message{To: c.Target, Text: m.Text}, r.Key)
	})
}

var errOwnersOff = refusal(fault.Forbidden, "webhooks of room owners are disabled (bots.owner_webhooks)")

// unusable returns why a credential refuses every message, or nil.
func (f *Feature) unusable(c *state.Credential) error {
	switch {
	case c.Ended != "":
		return refusal(fault.Gone, "the webhook has ended because "+c.Ended+"; create a new one")
	case c.ByOwner && !f.OwnersAllowed():
		return errOwnersOff
	}
	return nil
}

// namesTarget reports whether a payload's channel is empty or means the webhook's target. A message for another
// channel must not reach this one's readers.
func (f *Feature) namesTarget(channel string, c *state.Credential) bool {
	if channel = strings.TrimSpace(channel); channel == "" {
		return true
	}
	target, sign := jid.MustParse(c.Target), "@"
	room, isRoom := roomstate.Get(f.r.State(), target)
	if isRoom {
		sign = "#"
	} else if f.formerName(strings.TrimPrefix(channel, sign), target) {
		return true
	}
	return slices.ContainsFunc([]string{c.Target, jid.Unescape(target.Local), c.Name, room.Config.GetName()}, func(name string) bool {
		return strings.EqualFold(channel, name) || strings.EqualFold(channel, sign+name)
	})
}

// formerName reports whether a user was renamed from a user name or JID that no other user has taken.
func (f *Feature) formerName(name string, target jid.JID) bool {
	if !strings.Contains(name, "@") {
		name = jid.Escape(name) + "@" + target.Domain
	}
	former, err := jid.Parse(name)
	return err == nil && !f.r.IsMeshUser(former) && slices.Equal(compliance.PresentNames(f.r.State(), former.String()), []string{target.String()})
}
