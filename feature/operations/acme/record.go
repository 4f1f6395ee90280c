package acme

import (
	"context"
	"encoding/json"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	secretRecord = "acme.state"

	maxAccounts = 5 // EAB keys are often single-use, so a mistyped key ID must not discard the account in use
	maxPerHour  = 5 // certificates, however short-lived they are
)

var backoff = pause.Backoff{First: time.Minute, Max: time.Hour}

// record is the replicated state of the client. It is a cluster secret, because it holds the account keys.
type record struct {
	Accounts  []account   `json:"accounts,omitempty"`
	Fulfilled string      `json:"fulfilled,omitempty"` // settings.request of the last successful order
	Issued    []time.Time `json:"issued,omitempty"`    // the last maxPerHour certificates, oldest first
	Attempt   attempt     `json:"attempt,omitzero"`
}

type account struct {
	KeyID string `json:"key_id"` // acme.eab_key_id
	Key   []byte `json:"key"`    // PKCS #8
}

// attempt describes the attempts since the last success.
type attempt struct {
	Inputs  string    `json:"inputs"` // settings.inputs; a change ends the backoff
	Count   int       `json:"count"`
	Running bool      `json:"running"`
	Retry   time.Time `json:"retry"`
	Problem string    `json:"problem"`
}

// load returns the record, and the condition that it is unchanged.
func (f *Feature) load() (r record, unchanged fsm.Condition, err error) {
	unchanged = cluster.SecretTable.Unchanged(f.router.State(), secretRecord)
	text, err := f.secrets.Open(secretRecord)
	if err == nil && text != "" {
		err = json.Unmarshal([]byte(text), &r)
	}
	return r, unchanged, err
}

func (f *Feature) save(ctx context.Context, r record, unchanged fsm.Condition) error {
	text, _ := json.Marshal(r) // plain data
	sealed, err := f.secrets.Seal(secretRecord, string(text))
	if err != nil {
		return err
	}
	entry, err := fsm.If(unchanged, cluster.SecretEntry(secretRecord, sealed))
	if err != nil {
		return err
	}
	return f.router.Propose(ctx, entry)
}

// update changes the current record, also if another node changes it meanwhile.
func (f *Feature) update(ctx context.Context, change func(*record)) error {
	for {
		r, unchanged, err := f.load()
		if err != nil {
			return err
		}
		change(&r)
		if err := f.save(ctx, r, unchanged); !fault.Is(err, fault.Stale) {
			return err
		}
	}
}

// renewalTime is when two thirds of the validity that remained at the installation have passed. Counting from
// NotBefore would renew a short-lived, backdated certificate immediately.
func (c Installed) renewalTime() time.Time {
	start := later(c.Leaf.NotBefore, c.At)
	return c.Leaf.NotAfter.Add(-c.Leaf.NotAfter.Sub(start) / 3)
}

// due returns when a new certificate is needed; zero means now.
func (r record) due(request string, installed Installed) time.Time {
	if r.Fulfilled != request || installed.Leaf == nil {
		return time.Time{}
	}
	return installed.renewalTime()
}

// limitedUntil returns when maxPerHour allows the next certificate.
func (r record) limitedUntil() time.Time {
	if len(r.Issued) < maxPerHour {
		return time.Time{}
	}
	return r.Issued[0].Add(time.Hour)
}

// earliest returns the time before which no attempt may start.
func (r record) earliest(inputs string) time.Time {
	if r.Attempt.Inputs != inputs {
		return r.limitedUntil()
	}
	return later(r.limitedUntil(), r.Attempt.Retry)
}

// begin counts an attempt as failed in advance, in case the node does not survive it.
func (r *record) begin(inputs string, now time.Time) {
	a := &r.Attempt
	if a.Inputs != inputs {
		*a = attempt{Inputs: inputs}
	} else if a.Running {
		a.Problem = textInterrupted.Text()
	}
	a.Count++
	a.Running, a.Retry = true, now.Add(backoff.Delay(a.Count))
}

func (r *record) fail(problem string, atLeast time.Duration, now time.Time) {
	a := &r.Attempt
	a.Running, a.Problem, a.Retry = false, problem, now.Add(max(atLeast, backoff.Delay(a.Count)))
}

func (r *record) succeed(request string, now time.Time) {
	r.Fulfilled, r.Attempt = request, attempt{}
	r.Issued = appendBounded(r.Issued, now, maxPerHour)
}

func appendBounded[T any](list []T, item T, limit int) []T {
	return append(list[max(0, len(list)+1-limit):], item)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
