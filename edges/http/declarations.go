package http

import (
	"context"
	"strconv"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/monitor"
	"muster/monitor/health"
)

// Operations on users, sessions and logins.
var (
	UserList = declare("user.list", "GET /users", operation.HelpDesk, "List users, ordered by JID.",
		func(ctx context.Context, op Operator, in *adminapi.ListUsers) (adminapi.UserPage, error) {
			return op.ListUsers(ctx, in.Prefix, in.After, in.Limit)
		})
	UserShow = declare("user.show", "GET /users/{user}", operation.HelpDesk, "Show a user with sessions and logins.",
		func(ctx context.Context, op Operator, in *adminapi.ByUser) (adminapi.User, error) {
			return op.ShowUser(ctx, in.User)
		})
	UserCreate      = declare("user.create", "POST /users", operation.Administrator, "Create users.", batch(Operator.CreateUsers), changes)
	UserCreateCheck = declare("user.create-check", "POST /users/check", operation.Administrator, "Validate new users without creating them.", batch(Operator.CheckUsers))
	UserName        = declare("user.name", "POST /users/names", operation.Administrator, "Change display names and email addresses in bulk.", batch(Operator.SetNames), changes)
	UserNameCheck   = declare("user.name-check", "POST /users/names/check", operation.Administrator, "Validate display names and email addresses without saving them.",
		batch(Operator.CheckNames))
	UserChange = declare("user.change", "PATCH /users/{user}", operation.HelpDesk, "Change a user. The fields admin and directory require the administrator role.",
		func(ctx context.Context, op Operator, in *adminapi.ChangeUser) (adminapi.Done, error) {
			return op.ChangeUser(ctx, in.User, in.Body)
		}, changes)
	UserDelete = declare("user.delete", "DELETE /users/{user}", operation.Administrator, "Delete a user. The account can be restored for account.deleted_retention.",
		func(ctx context.Context, op Operator, in *adminapi.ByUser) (adminapi.Done, error) {
			return op.DeleteUser(ctx, in.User)
		}, changes)
	RosterImport      = declare("roster.import", "POST /contacts", operation.Administrator, "Create mutual roster subscriptions.", batch(Operator.ImportPairs), changes)
	RosterImportCheck = declare("roster.import-check", "POST /contacts/check", operation.Administrator, "Validate roster subscriptions without creating them.",
		batch(Operator.CheckPairs))
	SessionsList = declare("sessions.list", "GET /sessions", operation.HelpDesk, "List available sessions.",
		func(ctx context.Context, op Operator, in *adminapi.ListSessions) (adminapi.Sessions, error) {
			return op.Sessions(ctx, in.User, in.Limit)
		})
	SessionsEnd = declare("sessions.end", "DELETE /sessions", operation.HelpDesk, "End one session, or all sessions of a user.",
		func(ctx context.Context, op Operator, in *adminapi.EndSessions) (adminapi.Done, error) {
			return op.EndSessions(ctx, in.Address)
		}, changes)
	LoginList   = declare("login.list", "GET /logins", operation.HelpDesk, "List lockouts and failed logins.", plain(Operator.Logins))
	LoginUnlock = declare("login.unlock", "DELETE /logins/locks", operation.HelpDesk, "Clear the lockouts of a user or IP address.",
		func(ctx context.Context, op Operator, in *adminapi.Unlock) (adminapi.Logins, error) {
			return op.Unlock(ctx, in.Subject)
		}, changes)
	MessageTrace = declare("message.trace", "POST /messages/trace", operation.HelpDesk, "Trace message delivery. Message content is not shown.",
		withBody(Operator.Trace), sensitive)
)

