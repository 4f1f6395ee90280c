package bots

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"muster/feature/identity/bots/state"
	"muster/internal/fault"
	"muster/internal/model/botapi"
	"muster/internal/phrase"
	"muster/monitor/health"
)

// Most senders do not repeat a request after status 429. Each such refusal is therefore reported to the webhook's
// destination and to administrators, however many requests are accepted afterwards.

var (
	alarmLimited = health.DeclareAlarm(health.Condition{Name: "webhook-rate-limited", Scope: health.Cluster, Severity: health.Warning,
		Title: "The rate limit refused messages of a webhook or bot", Check: "webhook-rate", Passed: "No webhook or bot was refused by the rate limit in the last hour", Group: health.Integrations, Page: "features/webhook",
		Effect: "Requests of an incoming webhook or a bot were refused by the rate limit within the last hour. Their messages are lost unless the sender repeats them.",
		Remedy: "Group alerts in the sending system, or raise `bots.message_rate`. The alarm clears one hour after the last such refusal."})
	textLimited = phrase.New("alarm.webhook-rate-limited", "the rate limit refused %d messages of webhooks or bots (%s), which may be lost; group alerts in the sending system, or raise bots.message_rate")
)

// losses has the refusals of this node that the webhooks' destinations have not been told of.
type losses struct {
	mu      sync.Mutex
	counted map[string]*loss // by credential ID
	due     map[string]*loss // being announced, and therefore unchanging; only the job uses it
}

type loss struct {
	key         string // idempotency key of the notice
	count       int
	first, last time.Time
}

func (l *losses) add(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counted[id] == nil {
		l.counted[id] = &loss{key: rand.Text(), first: time.Now()}
	}
	l.counted[id].count++
	l.counted[id].last = time.Now()
}

func (l *loss) text() string {
	const layout = "2006-01-02 15:04:05"
	return fmt.Sprintf("⚠️ Muster refused %d of this webhook's posts between %s and %s UTC, because they exceeded the rate limit. Check the sending system for what is missing here.",
		l.count, l.first.UTC().Format(layout), l.last.UTC().Format(layout))
}

// announceLosses posts one notice for each webhook, as that webhook and exempt from its rate limit.
func (f *Feature) announceLosses(ctx context.Context) error {
	l := &f.losses
	l.mu.Lock()
	for id, counted := range l.counted {
		if l.due[id] == nil {
			l.due[id] = counted
			delete(l.counted, id)
		}
	}
	l.mu.Unlock()
	for id, due := range l.due {
		switch err := f.announce(ctx, state.Get(f.r.State(), id), due); {
		case fault.Is(err, fault.Overloaded): // the user's offline queue is full; the next run tries again
		case err != nil && fault.CodeOf(err).Retryable():
			return err
		default: // after any other refusal, the webhook cannot post at all, which its owners are told
			delete(l.due, id)
		}
	}
	return nil
}

func (f *Feature) announce(ctx context.Context, c *state.Credential, l *loss) error {
	if c == nil || f.unusable(c) != nil {
		return nil
	}
	from := webhookSender(c)
	s, err := f.prepare(from, botapi.Message{To: c.Target, Text: l.text()}, l.key)
	if err == nil {
		s.Turn = &turn{Due: true}
		_, err = f.call(ctx, from.jid(), s)
	}
	return err
}

func limitedRecently(c *state.Credential) bool {
	return time.Since(timeOf(c.Usage.GetLimitedAt())) <= state.LimitedFor
}

// limited returns the number of recent refusals by the rate limit, and the names of their senders.
func limited(all []*state.Credential) (count int, senders string) {
	var names []string
	for _, c := range all {
		if limitedRecently(c) {
			count, names = count+int(c.Usage.Limited), append(names, cmp.Or(c.Name, c.Account))
		}
	}
	slices.Sort(names)
	return count, health.List(names)
}

func (f *Feature) lossAlarms() []health.Alarm {
	count, senders := limited(f.troubled())
	if count == 0 {
		return nil
	}
	return []health.Alarm{alarmLimited.Alarm(textLimited.Text(count, senders))}
}

// Checks implements health.Checker. Unlike the alarm, it includes this node's refusals that are not stored yet.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "webhooks", Run: func(context.Context) ([]health.Result, error) {
		all := state.All(f.r.State())
		if len(all) == 0 {
			return nil, nil
		}
		for _, c := range all {
			c.Usage = f.usage.of(c)
		}
		count, senders := limited(all)
		return []health.Result{alarmLimited.Result(count == 0).Because(textLimited.Text(count, senders))}, nil
	}}}
}
