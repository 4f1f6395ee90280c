package email

import (
	"errors"
	"fmt"
	"net/textproto"
	"slices"
	"strings"

	"muster/internal/outside"
)

// senderReplies begin the replies that refuse a message because of its sender: a quota, a full mailbox, or no right to
// use the address. Every other message would get them too.
var senderReplies = []string{
	"550 5.1.8 ", // RFC 3463; Exchange Online has blocked the mailbox
	"550 5.2.25", "554 5.2.25", "550 5.7.60", "554 5.2.0 STOREDRV",
	"554 5.2.2 mailbox full; STOREDRV.Submission", // other servers report a recipient's full mailbox with this code
}

// itemExceptions are the causes in Exchange's "554 5.2.0" that concern only one message: its recipient, or its size.
var itemExceptions = []string{"InvalidRecipientsException", "MessageSubmissionExceededException"}

func concernsSender(reply error) bool {
	named := func(cause string) bool { return strings.Contains(reply.Error(), cause) }
	return isReply(reply, senderReplies...) && !slices.ContainsFunc(itemExceptions, named)
}

// deferral marks a refusal that the server has called transient.
type deferral struct{ error }

func (d deferral) Unwrap() error { return d.error }

// Deferred reports whether the server has refused a recipient or a message only for now, as in greylisting.
func Deferred(err error) bool {
	_, ok := errors.AsType[deferral](err)
	return ok
}

// itemStep reports the reply to one recipient or one message. If it concerns only that item, the error has the class Refused.
func (s *Session) itemStep(what string, reply error) error {
	err := explainBasicAuth(reply)
	if outside.ClassOf(err) == outside.Rejected || concernsSender(reply) {
		return s.o.Step(what, err)
	}

	err = s.o.Step(what, markReply(err, outside.Refused, "5", "45"))
	if isReply(reply, "45") {
		return deferral{err}
	}
	return err
}

// markReply gives err a class if isReply holds.
func markReply(err error, class outside.Class, prefixes ...string) error {
	if isReply(err, prefixes...) {
		return class.Mark(err)
	}
	return err
}

// isReply reports whether err is an SMTP reply that begins with one of the prefixes.
func isReply(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && slices.ContainsFunc(prefixes, func(prefix string) bool {
		return strings.HasPrefix(fmt.Sprint(reply.Code, " ", reply.Msg), prefix)
	})
}