// Operations on settings, domains and certificates.
var (
	SettingsList = declare("settings.list", "GET /settings", operation.Reader, "List all settings with their declarations.",
		func(ctx context.Context, op Operator, in *adminapi.OnNode) ([]adminapi.Setting, error) {
			return op.Settings(ctx, in.Node)
		})
	SettingsGet = declare("settings.get", "GET /settings/{name}", operation.Reader, "Show a setting. The ETag is that of the cluster value, or of the given node's value.",
		getSetting)
	SettingsSet   = declare("settings.set", "PUT /settings/{name}", operation.Administrator, "Change a setting.", setSetting, changes)
	SettingsReset = declare("settings.reset", "DELETE /settings/{name}", operation.Administrator, "Reset a setting to its default.",
		func(ctx context.Context, op Operator, in *adminapi.SettingOnNode) (adminapi.Done, error) {
			return op.ResetSetting(ctx, in.Name, in.Node)
		}, changes)
	DomainList   = declare("domain.list", "GET /domains", operation.Reader, "List the IM domains.", plain(Operator.Domains))
	DomainAdd    = declare("domain.add", "PUT /domains/{name}", operation.Administrator, "Add an IM domain.", byName(Operator.AddDomain), changes)
	DomainRemove = declare("domain.remove", "DELETE /domains/{name}", operation.Administrator, "Remove an IM domain that has no users.", byName(Operator.RemoveDomain), changes)
	CertsList    = declare("certs.list", "GET /certificates", operation.Reader, "List the certificates that each node uses.", plain(Operator.Certificates))
	CertsNames   = declare("certs.names", "GET /certificates/names", operation.Administrator, "List the names that the server certificate needs.", plain(Operator.CertificateNames))
	CertsRequest = declare("certs.request", "POST /certificates/request", operation.Administrator, "Create a certificate signing request (CSR).", withBody(Operator.RequestCertificate), changes)
	CertsCheck   = declare("certs.check", "POST /certificates/check", operation.Administrator, "Validate a certificate without installing it.", withBody(Operator.CheckCertificate))
	CertsInstall = declare("certs.install", "POST /certificates", operation.Administrator, "Install a server certificate on one node or all nodes. Connections stay open.",
		withBody(Operator.InstallCertificate), changes)
	CertsForget = declare("certs.forget", "DELETE /certificates", operation.Administrator, "Revert to the certificate files named in musterd.yaml.",
		func(ctx context.Context, op Operator, in *adminapi.OnNode) (adminapi.Done, error) {
			return op.ForgetCertificate(ctx, in.Node)
		}, changes)
	CertsReload = declare("certs.reload", "POST /certificates/reload", operation.Administrator, "Reload this node's certificate files.", plain(Operator.ReloadCertificates), changes)
)

// Operations on nodes, redundancy groups and user assignment.
var (
	NodeList  = declare("node.list", "GET /nodes", operation.Reader, "List the nodes.", plain(Operator.Nodes))
	NodeToken = declare("node.token", "POST /tokens", operation.Administrator, "Create a join token for a new node.",
		func(ctx context.Context, op Operator, in *adminapi.NewToken) (adminapi.Token, error) {
			return op.NewToken(ctx, in.For)
		}, changes)
	NodeRemove = declare("node.remove", "DELETE /nodes/{name}", operation.Administrator, "Drain a node's uploaded files and remove it permanently. While the drain is running, the answer is 429: repeat the request.",
		func(ctx context.Context, op Operator, in *adminapi.RemoveNode) (adminapi.Done, error) {
			return op.RemoveNode(ctx, in.Name, in.AcceptFileLoss)
		}, changes)
	NodeSite = declare("node.site", "PUT /nodes/{name}/site", operation.Administrator, "Set a node's site (data center). Raft voters, backup nodes and file replicas are spread over the sites.",
		func(ctx context.Context, op Operator, in *adminapi.SetSite) (adminapi.Done, error) {
			if in.Body.Site == nil {
				return adminapi.Done{}, fault.New(fault.BadRequest, "node.site", in.Name, `the field "site" is required; an empty string removes the site`)
			}
			return op.SetSite(ctx, in.Name, *in.Body.Site)
		}, changes)
	NodeDrain = declare("node.drain", "POST /nodes/{name}/drain", operation.Administrator, "Start moving a node's XMPP clients to other nodes. GET /upgrade shows the progress.",
		func(ctx context.Context, op Operator, in *adminapi.ByName) (adminapi.Done, error) {
			return op.Drain(ctx, in.Name, true)
		}, changes)
	NodeDrainCancel = declare("node.drain-cancel", "DELETE /nodes/{name}/drain", operation.Administrator, "End a node's drain, so that it accepts clients again.",
		func(ctx context.Context, op Operator, in *adminapi.ByName) (adminapi.Done, error) {
			return op.Drain(ctx, in.Name, false)
		}, changes)
	UpgradeStatus = declare("upgrade.status", "GET /upgrade", operation.Reader, "Show which node to upgrade next, and which nodes are safe to stop now.",
		func(ctx context.Context, op Operator, in *adminapi.UpgradeTo) (monitor.UpgradePlan, error) {
			return op.Upgrade(ctx, in.To)
		})
	PublisherMove = declare("publisher.move", "PUT /publisher/{name}", operation.Administrator, "Make a node the publisher.", byName(Operator.MovePublisher), changes)
	GroupList     = declare("group.list", "GET /groups", operation.Reader, "List the redundancy groups.", plain(Operator.Groups))
	GroupShow     = declare("group.show", "GET /groups/{name}", operation.Reader, "Show a redundancy group.", showGroup)
	GroupPut      = declare("group.put", "PUT /groups/{name}", operation.Administrator, "Create or change a redundancy group.",
		func(ctx context.Context, op Operator, in *adminapi.PutGroup) (adminapi.Done, error) {
			return op.PutGroup(ctx, adminapi.Group{Name: in.Name, Nodes: in.Body.Nodes, HA: in.Body.HA})
		}, changes)
	GroupRemove = declare("group.remove", "DELETE /groups/{name}", operation.Administrator, "Remove a redundancy group.", byName(Operator.RemoveGroup), changes)
	AssignMode  = declare("assign.mode", "PUT /assignment/mode/{mode}", operation.Administrator, "Set the user assignment mode: balanced, manual or active-standby.",
		func(ctx context.Context, op Operator, in *adminapi.SetMode) (adminapi.Done, error) {
			return op.SetMode(ctx, in.Mode)
		}, changes)
	AssignUser      = declare("assign.user", "POST /assignment/users", operation.Administrator, "Assign users to a home node.", withBody(Operator.AssignUsers), changes)
	AssignRebalance = declare("assign.rebalance", "POST /assignment/rebalance", operation.Administrator, "Rebalance users across the nodes.",
		func(ctx context.Context, op Operator, _ *adminapi.None) (adminapi.Done, error) {
			return op.Rebalance(ctx, false)
		}, changes)
	AssignStop = declare("assign.stop", "DELETE /assignment/rebalance", operation.Administrator, "Stop rebalancing users.",
		func(ctx context.Context, op Operator, _ *adminapi.None) (adminapi.Done, error) {
			return op.Rebalance(ctx, true)
		}, changes, auditedAs("assign.rebalance stop"))
	HAStatus   = declare("ha.status", "GET /ha", operation.Reader, "Show failover states, reasons and history.", plain(Operator.HA))
	HAFailover = declare("ha.failover", "POST /ha/{node}/failover", operation.Administrator, "Fail a node's users over to their backup nodes.",
		func(ctx context.Context, op Operator, in *adminapi.ByNode) (adminapi.Done, error) {
			return op.Failover(ctx, in.Node)
		}, changes)
	HAFallback = declare("ha.fallback", "POST /ha/{node}/fallback", operation.Administrator, "Return a node's users to it.",
		func(ctx context.Context, op Operator, in *adminapi.ByNode) (adminapi.Done, error) {
			return op.Fallback(ctx, in.Node)
		}, changes)
)

