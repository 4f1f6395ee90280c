package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/model/tracing"
)

type messageCmd struct {
	kong.Plugins
	Send  messageSendCmd  `cmd:"" help:"Send a message from a bot to a user or a room."`
	Trace messageTraceCmd `cmd:"" help:"Trace whether messages were accepted, rejected, delivered or queued. Content is not shown, and the query is audited."`
}

type messageTraceCmd struct {
	Of    string        `arg:"" name:"id|user" help:"Name or JID of a user, or a message ID (stanza id attribute, origin-id or stanza-id)."`
	With  string        `arg:"" optional:"" help:"Only messages exchanged with this user."`
	ID    bool          `help:"Read the argument as a message ID, even if it contains @. Without @, it is a user's name only if no message has that ID."`
	Since time.Duration `default:"24h" help:"How far back to search for a user's messages."`
	At    string        `help:"Search 15 minutes before and after this time instead: 15:04 (today) or 2006-01-02T15:04."`
	Limit int           `default:"50" help:"Maximum number of recent messages."`
	JSON  bool          `help:"Print JSON."`
}

// Run shows where messages went.
func (c *messageTraceCmd) Run(a *app) error {
	q := tracing.TraceQuery{With: c.With, Since: time.Now().Add(-c.Since), Limit: c.Limit}
	if c.At != "" {
		at, err := moment(c.At, time.Now())
		if err != nil {
			return err
		}
		q.Since, q.Until = at.Add(-15*time.Minute), at.Add(15*time.Minute)
	}
	got, err := c.search(a, &q)
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got)
	}
	for i := range got.Messages {
		fmt.Fprint(a.out, way(&got.Messages[i]))
	}
	if len(got.Messages) == 0 {
		fmt.Fprintln(a.out, foundNothing(&q))
	}
	if q.User != "" {
		fmt.Fprintln(a.out, "not traced: messages in MUC rooms and group chats; conversations with a duty are listed only for the compliance role")
	}
	for _, name := range got.Former {
		fmt.Fprintln(a.out, "a deleted or renamed account had this JID before; to see its messages, trace "+name)
	}
	if got.More {
		fmt.Fprintln(a.out, "older messages are left out: raise --limit, or use --at")
	}
	return nil
}

// search completes the query and runs it. An argument without @ is first of all a message ID, as scripts expect.
func (c *messageTraceCmd) search(a *app, q *tracing.TraceQuery) (got tracing.Traces, err error) {
	trace := func() (tracing.Traces, error) {
		return call(a, adminapi.OpMessageTrace, adminapi.Body[tracing.TraceQuery]{Body: *q})
	}
	if !c.ID && (c.With != "" || strings.Contains(c.Of, "@")) {
		if q.User, err = a.address(c.Of); err != nil {
			return got, err
		}
		return trace()
	}

	q.ID = c.Of
	if got, err = trace(); err != nil || c.ID {
		return got, err
	}

	user, ok := a.existingUser(c.Of)
	switch {
	case ok && len(got.Messages) == 0:
		q.ID, q.User = "", user
		return trace()
	case ok && !c.JSON:
		fmt.Fprintln(a.out, c.Of+" is a message ID; for the user of that name, trace "+user)
	}
	return got, nil
}

// existingUser returns the JID that a name without a domain stands for, if it is known to have an account.
func (a *app) existingUser(name string) (string, bool) {
	user, err := a.address(name)
	if err == nil {
		_, err = call(a, adminapi.OpUserShow, adminapi.ByUser{User: user})
	}
	return user, err == nil
}

// foundNothing says what it means that there is nothing to show.
func foundNothing(q *tracing.TraceQuery) string {
	switch {
	case q.User == "":
		return "no such message: an ID is found only while its message is recent; to search by user, give a JID (name@domain)"
	case q.With != "":
		return "no messages between " + q.User + " and " + q.With + " were found in this period; change it with --since or --at"
	case q.Until.IsZero():
		return q.User + " has sent and received no one-to-one messages since " + clock(q.Since) + "; use --since to search further back"
	}
	return q.User + " sent and received no one-to-one messages from " + clock(q.Since) + " to " + clock(q.Until)
}

// moment reads a time of today, or a day with its time, in this machine's zone.
func moment(text string, now time.Time) (time.Time, error) {
	if t, err := time.ParseInLocation("15:04", text, now.Location()); err == nil {
		return time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), 0, 0, now.Location()), nil
	}
	t, err := time.ParseInLocation("2006-01-02T15:04", strings.Replace(text, " ", "T", 1), now.Location())
	if err != nil {
		return t, fault.New(fault.BadRequest, "message.trace", text, "write the time as 15:04 or 2006-01-02T15:04")
	}
	return t, nil
}

// way describes one message.
func way(t *tracing.Trace) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %s → %s", clock(t.Time), t.From, t.To)
	if t.ID != "" {
		fmt.Fprintf(&b, "  id %q", t.ID)
	}
	b.WriteByte('\n')
	if kind := map[tracing.Kind]string{tracing.Receipt: "delivery receipt", tracing.ReadMarker: "read marker"}[t.Kind]; kind != "" {
		b.WriteString("    a " + kind + " from the sender's client, not a written message\n")
	}
	if t.FromPeer != "" {
		b.WriteString("    the sender is on the peer cluster " + t.FromPeer + "\n")
	}
	for _, s := range t.ShownSteps() {
		fmt.Fprintf(&b, "    %s  %s at %s", clock(s.At), s.Shown(), s.Node)
		if s.Client != "" {
			b.WriteString(" to " + sessionName(s.ClientName, s.Client))
		}
		if s.Reason != "" {
			b.WriteString(": " + s.Reason)
		}
		b.WriteByte('\n')
	}
	b.WriteString("    " + outcomeOf(t) + "\n")
	if len(t.Archives) > 0 {
		b.WriteString("    in the archive of " + strings.Join(t.Archives, " and ") + "\n")
	}
	return b.String()
}

func outcomeOf(t *tracing.Trace) string {
	return map[tracing.Outcome]string{
		tracing.Rejected:       "rejected: the cluster did not accept it",
		tracing.Bounced:        "bounced: it could not be delivered, and the sender was sent an error",
		tracing.Queued:         "queued: no client of the recipient has acknowledged it",
		tracing.QueuedPeer:     "queued: the peer cluster " + t.ToPeer + " has not acknowledged it",
		tracing.QueuedRemote:   "queued: the remote server has not taken it",
		tracing.SentToPeer:     "forwarded to the peer cluster " + t.ToPeer + ": trace it there to see its delivery",
		tracing.SentToRemote:   "forwarded to the remote server: its delivery there is unknown",
		tracing.Received:       "delivered: a client of the recipient confirmed it",
		tracing.InArchive:      "left to the archive: a client logged in that loads the archive itself; its delivery is unknown",
		tracing.InConversation: "stored in the conversation with the duty " + t.Duty + ": its delivery to the occupants is not traced",
		tracing.QueuedDeleted:  "not delivered: the recipient's account is deleted; only muster user restore can change that",
		tracing.QueuedInactive: "queued: the recipient cannot log in; see muster user show",
		tracing.QueuedPriority: "queued: all clients of the recipient have a negative priority; one needs 0 or more",
		tracing.Dequeued:       "no longer queued: no node that answered knows whether it was delivered or bounced",
		tracing.Deleted:        "deleted: no queue or archive has it, and its delivery is unknown",
	}[t.Outcome()]
}
