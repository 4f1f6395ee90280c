package journal

import "muster/internal/phrase"

var (
	textNoRecipient    = phrase.New("journal.no-recipient", "journal.to is empty; set it to the address of the journal mailbox")
	textNoPassword     = phrase.New("journal.no-password", "journal.user has no password; set it with muster secret set journal")
	textUnconfirmed    = phrase.New("journal.unconfirmed", "this restored cluster sends no journal emails until you run muster backup confirm-restore")
	textAdopting       = phrase.New("journal.adopting", "this restored cluster sends no journal emails until it has read the newer records from PostgreSQL; see muster status postgresql")
	textFull           = phrase.New("journal.full", "journaling is stopped because %d conversations are refused; see muster status journal")
	textRefused        = phrase.New("journal.refused", "the archiving service refused the email %s: %s")
	textDeferred       = phrase.New("journal.deferred", "the archiving service deferred the email %s: %s")
	textFileUnreadable = phrase.New("journal.file-unreadable", "the file %s cannot be read for the journal: %s")

	reasonFailed  = phrase.New("alarm.journal-failed.reason", "journaling fails: %s. The records stay on the nodes; diagnose with muster test journal")
	reasonLag     = phrase.New("alarm.journal-lag.reason", "journaling is more than %s behind, and records do not expire until they are sent; see muster status journal")
	reasonRefused = phrase.New("alarm.journal-refused.reason", "conversations that could not be journaled: %d. Until they are sent or skipped, later compliance records do not expire; see muster status journal")

	textOff          = phrase.New("journal.off", "Journaling is off. Set journal.to and journal.server.")
	textNoNode       = phrase.New("journal.no-node", "No node is journaling at the moment. Check the cluster's quorum.")
	textFailing      = phrase.New("journal.failing", "Journaling fails. The records stay on the nodes until it works again.")
	textSending      = phrase.New("journal.sending", "Journal emails are being sent.")
	textSomeRefused  = phrase.New("journal.some-refused", "Some conversations could not be journaled. Temporary SMTP failures are retried within 30 minutes, and permanent ones every 6 hours.")
	textNotRecording = phrase.New("journal.not-recording", "Only users and rooms under a legal hold are journaled, because compliance.enabled is off.")
	textUpToDate     = phrase.New("journal.up-to-date", "The journal is up to date. Today's conversations are sent after midnight UTC.")
	textPasswordSet  = phrase.New("journal.password-set", "The SMTP password is set. It is used with journal.user.")
	textFlushed      = phrase.New("journal.flushed", "All records so far are being sent. Follow the progress with muster status journal.")
	textSkipped      = phrase.New("journal.skipped", "Refused conversations that will not be journaled: %d.")
	textTestPassed   = phrase.New("journal.test-passed", "%s accepts email for %s. No email was sent.")
	textTestFailed   = phrase.New("journal.test-failed", "The journal mailbox is not reachable: %s")
)
