package site

import "strings"

const (
	inGrowthBenchmark = "belongs to the backups, which make bench NAME=growth measures"
	hasNoRoute        = "has no route in the REST API" // some of these are declared only on a running node
)

// skipped has the reason why an operation is not measured.
var skipped = byOperation(map[string]string{
	inGrowthBenchmark: `backup.check backup.confirm-restore backup.create backup.delete backup.expire backup.init backup.send
		backup.start-check backup.upload backup.write`,

	"stores or deletes one secret": `acme.secret alarm.forget alarm.secret backup.forget backup.forget-secret backup.passphrase backup.secret
		calendar.password calls.meeting-secret calls.secret directory.password file.forget file.secret integration.proxy-password
		journal.password postgresql.password sync.password`,

	"needs a second node": `ha.failover ha.fallback node.drain node.drain-cancel node.remove node.site publisher.move`,

	"needs a peer cluster": `move.cancel peer.add peer.invite peer.remove peer.rotate-ca peer.sync user.move`,

	"needs a node of an earlier release": `cluster.version upgrade.postpone`,

	"needs CUCM": `callcontrol.dial callcontrol.hangup scheme.bind sync.confirm sync.connect sync.disconnect sync.forget sync.now
		sync.profile sync.resolve`,

	"needs a system that the site lacks": `acme.renew alarm.test federation.test file.release file.test file.test-bucket
		integration.resume journal.send journal.skip postgresql.accept-loss siem.accept-loss sipfederation.add-users sipfederation.remove-users
		sso.disable sso.enable sso.import sso.metadata sso.recovery sso.remove sso.test-login`,

	"needs an object that the site lacks": `application.logout compliance.approve compliance.reject directory.accept
		pubsub.service-affiliation pubsub.service-delete pubsub.service-show report.close totp.reset`,

	"would change the site for the other rows": `certs.check certs.forget certs.install certs.request directory.connect file.delete
		override.end override.set scheme.change services.start services.stop`,

	"is measured by make bench NAME=cisco": `cisco.import cisco.import-check cisco.import-file`,

	"is measured by make bench NAME=compliance": `compliance.download`,

	"is measured as the import of rooms": `room.import`,

	"is an event stream without an end": `cluster.events`,

	hasNoRoute: `cluster.diagnose cluster.statistics message.announce user.select user.summary`,
})

func byOperation(byReason map[string]string) map[string]string {
	reasons := map[string]string{}
	for reason, names := range byReason {
		for name := range strings.FieldsSeq(names) {
			reasons[name] = reason
		}
	}
	return reasons
}
