package notify

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textNotifyFailed        = phrase.New("alarm.notify-failed", "alarm delivery by %s failed: %s. Diagnose with muster test alarm %s")
	textNotifyRefused       = phrase.New("alarm.notify-failed.refused", "alarm delivery by %s skipped a message or recipient that the server refused: %s. See muster alarm history")
	textOnNode              = phrase.New("alarm.on-node", "on %s: %s")
	textTest                = phrase.New("alarm.test", "test alarm sent by an administrator; no action is needed")
	textNotifySecretDeleted = phrase.New("notify.secret-deleted", "The secret was deleted.")
	textNotifySecretSet     = phrase.New("notify.secret-set", "The secret is set. Verify it with muster test alarm.")
	textNotifyTestSent      = phrase.New("notify.test-sent", "The test alarm was sent from %s. Real alarms are sent by the control log's leader, so test from the other nodes too.")
)
