package files

import "muster/internal/phrase"

// Status messages and errors. The console translates them by key.
var (
	textFilesAuthorizeKey  = phrase.New("files.authorize-key", "Add this line to ~/.ssh/authorized_keys of the SFTP user in files.copies.")
	textFilesHealthy       = phrase.New("files.healthy", "All files are available and fully replicated.")
	textFilesUnchecked     = phrase.New("files.unchecked", "No problem is known, but not all replicas could be checked on %s.")
	textFilesVerified      = phrase.New("files.verified", "All replicas match the checksum.")
	textFilesUnverified    = phrase.New("files.unverified", "Not all replicas could be verified or repaired.")
	textFilesScrubStarted  = phrase.New("files.scrub-started", "Checksum verification of all files has started; muster status file shows its progress.")
	textFilesDegraded      = phrase.New("files.degraded", "Some files are unavailable or under-replicated; muster file problems lists them.")
	textFilesLogCut        = phrase.New("files.log-cut", "Only the newest entries are shown. Filter by user or file to see older ones.")
	textFilesLogOff        = phrase.New("files.log-off", "The file transfer log is off. To turn it on, set files.log to a retention period such as 30d.")
	textFilesSecretDeleted = phrase.New("files.secret-deleted", "Secret deleted.")
	textFilesSecretSaved   = phrase.New("files.secret-saved", "Secret saved. Verify it with muster test file.")
	textFilesTestFailed    = phrase.New("files.test-failed", "Test failed; see the failed steps.")
	textFilesTestPassed    = phrase.New("files.test-passed", "Test passed on this node.")
	textFilesNoDrain       = phrase.New("files.no-drain", "No files are being moved off a node.")
	textFilesDraining      = phrase.New("files.draining", "%s is not removed yet: its files are being drained (%d of %d done). The drain continues in the background; keep the node running and repeat the removal")
)
