package router

import (
	"context"
	"fmt"
	"time"

	"muster/router/stanza"
)

// AdmissionTimeout limits the total time that the filters may take to check one message.
const AdmissionTimeout = 4 * time.Second

// Submission is a message that is submitted to the admission filters for approval.
type Submission struct {
	Message *stanza.Packet // the stanza to check; it is shared, so filters must not modify it
	// Key identifies the message and stays the same if it is submitted again, for example after a failover. For a
	// repeated key, a filter must not repeat its side effects. It should return the same decision, because the message
	// may already have been delivered.
	Key string
}

// Filter is an admission filter: it allows, replaces or rejects a stanza.
type Filter interface {
	// Active reports whether the filter is in use. It is called for each message, so it must not do I/O.
	Active() bool
	// Admit checks one message. It runs outside the actor and must return when ctx ends.
	//   - To allow the message, return s.Message.
	//   - To replace it, return another message. The sender and recipient cannot be changed.
	//   - To reject it, return an error. A *stanza.Error or an error from package fault is passed to the sender.
	Admit(ctx context.Context, s Submission) (*stanza.Packet, error)
}

// AdmissionKey returns the ID under which the message filters saw the current message (Submission.Key). Filters use the
// ID to recognize a message that is submitted twice. The result is "" if no filter is active.
func (c *Ctx) AdmissionKey(p *stanza.Packet) string {
	switch {
	case c.Session == nil:
		return c.admittedAs
	case !c.r.Filtering():
		return ""
	}
	return c.submissionKey(p)
}

// SetAdmissionKey sets the key that AdmissionKey returns for a message that was not sent by a client session.
func (a *Actor) SetAdmissionKey(key string) { a.admittedAs = key }

func (c *Ctx) submissionKey(p *stanza.Packet) string {
	at := c.Session
	key := fmt.Sprintf("%x.%d.%x", at.ID, at.claims, at.current)
	if c.copies {
		key += "." + p.To.String()
	}
	return key
}