// Operations on services and the cluster as a whole.
var (
	ServicesList  = declare("services.list", "GET /services", operation.Reader, "List this node's services.", plain(Operator.Services))
	ServicesStart = declare("services.start", "POST /services/{name}/start", operation.Administrator, "Start a service.",
		func(ctx context.Context, op Operator, in *adminapi.NameOnNode) (adminapi.Done, error) {
			return op.SetService(ctx, in.Name, in.Node, true)
		}, changes)
	ServicesStop = declare("services.stop", "POST /services/{name}/stop", operation.Administrator, "Stop a service.",
		func(ctx context.Context, op Operator, in *adminapi.NameOnNode) (adminapi.Done, error) {
			return op.SetService(ctx, in.Name, in.Node, false)
		}, changes)
	OverrideSet = declare("override.set", "POST /override", operation.Administrator, "Start a node's services although their startup gates are closed.",
		func(ctx context.Context, op Operator, in *adminapi.Override) (adminapi.Done, error) {
			return op.Override(ctx, in.Node, in.Reason, in.For)
		}, changes)
	OverrideEnd = declare("override.end", "DELETE /override", operation.Administrator, "End the override of a node's startup gates.",
		func(ctx context.Context, op Operator, in *adminapi.OnNode) (adminapi.Done, error) {
			return op.Override(ctx, in.Node, "", 0)
		}, changes)
	AlarmList        = declare("alarm.list", "GET /alarms", operation.Reader, "List active and recent alarms.", plain(Operator.Alarms))
	ClusterStatus    = declare("cluster.status", "GET /status", operation.Reader, "Show a summary of the cluster.", plain(Operator.Status))
	SystemCheck      = declare("system.check", "GET /check", operation.Reader, "Run the health checks of the whole cluster and report every node's active alarms.", plain(Operator.Check))
	SystemCheckLogin = declare("system.check-login", "POST /check/login/{user}", operation.HelpDesk, "Run the health checks, and also log in as a user at every node and send a test message.",
		func(ctx context.Context, op Operator, in *adminapi.CheckLogin) (health.Report, error) {
			return op.CheckLogin(ctx, in.User, in.Body.Password)
		}, sensitive)
	SystemCheckHardening = declare("system.check-hardening", "GET /check/hardening", operation.Reader, "Test the hardening of every node: disk encryption, ports, TLS, accounts and audit.",
		plain(Operator.CheckHardening))
	ClusterEvents = declare("cluster.events", "GET /events", operation.Reader, "Stream status, ha and alarms as server-sent events whenever they change. Reconnect when the stream ends.",
		stateEvents, produces(EventStream))
	ClusterVersions = declare("cluster.versions", "GET /version", operation.Reader, "Show the cluster version and what a newer one enables.",
		plain(Operator.Version))
	ClusterVersion     = declare("cluster.version", "POST /version", operation.Administrator, "Raise the cluster version.", plain(Operator.RaiseVersion), changes)
	ReplicationStatus  = declare("replication.status", "GET /replication", operation.Reader, "Show each node's replication state for each log.", plain(Operator.Replication))
	ReplicationCompare = declare("replication.compare", "GET /replication/digests", operation.Reader, "Compare the table digests of all nodes.", plain(Operator.CompareDigests))
	BackupCreate       = declare("backup.create", "POST /backup", operation.Administrator, "Download an encrypted backup.", createBackup, sensitive, produces(octetStream))
)

