package notify

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textNotifyFailed = phrase.New("alarm.notify-failed", "alarm delivery by %s failed: %s. Retrying; diagnose with muster alarm test %s")
	textTest         = phrase.New("alarm.test", "test alarm sent by an administrator; no action is needed")
)
