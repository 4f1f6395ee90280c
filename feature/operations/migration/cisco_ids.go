package migration

import (
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/router/stanza"
)

// Cisco's jm table has no key. A message has an inbound row, an outbound row per device, or both, with slightly different
// times and possibly in different databases. Its archive ID is therefore derived from its content and time slot, so that
// each row finds the others in the archive, usually with one read. The derivation must never change: a repeated import
// depends on it.
const ciscoSlot = 2 * time.Minute

// How far apart the rows of one message may be. Without a stanza ID, only the time tells a repeated "ok" from a copy.
const (
	toleranceWithID   = 5 * time.Second       // clock skew between nodes
	toleranceOutbound = time.Second           // routing, and delay stamps without a fraction
	toleranceInbound  = 10 * time.Millisecond // rounding by exports
)

// ciscoKey identifies the message of a row.
type ciscoKey struct {
	content   string
	sent      time.Time
	tolerance time.Duration
}

func newCiscoKey(p *stanza.Packet, body []byte, at time.Time, outbound bool) ciscoKey {
	sum := sha256.Sum256(append([]byte(p.From.Bare().String()+"\x00"+p.To.Bare().String()+"\x00"+p.ID+"\x00"), body...))
	k := ciscoKey{base64.RawURLEncoding.EncodeToString(sum[:12]), at, toleranceInbound}
	if outbound {
		k.sent, k.tolerance = sentAt(p, at), toleranceOutbound
	}
	if p.ID != "" {
		k.tolerance = toleranceWithID
	}
	return k
}

func isDelay(ch *stanza.Child) bool {
	return ch.Space == stanza.NSDelay || ch.Space == stanza.NSDelayLegacy
}

// sentAt returns when a delivered message was sent. An offline message has that in its last delay stamp.
func sentAt(p *stanza.Packet, delivered time.Time) time.Time {
	for _, ch := range slices.Backward(p.Children) {
		if !isDelay(&ch) {
			continue
		}
		for _, layout := range []string{time.RFC3339Nano, "20060102T15:04:05"} {
			if sent, err := time.Parse(layout, p.Element(ch).Attr("stamp")); err == nil && sent.Unix() > 0 && sent.Before(delivered) {
				return sent
			}
		}
	}
	return delivered
}

func (k ciscoKey) slot(offset time.Duration) int64 {
	return k.sent.Add(offset).UnixNano() / int64(ciscoSlot)
}

// ciscoIDs assigns the archive IDs of one request.
type ciscoIDs struct {
	archives fsm.Reader
	claimed  map[[2]string]time.Time // by owner and ID
}

// claim returns the ID of a message in an archive. known is true if the archive or this request already has the message.
func (c ciscoIDs) claim(owner string, k ciscoKey) (id string, known bool) {
	for slot := k.slot(-k.tolerance); slot <= k.slot(k.tolerance); slot++ {
		if found, known := c.search(owner, k, slot); known {
			return found, true
		} else if slot == k.slot(0) {
			id = found
		}
	}
	c.claimed[[2]string{owner, id}] = k.sent
	return id, false
}

// search returns the ID of the message in a slot, or else the next free one for its content.
func (c ciscoIDs) search(owner string, k ciscoKey, slot int64) (id string, known bool) {
	for n := 0; ; n++ {
		id := strconv.FormatInt(slot, 36) + "." + k.content + strconv.Itoa(n)
		at, ok := c.claimed[[2]string{owner, id}]
		if !ok {
			m, stored := message.ByID(c.archives, owner, id)
			if at = m.Time; !stored {
				return id, false
			}
		}
		if at.Sub(k.sent).Abs() < k.tolerance {
			return id, true
		}
	}
}

// hasShifted reports whether an archive has the message at exactly the time that another time zone would give it.
func (c ciscoIDs) hasShifted(owner string, k ciscoKey) bool {
	const widest, step = 14 * time.Hour, 30 * time.Minute
	for shift := -widest; shift <= widest; shift += step {
		other := ciscoKey{k.content, k.sent.Add(shift), time.Millisecond}
		if _, known := (ciscoIDs{archives: c.archives}).search(owner, other, other.slot(0)); known && shift != 0 {
			return true
		}
	}
	return false
}