// plain adapts a method without parameters.
func plain[Out any](method func(Operator, context.Context) (Out, error)) func(context.Context, Operator, *adminapi.None) (Out, error) {
	return func(ctx context.Context, op Operator, _ *adminapi.None) (Out, error) { return method(op, ctx) }
}

// byName adapts a method that takes a name.
func byName[Out any](method func(Operator, context.Context, string) (Out, error)) func(context.Context, Operator, *adminapi.ByName) (Out, error) {
	return func(ctx context.Context, op Operator, in *adminapi.ByName) (Out, error) {
		return method(op, ctx, in.Name)
	}
}

// withBody adapts a method that takes the request body.
func withBody[T, Out any](method func(Operator, context.Context, T) (Out, error)) func(context.Context, Operator, *adminapi.Body[T]) (Out, error) {
	return func(ctx context.Context, op Operator, in *adminapi.Body[T]) (Out, error) {
		return method(op, ctx, in.Body)
	}
}

// batch adapts a method that takes at most adminapi.MaxBatch items.
func batch[T any](method func(Operator, context.Context, []T) ([]adminapi.Outcome, error)) func(context.Context, Operator, *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
	return func(ctx context.Context, op Operator, in *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
		if len(in.Body) > adminapi.MaxBatch {
			return nil, fault.New(fault.TooLarge, "admin.read", "", "the request has too many items; send at most "+strconv.Itoa(adminapi.MaxBatch)+" at a time")
		}
		return method(op, ctx, in.Body)
	}
}

func getSetting(ctx context.Context, op Operator, in *adminapi.SettingOnNode) (adminapi.Setting, error) {
	all, err := op.Settings(ctx, in.Node)
	return one(all, err, "setting", in.Name, func(s adminapi.Setting) string { return s.Name })
}

func setSetting(ctx context.Context, op Operator, in *adminapi.SetSetting) (adminapi.Done, error) {
	if _, ok := ConditionOf(ctx); ok && in.Body.Node != in.TagNode {
		return adminapi.Done{}, fault.New(fault.BadRequest, "admin.match", in.Body.Node, "with If-Match, the URL must also name the node: ?node="+in.Body.Node)
	}
	return op.SetSetting(ctx, in.Name, in.Body)
}

func showGroup(ctx context.Context, op Operator, in *adminapi.ByName) (adminapi.Group, error) {
	all, err := op.Groups(ctx)
	return one(all, err, "group", in.Name, func(g adminapi.Group) string { return g.Name })
}

func createBackup(ctx context.Context, op Operator, in *adminapi.CreateBackup) (adminapi.None, error) {
	return adminapi.None{}, op.Backup(ctx, in.To, in.Body, in.To.SetSize)
}

// one returns the thing of that name of a list.
func one[T any](all []T, err error, kind, name string, of func(T) string) (none T, _ error) {
	for _, t := range all {
		if err == nil && of(t) == name {
			return t, nil
		}
	}
	if err == nil {
		err = fault.New(fault.NotFound, "admin."+kind, name, "there is no "+kind+" "+name)
	}
	return none, err
}

// stateEvents are what programs hear of the cluster: how it is, its alarms, and its failovers.
func stateEvents(ctx context.Context, op Operator, _ *adminapi.None) ([]Event, error) {
	status, err := op.Status(ctx)
	if err != nil {
		return nil, err
	}
	alarms, err := op.Alarms(ctx)
	if err != nil {
		return nil, err
	}
	ha, err := op.HA(ctx)
	ha.Time = time.Time{} // it always moves
	return []Event{{"alarms", alarms}, {"ha", ha}, {"status", status}}, err
}
