package email

import (
	"errors"
	"fmt"
	"net/textproto"
	"slices"
	"strings"

	"muster/internal/outside"
)

// senderReplies begin the replies with which Exchange refuses a message because of its sender: a quota, a full mailbox,
// or no right to use the address. Every other message would get them too.
var senderReplies = []string{"554 5.2.0 STOREDRV", "554 5.2.2", "550 5.2.25", "550 5.7.60"}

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
	if outside.ClassOf(err) == outside.Rejected || isReply(reply, senderReplies...) {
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
