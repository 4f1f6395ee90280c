package web

import (
	"testing"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// TestNotificationReplacedDuringCheck: the check of a notification blocks no delivery, and does not withdraw its successor.
func TestNotificationReplacedDuringCheck(t *testing.T) {
	user := jid.MustParse("alice@example.com")
	notification := func(id string) shownAlert {
		return shownAlert{User: user, Conversation: "bob@example.com", ID: id, Time: time.Now(), Packet: &stanza.Packet{}}
	}
	var x shown
	x.add(notification("old"))
	if taken := x.take(user, func(shownAlert) bool { x.add(notification("new")); return true }); len(taken) != 0 {
		t.Errorf("withdrew %+v", taken)
	}
	if taken := x.take(user, func(shownAlert) bool { return true }); len(taken) != 1 || taken[0].ID != "new" || len(x.users) != 0 {
		t.Errorf("withdrew %+v, and %d users are left", taken, len(x.users))
	}
}
