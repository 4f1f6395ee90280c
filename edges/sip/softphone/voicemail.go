package softphone

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/model/softphone"
)

const summaryType = "application/simple-message-summary"

// voicemailNotified takes a NOTIFY with the state of a line's mailbox: of a subscription, or unsolicited as CUCM sends it.
func (g *Gateway) voicemailNotified(q *stack.Request) (*sip.Response, func()) {
	if m := g.subscribed(q); m != nil {
		return m.notified(q), nil
	}
	if !q.Trusted {
		return wire.Respond(q.Request, sip.StatusForbidden, "Not A Trunk"), nil
	}

	line, _ := g.lineOf(q.Recipient.User)
	if line == "" && q.To().Params.Has("tag") { // a subscription from before a restart
		return dialog.Unknown(q.Request), nil
	}
	if line == "" {
		line, _ = g.lineOf(q.To().Address.User)
	}

	if refusal := g.storeSummary(q, line); refusal != nil {
		return refusal, nil
	}
	return wire.Respond(q.Request, sip.StatusOK, "OK"), nil
}

// storeSummary stores the message summary in a NOTIFY, or returns the response that refuses it.
func (g *Gateway) storeSummary(q *stack.Request, line string) *sip.Response {
	v, ok := parseSummary(q.Body())
	switch {
	case wire.Token(q, "Content-Type") != summaryType:
		return wire.With(wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", summaryType)
	case !ok:
		return wire.Respond(q.Request, sip.StatusBadRequest, "Bad Message Summary")
	}

	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	if err := g.sw.SetVoicemail(ctx, line, v); err != nil {
		return wire.Refuse(q.Request, err)
	}
	return nil
}

var messageCounts = regexp.MustCompile(`^(\d{1,9})\s*/\s*(\d{1,9})\b`)

// parseSummary reads a message summary (RFC 3842 section 5.2). The headers of messages follow its first empty line.
func parseSummary(body []byte) (v softphone.Voicemail, ok bool) {
	for line := range strings.Lines(strings.ToLower(strings.TrimSpace(string(body)))) {
		if strings.TrimSpace(line) == "" {
			break
		}
		name, value, _ := strings.Cut(line, ":")
		switch value = strings.TrimSpace(value); strings.TrimSpace(name) {
		case "messages-waiting":
			v.Waiting, ok = value == "yes", value == "yes" || value == "no"
		case "voice-message":
			if m := messageCounts.FindStringSubmatch(value); m != nil {
				v.New, _ = strconv.Atoi(m[1]) // nine digits fit
				v.Old, _ = strconv.Atoi(m[2])
			}
		}
	}
	return v, ok
}
