package rooms

import (
	"strconv"
	"strings"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// sessionAttr is what a session carries for a room that it is in.
type sessionAttr struct {
	how   knowledge
	since uint64 // messages up to this number it had when it entered or came back, or does not need
	role  Role
	owner bool // of a room that the log may not have
	large bool // the room was above its threshold
	nick  string

	// The stamp of the latest self-presence.
	version version
	order   stanza.Order
}

// predates reports whether the session was resumed at another node since the room last confirmed the mark.
func (m sessionAttr) predates(claims uint64) bool { return m.version.claims < claims }

func (m *sessionAttr) stampFields() []*uint64 {
	return []*uint64{&m.version.claims, &m.version.input, &m.order.Epoch, &m.order.Sequence}
}

// knowledge is how well mark.since is known.
type knowledge byte

const (
	certain   knowledge = 0
	entering  knowledge = '~' // about: the room has not said it yet
	returning knowledge = '-' // not at all: the client came back, and the room is being asked what it has
)

func (m sessionAttr) String() string {
	owner := ""
	if m.owner {
		owner = "owner"
	}
	since := strconv.FormatUint(m.since, 36)
	if m.how != certain {
		since = string(rune(m.how)) + since
	}
	if m.version != (version{}) || m.order != (stanza.Order{}) || m.large {
		for _, n := range m.stampFields() {
			since += ":" + strconv.FormatUint(*n, 36)
		}
	}
	if m.large {
		since += ":large"
	}
	return strings.Join([]string{since, m.role.String(), owner, m.nick}, " ")
}

func parseSessionAttr(s string) (m sessionAttr, ok bool) {
	parts := strings.SplitN(s, " ", 4)
	if len(parts) < 4 || parts[0] == "" || parts[3] == "" {
		return m, false
	}
	since := parts[0]
	if how := knowledge(since[0]); how == entering || how == returning {
		m.how, since = how, since[1:]
	}
	for _, n := range append([]*uint64{&m.since}, m.stampFields()...) {
		var digits string
		if digits, since, _ = strings.Cut(since, ":"); digits != "" {
			*n, _ = strconv.ParseUint(digits, 36, 64)
		}
	}
	m.large = since == "large"
	m.role, ok = parseRole(parts[1])
	m.owner, m.nick = parts[2] != "", parts[3]
	return m, ok
}

func attrKey(room jid.JID) string { return router.ServiceAttr + room.Bare().String() }
