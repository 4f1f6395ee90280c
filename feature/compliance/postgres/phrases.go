package postgres

import "muster/internal/phrase"

var (
	textOldServer     = phrase.New("postgresql.old-server", "PostgreSQL %d is not supported; upgrade to version %d or later")
	textEncoding      = phrase.New("postgresql.encoding", "the database uses the encoding %s, which cannot store all messages; create it with ENCODING 'UTF8'")
	textCertificate   = phrase.New("postgresql.certificate", "the server's certificate is not trusted: %s; check postgresql.authorities and the host name")
	textSilent        = phrase.New("postgresql.silent", "the server stopped responding during an exchange; check its host and the network")
	textNewerSchema   = phrase.New("postgresql.newer-schema", "the database has schema version %d, but this release supports only version %d; upgrade this node")
	textUninitialized = phrase.New("postgresql.uninitialized", "the export has not set up the database yet")
	textOtherCluster  = phrase.New("postgresql.other-cluster", "the database belongs to another cluster, %s (ID %s); give each cluster a database of its own")
	textTakenOver     = phrase.New("postgresql.taken-over", "a restored copy of this cluster (ID %s) has taken over the database; shut down one of the two, or give this one another database")
	textNotOurs       = phrase.New("postgresql.not-ours", "the database is not set up for this cluster and release")
	textUnconfirmed   = phrase.New("postgresql.unconfirmed", "this restored cluster does not write to PostgreSQL until you run muster backup confirm-restore")
	textBehind        = phrase.New("postgresql.behind", "the database lacks messages that were exported earlier")
	textNoPrivilege   = phrase.New("postgresql.no-privilege", "the role cannot create the schema muster; make it the owner of the database")
	textLoss          = phrase.New("postgresql.loss", "PostgreSQL lacks messages that the nodes no longer store, so the export is stopped. Restore a newer backup of the database, or run muster postgresql accept-loss")

	textSearchFailed  = phrase.New("postgresql.search-failed", "PostgreSQL could not be searched: %s. Try again, or diagnose with muster postgresql test")
	textArchiveFailed = phrase.New("postgresql.archive-failed", "older messages are temporarily unavailable; try again later")
	textBlocked       = phrase.New("postgresql.blocked", "the message was not sent because it could not be archived; try again later")

	reasonFailed   = phrase.New("alarm.postgresql-failed.reason", "the export to PostgreSQL fails: %s. Messages stay on the nodes; diagnose with muster postgresql test")
	reasonLag      = phrase.New("alarm.postgresql-lag.reason", "the export to PostgreSQL is more than %s behind, and unexported messages do not expire; see muster postgresql status")
	reasonBlocking = phrase.New("alarm.postgresql-blocking.reason", "messages are rejected because PostgreSQL does not commit them: %s. Diagnose with muster postgresql test, or turn postgresql.blocking off")
	reasonNoServer = phrase.New("alarm.postgresql-failed.no-server", "postgresql.blocking is on, but postgresql.servers is empty, so messages are delivered without a row; set postgresql.servers, or turn postgresql.blocking off")

	textOff          = phrase.New("postgresql.off", "No external database is configured. Set postgresql.servers.")
	textNoNode       = phrase.New("postgresql.no-node", "No node is exporting at the moment. Check the cluster's quorum.")
	textFailing      = phrase.New("postgresql.failing", "The export fails. Messages stay on the nodes until it works again.")
	textRefiling     = phrase.New("postgresql.refiling", "Recovery after a restore, step 1 of 3: returning archives to their owners. The export waits.")
	textUndeleting   = phrase.New("postgresql.undeleting", "Recovery after a restore, step 2 of 3: later deletions are undone up to %s UTC.")
	textReexporting  = phrase.New("postgresql.reexporting", "Recovery after a restore, step 3 of 3: the nodes' messages are exported again up to %s UTC.")
	textCatchingUp   = phrase.New("postgresql.catching-up", "The export is catching up: about %d percent are exported, up to %s UTC.")
	textUpToDate     = phrase.New("postgresql.up-to-date", "The export is up to date.")
	textPasswordSet  = phrase.New("postgresql.password-set", "The PostgreSQL password is set. It is used with postgresql.user.")
	textNoLoss       = phrase.New("postgresql.no-loss", "No messages are missing from PostgreSQL.")
	textLossAccepted = phrase.New("postgresql.loss-accepted", "The loss is accepted. The export resumes with the messages that the nodes still store.")

	textTestPassed   = phrase.New("postgresql.test-passed", "The database is usable on %s.")
	textTestDegraded = phrase.New("postgresql.test-degraded", "The database is usable on %s, but another server failed.")
	textTestFailed   = phrase.New("postgresql.test-failed", "No server has a usable database that accepts writes.")
	textEncrypted    = phrase.New("postgresql.encrypted", "logged in as %s, TLS verified")
	textUnencrypted  = phrase.New("postgresql.unencrypted", "logged in as %s, without TLS")
	textPrimary      = phrase.New("postgresql.primary", "PostgreSQL %s, primary, UTF8")
	textEmpty        = phrase.New("postgresql.empty", "empty; the export will create the schema")
	textSchemaOK     = phrase.New("postgresql.schema-ok", "version %d, owned by this cluster")
)
