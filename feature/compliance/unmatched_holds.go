package compliance

import (
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/records/state"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/monitor/health"
)

// unknownAllowed ends the stored reason of a hold whose officer has asked for JIDs without an account. The reason
// carries it, so that backups and nodes of every cluster version retain it.
const unknownAllowed = " [unknown JIDs allowed]"

var (
	alarmUnmatched = health.DeclareAlarm(health.Condition{Name: "compliance-hold-unmatched", Scope: health.Cluster, Severity: health.Warning,
		Title: "A legal hold names an unknown user or room", Page: "compliance/holds",
		Effect: "A legal hold names a JID that is no current or former user and no MUC room, so it may not protect the intended data.",
		Remedy: "Find the JID with `muster compliance holds`, and add the right one to the hold. Then confirm the unknown one with `muster compliance hold NAME JID --allow-unknown`."})
	textAlarmUnmatched = phrase.New("alarm.compliance-hold-unmatched",
		"legal holds that name an unknown user or room, and so may protect nothing: %d. Check them with muster compliance holds")
)

// reasonOf returns a hold's reason, and whether its unknown JIDs were asked for.
func reasonOf(h state.Hold) (reason string, allowed bool) {
	return strings.CutSuffix(h.Reason, unknownAllowed)
}

// withoutAccount returns those of the JIDs that no current user or room has.
func (f *Feature) withoutAccount(names []string) (former, unknown []string) {
	x := f.r.Executor()
	for _, name := range names {
		j, _ := jid.Parse(name) // the zero JID is unknown
		switch {
		case f.r.IsMeshUser(j) || x.IsRoom(j):
		case x.WasUser(j) || len(state.PresentNames(f.r.State(), name)) > 0 || f.wasRoom(j):
			former = append(former, name)
		default:
			unknown = append(unknown, name)
		}
	}
	return former, unknown
}

// wasRoom reports whether this node has records of a room. A destroyed room leaves no other trace.
func (f *Feature) wasRoom(j jid.JID) bool {
	const budget = 10 // records; the first in the room's index is usually the room's
	if j.Local == "" || f.r.Messages() == nil || !f.r.Serves(j.Domain) || f.r.IsLocalDomain(j.Domain) {
		return false
	}
	return len(state.Search(f.r.Messages(), state.Query{Room: j.String(), Max: 1}, budget).Records) > 0
}

// unmatchedEvery is how often the holds are checked, which can take a lookup for each user.
const unmatchedEvery = 30 * time.Second

// unmatchedHolds caches the number of holds with unknown JIDs that nobody has asked for.
type unmatchedHolds struct {
	mu      sync.Mutex
	checked time.Time
	count   int
}

func (u *unmatchedHolds) expire() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.checked = time.Time{}
}

func (f *Feature) unmatchedAlarms() []health.Alarm {
	u := &f.unmatched
	u.mu.Lock()
	defer u.mu.Unlock()

	if time.Since(u.checked) > unmatchedEvery {
		u.checked = time.Now()
		u.count = len(slices.DeleteFunc(state.Holds(f.r.State()), func(h state.Hold) bool {
			_, allowed := reasonOf(h)
			_, unknown := f.withoutAccount(h.JIDs)
			return allowed || len(unknown) == 0
		}))
	}

	if u.count == 0 {
		return nil
	}
	return []health.Alarm{alarmUnmatched.Alarm(textAlarmUnmatched.Text(u.count))}
}

var (
	textStranger       = phrase.New("compliance.stranger", "No records match, and there is no user or room %s. Check the spelling, unless it is federated or was erased.")
	textExportStranger = phrase.New("compliance.export-stranger", "%s However, there is no user or room %s. Check the spelling, unless it is federated or was erased.")
)

// strangerAmong returns the first JID of a search that no current or former user and no room has; "" if there is none.
func (f *Feature) strangerAmong(names ...string) string {
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, "@") })
	if _, unknown := f.withoutAccount(names); len(unknown) > 0 {
		return unknown[0]
	}
	return ""
}
