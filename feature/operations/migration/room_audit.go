package migration

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/audit"
)

// roomAudit indexes the audit log by room name, so that an import of thousands of rooms reads it once.
type roomAudit struct {
	mu        sync.Mutex
	newest    uint64
	accessSet map[string]time.Time
}

// lastAccessChange returns when an administrator last decided who may join a room; zero if the audit log does not say.
func (a *roomAudit) lastAccessChange(r fsm.Reader, room rooms.Room) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.accessSet == nil {
		a.accessSet = map[string]time.Time{}
	}

	indexed := a.newest
	audit.ScanBack(r, 0, func(e audit.Event) bool {
		if e.Number > indexed && e.Code == 0 && changesAccess(e) {
			name := strings.ToLower(e.Subject[:strings.IndexAny(e.Subject+" ", "@ ")])
			if e.Time.After(a.accessSet[name]) {
				a.accessSet[name] = e.Time
			}
		}
		a.newest = max(a.newest, e.Number)
		return e.Number > indexed
	})
	return a.accessSet[room.JID.Local]
}

var accessOption = regexp.MustCompile(` (members_only|public|password|open_invites)=| clear=.*password|\.\.\.$`) // a truncated entry may have any

func changesAccess(e audit.Event) bool {
	switch e.Operation {
	case "room.configure":
		return accessOption.MatchString(e.Subject)
	case "room.affiliation":
		return strings.Contains(e.Subject+" ", " none ")
	}
	return slices.Contains([]string{"room.create", "room.add-group", "room.federation"}, e.Operation)
}
