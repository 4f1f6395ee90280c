package composed

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textPresenceNoSource = phrase.New("presence.no-source", "offline, because no client or phone is online and no override is set")
	textPresenceDecided  = phrase.New("presence.decided", "reported by %s; %q is the highest-priority state that applies (position %d in the setting presence.order)")
	textPresenceOfDuty   = phrase.New("presence.of-duty", "a duty has the presence of its most available holder")
)
