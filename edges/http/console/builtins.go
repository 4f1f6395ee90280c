package console

import (
	"muster/edges/http/adminapi"
	"muster/internal/model/tracing"
	"muster/internal/operation"
	"muster/monitor"
	"muster/monitor/health"
)

// The built-in operations that pages use. An edge cannot import their declarations in cmd/internal/node/operate;
// TestReferences in cmd/muster compares the two.
var (
	opAlarmList            = operation.Refer[operation.None, adminapi.Alarms]("alarm.list")
	opAssignMode           = operation.Refer[adminapi.SetMode, adminapi.Done]("assign.mode")
	opAssignRebalance      = operation.Refer[operation.None, adminapi.Done]("assign.rebalance")
	opAssignStop           = operation.Refer[operation.None, adminapi.Done]("assign.stop")
	opBackupCreate         = operation.Refer[adminapi.CreateBackup, operation.None]("backup.create")
	opCertsCheck           = operation.Refer[adminapi.Body[adminapi.NewCertificate], adminapi.CheckedCertificate]("certs.check")
	opCertsForget          = operation.Refer[adminapi.OnNode, adminapi.Done]("certs.forget")
	opCertsInstall         = operation.Refer[adminapi.Body[adminapi.NewCertificate], adminapi.CheckedCertificate]("certs.install")
	opCertsNames           = operation.Refer[operation.None, []string]("certs.names")
	opCertsReload          = operation.Refer[operation.None, []adminapi.Certificate]("certs.reload")
	opCertsRequest         = operation.Refer[adminapi.Body[adminapi.CertificateRequest], adminapi.SigningRequest]("certs.request")
	opClusterStatus        = operation.Refer[operation.None, adminapi.Status]("cluster.status")
	opClusterVersion       = operation.Refer[operation.None, adminapi.ClusterVersion]("cluster.version")
	opClusterVersions      = operation.Refer[operation.None, adminapi.ClusterVersion]("cluster.versions")
	opDomainAdd            = operation.Refer[adminapi.ByName, adminapi.Done]("domain.add")
	opDomainRemove         = operation.Refer[adminapi.ByName, adminapi.Done]("domain.remove")
	opGroupList            = operation.Refer[operation.None, []adminapi.Group]("group.list")
	opGroupPut             = operation.Refer[adminapi.PutGroup, adminapi.Done]("group.put")
	opGroupRemove          = operation.Refer[adminapi.ByName, adminapi.Done]("group.remove")
	opHAFailover           = operation.Refer[adminapi.ByNode, adminapi.Done]("ha.failover")
	opHAFallback           = operation.Refer[adminapi.ByNode, adminapi.Done]("ha.fallback")
	opHAStatus             = operation.Refer[operation.None, adminapi.HA]("ha.status")
	opLoginList            = operation.Refer[operation.None, adminapi.Logins]("login.list")
	opLoginUnlock          = operation.Refer[adminapi.Unlock, adminapi.Logins]("login.unlock")
	opNodeDrain            = operation.Refer[adminapi.ByName, adminapi.Done]("node.drain")
	opNodeDrainCancel      = operation.Refer[adminapi.ByName, adminapi.Done]("node.drain-cancel")
	opNodeList             = operation.Refer[operation.None, []adminapi.Node]("node.list")
	opNodeRemove           = operation.Refer[adminapi.RemoveNode, adminapi.Done]("node.remove")
	opNodeSite             = operation.Refer[adminapi.SetSite, adminapi.Done]("node.site")
	opNodeToken            = operation.Refer[adminapi.NewToken, adminapi.Token]("node.token")
	opOverrideSet          = operation.Refer[adminapi.Override, adminapi.Done]("override.set")
	opPublisherMove        = operation.Refer[adminapi.ByName, adminapi.Done]("publisher.move")
	opServicesStart        = operation.Refer[adminapi.NameOnNode, adminapi.Done]("services.start")
	opServicesStop         = operation.Refer[adminapi.NameOnNode, adminapi.Done]("services.stop")
	opSessionsEnd          = operation.Refer[adminapi.EndSessions, adminapi.Done]("sessions.end")
	opSessionsList         = operation.Refer[adminapi.ListSessions, adminapi.Sessions]("sessions.list")
	opSettingsList         = operation.Refer[adminapi.OnNode, []adminapi.Setting]("settings.list")
	opSettingsReset        = operation.Refer[adminapi.SettingOnNode, adminapi.Done]("settings.reset")
	opSettingsSet          = operation.Refer[adminapi.SetSetting, adminapi.Done]("settings.set")
	opSystemCheck          = operation.Refer[operation.None, health.Report]("system.check")
	opSystemCheckHardening = operation.Refer[operation.None, health.Report]("system.check-hardening")
	opSystemCheckLogin     = operation.Refer[adminapi.CheckLogin, health.Report]("system.check-login")
	opUpgradeStatus        = operation.Refer[adminapi.UpgradeTo, monitor.UpgradePlan]("upgrade.status")
	opUserChange           = operation.Refer[adminapi.ChangeUser, adminapi.Done]("user.change")
	opUserCreate           = operation.Refer[adminapi.Body[[]adminapi.NewUser], adminapi.Outcomes]("user.create")
	opUserDelete           = operation.Refer[adminapi.ByUser, adminapi.Done]("user.delete")
	opUserShow             = operation.Refer[adminapi.ByUser, adminapi.User]("user.show")

	opMessageTrace            = operation.Refer[adminapi.Body[tracing.TraceQuery], tracing.Traces]("message.trace")
	opRecommendationApply     = operation.Refer[adminapi.ChooseRecommendations, adminapi.Done]("recommendation.apply")
	opRecommendationDismiss   = operation.Refer[adminapi.ChooseRecommendations, adminapi.Done]("recommendation.dismiss")
	opRecommendationEmployees = operation.Refer[operation.None, []adminapi.Recommendation]("recommendation.employees")
	opRecommendationList      = operation.Refer[operation.None, []adminapi.Recommendation]("recommendation.list")
	opRecommendationRestore   = operation.Refer[adminapi.ChooseRecommendations, adminapi.Done]("recommendation.restore")
)
