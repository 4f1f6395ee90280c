package announcements

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"muster/feature/messaging/announcements/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/admin/announcementsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router/stanza"
)

const (
	opSend      = "announcement.send"
	opBroadcast = "message.announce"

	maxLength   = 4000 // characters of subject and body, since every user gets a copy
	maxLifetime = 366 * 24 * time.Hour
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	send := announcementsapi.OpSend.Handle(f.send)
	send.AuditName = opBroadcast // the console lists these audit entries
	return []operation.Operation{
		send,
		operation.New("announcement.list", operation.Administrator, "List the announcements that are stored for offline users.", f.list),
		operation.New("announcement.withdraw", operation.Administrator, "Stop delivering a stored announcement. Users who have received it keep it.", f.withdraw, operation.Commits),
	}
}

// broadcastOperation is the announcement of XEP-0133.
func (f *Feature) broadcastOperation() operation.Operation {
	o := operation.New(opBroadcast, operation.Administrator, "Send an announcement to all online users.", f.broadcast, operation.Custom)
	o.Changes = true
	return o
}

// headline is sent from Domain or, if that is empty, from each recipient's own domain.
type headline struct{ Domain, Subject, Body string }

// AuditSubject implements operation.Described.
func (h *headline) AuditSubject() string { return announcementsapi.AuditText(h.Subject, h.Body) }

// broadcast sends a headline to every online user and returns their number.
func (f *Feature) broadcast(ctx context.Context, in *headline) (*int, error) {
	inner, users := content(in.Subject, in.Body).Bytes(), f.onlineUsers()
	for to := range users {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		f.r.RoutePacket(stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", jid.JID{Domain: cmp.Or(in.Domain, to.Domain)}, to, inner))
	}
	return new(len(users)), nil
}

func (f *Feature) send(ctx context.Context, in *announcementsapi.Draft) (_ *announcementsapi.Sent, err error) {
	a := state.Announcement{Subject: plainText(in.Subject), Body: plainText(in.Body), Created: time.Now()}
	if a.Body == "" || utf8.RuneCountInString(a.Subject+a.Body) > maxLength {
		return nil, fault.New(fault.BadRequest, opSend, "body", fmt.Sprintf("enter a message of at most %d characters, including the subject", maxLength))
	}
	if in.Expires == "" {
		online, err := f.broadcast(ctx, &headline{Subject: a.Subject, Body: a.Body})
		if err != nil {
			return nil, err
		}
		return &announcementsapi.Sent{Online: *online}, nil
	}
	if a.Expires, err = parseExpiry(strings.TrimSpace(in.Expires), a.Created); err != nil {
		return nil, err
	}
	results, err := f.r.Proposer().Propose(ctx, state.PutEntry(a))
	if err == nil {
		err = results[0].Err
	}
	if err != nil {
		return nil, err
	}
	return &announcementsapi.Sent{Online: len(f.onlineUsers()), ID: int(state.IDOf(results[0])), Expires: a.Expires}, nil
}

// plainText normalizes line breaks, and replaces the characters that XML cannot carry with spaces.
func plainText(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' || r == 0xfffe || r == 0xffff {
			return ' '
		}
		return r
	}, strings.ReplaceAll(text, "\r\n", "\n")))
}

// parseExpiry reads an RFC 3339 time, or a period in the units of any duration setting.
func parseExpiry(text string, now time.Time) (time.Time, error) {
	period, err := time.ParseDuration(config.Normalize(compliance.Retention.Name(), text))
	if at, notTime := time.Parse(time.RFC3339, text); notTime == nil {
		period, err = at.Sub(now), nil
	}
	if err != nil || period < time.Minute || period > maxLifetime {
		return time.Time{}, fault.New(fault.BadRequest, opSend, "expires",
			"the expiry must be from one minute to one year ahead: a period such as 8h or 7d, or a time such as "+now.Add(24*time.Hour).Format(time.RFC3339))
	}
	return now.Add(period).Truncate(time.Second).UTC(), nil
}

// List is the result of announcement.list.
type List struct {
	Announcements []Stored `json:"announcements"`
}

// Stored is an announcement that has not expired.
type Stored struct {
	ID        int       `json:"id"`
	Subject   string    `json:"subject"`
	Body      string    `json:"body"`
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires"`
	Delivered int       `json:"delivered"` // users who have confirmed it
}

func (f *Feature) list(context.Context, *struct{}) (*List, error) {
	out := &List{Announcements: []Stored{}}
	for _, a := range state.Active(f.r.State(), time.Now()) {
		out.Announcements = append(out.Announcements, Stored{int(a.ID), a.Subject, a.Body, a.Created, a.Expires, int(state.Recipients(f.r.State(), a.ID))})
	}
	return out, nil
}

// Withdrawal is the input and result of announcement.withdraw.
type Withdrawal struct {
	ID int `json:"id" label:"ID" arg:"" help:"ID of the stored announcement."`
}

func (f *Feature) withdraw(ctx context.Context, in *Withdrawal) (*Withdrawal, error) {
	return in, f.r.Propose(ctx, state.RemoveEntry(uint64(max(0, in.ID))))
}
