package softphone

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/internal/fault"
	"muster/internal/model/softphone"
	"muster/internal/sip/csta"
)

// incoming handles a trusted trunk's INVITE for a line. offer is nil if it makes none.
func (g *Gateway) incoming(q *stack.Request, line string, offer []byte) (*sip.Response, func()) {
	if !g.Ready() {
		return wire.RetryLater(wire.Respond(q.Request, sip.StatusServiceUnavailable, "Draining")), nil
	}
	timer, res := leg.NegotiateTimer(q.Request, g.Live.Duration(stack.SetMinExpires))
	if res != nil {
		return res, nil
	}
	if _, err := stack.FlowOf(q); err != nil {
		return wire.Refuse(q.Request, err), nil
	}
	info, refusal := g.sw.Ring(line, g.withoutPrefix(callerOf(q.Request)), diversionsOf(q.Request))
	if refusal != nil {
		return rejection(q, *refusal), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	var started atomic.Pointer[call] // the media cannot fail before a client has accepted the call
	audio, err := g.openAudio(ctx, q.Origin(), func(why softphone.Reason) { started.Load().end(why) })
	if err != nil {
		return rejection(q, softphone.Unavailable), nil
	}
	var answer []byte
	if offer != nil {
		if answer, err = audio.AnswerTrunk(offer); err != nil {
			audio.Close()
			return rejection(q, *softphone.Incompatible.With(fault.Public(err))), nil
		}
	}
	c, refusal := g.newCall(info, q.Grant, incomingRing)
	if refusal != nil {
		audio.Close()
		return rejection(q, *refusal), nil
	}
	defer c.mu.Unlock()
	started.Store(c)
	l, _ := g.legs.Incoming(c.run, q) // its Contact is valid
	c.adopt(l)
	c.audio, c.timer = audio, timer
	g.sw.Signal(info, softphone.Propose, nil)
	ringing, delivered := c.ringing(l, q, answer == nil)
	return ringing, func() { c.awaitAnswer(l, q, answer, delivered) }
}

// ringing returns the 180 response, and a function that waits for its PRACK if the trunk requires one. Such a response
// must make the offer that the INVITE lacks (RFC 3262 section 5). The caller holds c.mu.
func (c *call) ringing(l *leg.Leg, q *stack.Request, needsOffer bool) (res *sip.Response, delivered func()) {
	res = wire.With(l.Response(q, sip.StatusRinging, "Ringing"), "Allow", allow)
	if !wire.Requires(q.Request, wire.ReliableExtension) {
		return res, func() {}
	}

	if needsOffer {
		wire.With(res, "Content-Type", leg.SDPType).SetBody(c.audio.OfferTrunk())
	}
	awaitPrack := l.Reliably(q, res)
	return res, func() {
		prack := awaitPrack(c.ctx)
		if prack == nil {
			c.end(dialogLost)
			return
		}

		c.read(prack, func(answer []byte) {
			if !needsOffer {
				return
			}
			c.earlyAnswer = answer
			if err := c.audio.SetTrunkAnswer(answer, true); err != nil {
				c.incompatible(err)
			}
		})
	}
}

// awaitAnswer sends the final response to an incoming call. answer is nil if the INVITE had no offer.
func (c *call) awaitAnswer(l *leg.Leg, q *stack.Request, answer []byte, delivered func()) {
	defer c.release()
	cancelled := func(cancel *sip.Request) {
		why := hangupReason(cancel)
		c.g.background(func() { c.end(why) })
	}
	if !q.Tx.OnCancel(cancelled) {
		c.end(softphone.Cancelled)
	}

	delivered()
	select {
	case <-c.accepted:
	case <-c.ctx.Done():
		c.end(softphone.ServerStopped) // unless it has another reason
	}
	var timer leg.SessionTimer
	if c.locked(func() { c.confirmed, c.renewed, timer = true, time.Now(), c.timer; c.save() }) {
		c.confirm(l, q, timer, answer)
		return
	}
	res := rejection(q, *c.ended)
	if c.ended.Code == "" && *c.ended != softphone.Gone { // the user declined; 603 would also stop the desk phone
		res = wire.Respond(q.Request, sip.StatusBusyHere, "Busy Here")
	}
	d, _ := l.State()
	res.To().Params.Add("tag", d.LocalTag())
	_ = q.Tx.Respond(res) // fails if the caller has cancelled
	l.Forget()
}

// taken starts the Jingle session with the first client that answers. The caller holds c.mu.
func (c *call) taken(r softphone.Request) {
	if !r.Renegotiates {
		c.audio.FixCodec()
	}
	c.info.Client, c.info.Stage, c.deadline = r.From, softphone.Initiated, time.Now().Add(setupTimeout)
	c.describe(softphone.Initiate)
	c.showParty()
	c.save()
}

// acceptedByClient takes the client's session-accept, which it may repeat. The caller holds c.mu.
func (c *call) acceptedByClient(jingle []byte) {
	if c.info.Stage != softphone.Initiated {
		return
	}
	if err := c.audio.SetClient(jingle); err != nil {
		c.incompatible(err)
		return
	}
	c.info.Stage = softphone.Answered
	close(c.accepted)
}

// rejection returns the final response for a call that no client has answered.
func rejection(q *stack.Request, why softphone.Reason) *sip.Response {
	switch {
	case why.Is(softphone.InvalidNumber):
		return wire.Respond(q.Request, sip.StatusNotFound, "Not Found")
	case why.Is(softphone.TooManyCalls):
		return wire.Respond(q.Request, sip.StatusBusyHere, "Busy Here")
	case why.Is(softphone.Incompatible):
		return wire.With(wire.Respond(q.Request, sip.StatusNotAcceptableHere, "Not Acceptable Here"), "Warning", `305 muster "`+quoting.Replace(printable(why.Text))+`"`)
	case why.Is(softphone.Unavailable), why.Is(softphone.ServerStopped): // another node may take it
		return wire.Respond(q.Request, sip.StatusServiceUnavailable, "Service Unavailable")
	}
	return wire.Respond(q.Request, sip.StatusTemporarilyUnavailable, "Temporarily Unavailable") // reveals no wall or block
}

// callerOf reads the caller's identity: the asserted one (RFC 3325), or else CUCM's Remote-Party-ID, or else From.
func callerOf(r *sip.Request) softphone.Caller {
	return partyIn(r, "P-Asserted-Identity", "Remote-Party-ID", "From")
}

// partyIn reads the party that some headers name, in order of precedence.
func partyIn(r sip.Message, headers ...string) (c softphone.Caller) {
	for _, header := range headers {
		for _, value := range wire.Values(r, header) {
			if wire.Parameter(value, "party") == "x-cisco-original-called" { // the number before CUCM forwarded the call
				continue
			}
			addIdentity(&c, value)
		}
	}
	for _, value := range wire.Values(r, "Privacy") {
		for _, kind := range strings.FieldsFunc(strings.ToLower(value), func(r rune) bool { return !unicode.IsLetter(r) }) {
			c.Withheld = c.Withheld || kind == "id" || kind == "user" || kind == "header"
		}
	}
	return c
}

// addIdentity adds what one header value says about a party.
func addIdentity(c *softphone.Caller, value string) {
	name, uri := splitNameAddress(value)
	for _, id := range identitiesIn(uri) {
		if c.Number == "" && !strings.Contains(id, "@") {
			c.Number = id
		}
		if len(c.Identities) < maxIdentities && !slices.Contains(c.Identities, id) {
			c.Identities = append(c.Identities, id)
		}
	}
	if c.Name == "" {
		c.Name = cleanName(name)
	}
	privacy := strings.ToLower(wire.Parameter(value, "privacy"))
	c.Withheld = c.Withheld || privacy != "" && privacy != "off" || strings.Contains(strings.ToLower(uri), ":anonymous@")
}

// maxIdentities exceeds what the three headers can name: a number and a directory URI each, twice if asserted.
const maxIdentities = 8

var (
	directoryURI = regexp.MustCompile(`^(?i:sips?):([^@;:]{1,255}@[^;:?]{1,255})`)
	ciscoNumber  = regexp.MustCompile(`(?i);x-cisco-number=([^;?]+)`) // CUCM's blended identity
)

// identitiesIn returns the number or the directory URI of a party's URI, or both.
func identitiesIn(uri string) (all []string) {
	if number, ok := csta.ParseNumber(uri); ok {
		return []string{number}
	}
	if m := ciscoNumber.FindStringSubmatch(uri); m != nil {
		if number, ok := csta.ParseNumber("tel:" + m[1]); ok {
			all = append(all, number)
		}
	}
	if m := directoryURI.FindStringSubmatch(uri); m != nil {
		if address, err := url.PathUnescape(m[1]); err == nil {
			all = append(all, printable(address))
		}
	}
	return all
}

// splitNameAddress returns the unquoted display name and the URI of a header value.
func splitNameAddress(value string) (name, uri string) {
	rest := strings.TrimSpace(value)
	if quoted, ok := strings.CutPrefix(rest, `"`); ok {
		var text []byte
		i := 0
		for ; i < len(quoted) && quoted[i] != '"'; i++ {
			if quoted[i] == '\\' && i+1 < len(quoted) {
				i++
			}
			text = append(text, quoted[i])
		}
		name, rest = string(text), quoted[min(i+1, len(quoted)):]
	}
	plain, uri, bracketed := strings.Cut(rest, "<")
	if !bracketed {
		return name, rest
	}
	uri, _, _ = strings.Cut(uri, ">")
	return name + strings.TrimSpace(plain), uri
}

// maxName bounds a caller's name, in characters.
const maxName = 64

func cleanName(name string) string {
	runes := []rune(printable(name))
	return strings.TrimSpace(string(runes[:min(len(runes), maxName)]))
}

// printable removes what could break a header or a stanza, or reorder the text around it.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) || r == unicode.ReplacementChar {
			return -1
		}
		return r
	}, text)
}
