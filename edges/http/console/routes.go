package console

// anyRole marks a route that presents no single operation and is open to every role.
const anyRole = ""

// all are the pages and the changes, each with the operation that it presents.
var all []route

func init() { // the handlers show links to one another
	all = []route{
		{"GET " + Root + "{$}", "cluster.status", overview},
		{"GET " + Root + "live", "cluster.events", follow},
		{"POST " + Root + "logout", anyRole, logout},
		{"POST " + Root + "language", anyRole, chooseLanguage},

		{"GET " + Root + "users", "user.list", listUsers},
		{"GET " + Root + "users/new", "user.create", newUser},
		{"POST " + Root + "users/new", "user.create", createUser},
		{"GET " + Root + "import", "user.create", importForm},
		{"POST " + Root + "import", "user.create-check", upload},
		{"GET " + Root + "import/{id}", "user.create", showImport},
		{"POST " + Root + "import/{id}", "user.create", startImport},
		{"GET " + Root + "users/{user}", "user.show", showUser},
		{"GET " + Root + "users/{user}/password", "user.change", userForm("password")},
		{"POST " + Root + "users/{user}/password", "user.change", setPassword},
		{"POST " + Root + "users/{user}/end", "sessions.end", endSessions},
		{"POST " + Root + "users/{user}/access", "user.change", setAccess},
		{"GET " + Root + "users/{user}/edit", "user.change", userForm("edituser")},
		{"POST " + Root + "users/{user}/edit", "user.change", editUser},
		{"POST " + Root + "users/{user}/role", "role.set", setRole},
		{"GET " + Root + "logins", "login.list", showLogins},
		{"POST " + Root + "logins", "login.unlock", unlock},
		{"GET " + Root + "users/{user}/delete", "user.delete", userForm("deleteuser")},
		{"POST " + Root + "users/{user}/delete", "user.delete", deleteUser},

		{"GET " + Root + "nodes", "node.list", showNodes},
		{"GET " + Root + "nodes/{node}", "node.list", showNode},
		{"POST " + Root + "failover", "ha.failover", nodeChange("ha.failover", "node.failedover", failover)},
		{"POST " + Root + "nodes/{node}/failover", "ha.failover", nodeChange("ha.failover", "node.failedover", failover)},
		{"POST " + Root + "nodes/{node}/fallback", "ha.fallback", nodeChange("ha.fallback", "node.back", fallback)},
		{"POST " + Root + "nodes/{node}/site", "node.site", nodeChange("node.site", "node.sitesaved", setSite)},
		{"POST " + Root + "nodes/{node}/publisher", "publisher.move", nodeChange("publisher.move", "node.published", movePublisher)},
		{"POST " + Root + "nodes/{node}/remove", "node.remove", nodeChange("node.remove", "node.removed", removeNode)},
		{"POST " + Root + "nodes/{node}/service", "services.stop", setService},
		{"POST " + Root + "nodes/{node}/override", "override.set", override},
		{"GET " + Root + "invite", "node.token", invite},
		{"POST " + Root + "invite", "node.token", makeInvitation},
		{"POST " + Root + "rebalance", "assign.rebalance", rebalance},
		{"POST " + Root + "version", "cluster.version", raiseVersion},
		{"GET " + Root + "groups", "group.list", showGroups},
		{"POST " + Root + "groups", "group.put", putGroup},
		{"POST " + Root + "groups/mode", "assign.mode", setMode},

		{"GET " + Root + "alarms", "alarm.list", showAlarms},
		{"GET " + Root + "checks", "cluster.status", showChecks},
		{"GET " + Root + "reports", "report.saved", showReports},
		{"POST " + Root + "reports", "report.make", keepReport}, // each kind says which role it needs
		{"GET " + Root + "reports/{name}", "report.make", snapshot(showReport)},
		{"GET " + Root + "reports/compare", "report.compare", snapshot(compareReports)},
		{"GET " + Root + "reports/saved/{id}", "report.get", showKept},
		{"POST " + Root + "reports/saved/{id}/delete", "report.delete", dropReport},
		{"GET " + Root + "audit", "audit.list", showAudit},

		{"GET " + Root + "settings", "settings.list", showSettings},
		{"POST " + Root + "settings", "settings.set", saveSettings},
		{"POST " + Root + "settings/revert", "settings.reset", revertSetting},
		{"GET " + Root + "domains", "domain.list", showDomains},
		{"POST " + Root + "domains", "domain.add", addDomain},
		{"POST " + Root + "domains/remove", "domain.remove", removeDomain},
		{"GET " + Root + "certificates", "certs.list", showCertificates},
		{"POST " + Root + "certificates", "certs.reload", reloadCertificates},
		{"GET " + Root + "certificates/new", "certs.install", newCertificate},
		{"POST " + Root + "certificates/new", "certs.check", uploadCertificate},
		{"GET " + Root + "certificates/new/{id}", "certs.install", showHanded},
		{"POST " + Root + "certificates/new/{id}", "certs.install", installCertificate},
		{"POST " + Root + "certificates/forget", "certs.forget", forgetCertificate},
		{"GET " + Root + "backups", "backup.list", showBackups},
		{"POST " + Root + "backups", "backup.create", makeBackup},
		{"POST " + Root + "backups/write", "backup.write", writeBackup},
		{"POST " + Root + "backups/confirm", "backup.confirm-restore", confirmRestore},
		{"POST " + Root + "backups/daily", "settings.set", setDaily},
		{handBackup, "backup.upload", checkHanded},
		{"GET " + Root + "backups/{node}/{name}", "backup.list", showBackup},
		{"POST " + Root + "backups/{node}/{name}", "backup.start-check", checkBackup},
		{"GET " + Root + "backups/{node}/{name}/file", "backup.send", sendBackup},

		// An operation says itself which role it needs.
		{"GET " + Root + "features", anyRole, showFeatures},
		{"GET " + Root + "features/{name}", anyRole, snapshot(showFeature)},
		{"GET " + Root + "do/{name}", anyRole, snapshot(showOperation)},
		{"POST " + Root + "do/{name}", anyRole, doOperation},
	}
}
