package disk

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textDiskFree      = phrase.New("disk.free", "free %d MB in %s, below the reserve of %d MB")
	textDiskNear      = phrase.New("disk.near", "free %d MB in %s, with a reserve of %d MB")
	textDiskSpaceFull = phrase.New("alarm.disk-space.full", "disk full: %s; free some space or extend the volume")
	textDiskSpaceLow  = phrase.New("alarm.disk-space.low", "disk nearly full: %s; free some space or extend the volume")
)
