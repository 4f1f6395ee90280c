package node

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
)

func TestTraceNamesLostConnection(t *testing.T) { nodetest.Run(t, testTraceNamesLostConnection) }

func testTraceNamesLostConnection(t *testing.T) {
	l := newLab(t, "local")
	traced := func(text string) bool {
		return strings.Contains(l.admin("POST", "/operations/presence.trace", `{"watcher":"bob","contact":"lea"}`), text)
	}

	c := l.session("laptop")
	c.Exchange("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled")
	c.Exchange("<presence/>", "<presence")
	if traced("lost its connection") {
		t.Error("a connected client is reported as lost")
	}

	l.check(c.Close())
	l.await("the trace omits the lost connection", func() bool { return traced("laptop has lost its connection") })
}
