package http

import (
	"context"
	"io"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/model/tracing"
	"muster/monitor"
	"muster/monitor/health"
)

// Users manages users and their contacts.
type Users interface {
	ListUsers(ctx context.Context, prefix, after string, limit int) (adminapi.UserPage, error)
	ShowUser(ctx context.Context, user string) (adminapi.User, error)
	CreateUsers(ctx context.Context, users []adminapi.NewUser) ([]adminapi.Outcome, error)
	ChangeUser(ctx context.Context, user string, c adminapi.UserChange) (adminapi.Done, error)
	DeleteUser(ctx context.Context, user string) (adminapi.Done, error)
	ImportPairs(ctx context.Context, pairs []adminapi.Pair) ([]adminapi.Outcome, error)
	SetNames(ctx context.Context, users []adminapi.Names) ([]adminapi.Outcome, error)
	// These answer as those that write would, and write nothing.
	CheckUsers(ctx context.Context, users []adminapi.NewUser) ([]adminapi.Outcome, error)
	CheckNames(ctx context.Context, users []adminapi.Names) ([]adminapi.Outcome, error)
	CheckPairs(ctx context.Context, pairs []adminapi.Pair) ([]adminapi.Outcome, error)
}

// Logins shows and lifts what keeps people out.
type Logins interface {
	Logins(ctx context.Context) (adminapi.Logins, error)
	// Unlock lets an address or a user in again.
	Unlock(ctx context.Context, subject string) (adminapi.Logins, error)
}

// Messages tells where messages went.
type Messages interface {
	Trace(ctx context.Context, q tracing.TraceQuery) (tracing.Traces, error)
}

// Configuration manages settings and IM domains.
type Configuration interface {
	Settings(ctx context.Context, node string) ([]adminapi.Setting, error)
	SetSetting(ctx context.Context, name string, c adminapi.SettingChange) (adminapi.Done, error)
	ResetSetting(ctx context.Context, name, node string) (adminapi.Done, error)
	Domains(ctx context.Context) ([]string, error)
	AddDomain(ctx context.Context, domain string) (adminapi.Done, error)
	RemoveDomain(ctx context.Context, domain string) (adminapi.Done, error)
}

// Membership manages nodes and the publisher role.
type Membership interface {
	Nodes(ctx context.Context) ([]adminapi.Node, error)
	NewToken(ctx context.Context, life time.Duration) (adminapi.Token, error)
	RemoveNode(ctx context.Context, name string, acceptFileLoss bool) (adminapi.Done, error)
	SetSite(ctx context.Context, node, site string) (adminapi.Done, error)
	MovePublisher(ctx context.Context, name string) (adminapi.Done, error)
	Version(ctx context.Context) (adminapi.ClusterVersion, error)
	RaiseVersion(ctx context.Context) (adminapi.ClusterVersion, error)
}

// Assignment manages redundancy groups and the homes of users.
type Assignment interface {
	Groups(ctx context.Context) ([]adminapi.Group, error)
	PutGroup(ctx context.Context, g adminapi.Group) (adminapi.Done, error)
	RemoveGroup(ctx context.Context, name string) (adminapi.Done, error)
	SetMode(ctx context.Context, mode string) (adminapi.Done, error)
	AssignUsers(ctx context.Context, a adminapi.Assign) (adminapi.Done, error)
	Rebalance(ctx context.Context, stop bool) (adminapi.Done, error)
}

// Availability shows and orders failovers.
type Availability interface {
	HA(ctx context.Context) (adminapi.HA, error)
	Failover(ctx context.Context, node string) (adminapi.Done, error)
	Fallback(ctx context.Context, node string) (adminapi.Done, error)
	// Drain begins or ends moving a node's clients to other nodes.
	Drain(ctx context.Context, node string, on bool) (adminapi.Done, error)
	// Upgrade plans an upgrade to a release, or to the one that is being rolled out if target is "".
	Upgrade(ctx context.Context, target string) (monitor.UpgradePlan, error)
}

// Control manages what runs on this node.
type Control interface {
	Services(ctx context.Context) (adminapi.Services, error)
	SetService(ctx context.Context, name, node string, run bool) (adminapi.Done, error)
	Override(ctx context.Context, node, reason string, life time.Duration) (adminapi.Done, error)
	Alarms(ctx context.Context) (adminapi.Alarms, error)
	Sessions(ctx context.Context, user string, limit int) (adminapi.Sessions, error)
	EndSessions(ctx context.Context, address string) (adminapi.Done, error)
	ReloadCertificates(ctx context.Context) ([]adminapi.Certificate, error)
	// Certificates returns those that each node uses.
	Certificates(ctx context.Context) ([]adminapi.NodeCertificates, error)
	// CertificateNames returns the names that the server certificate needs, the IM domains first.
	CertificateNames(ctx context.Context) ([]string, error)
	// RequestCertificate creates a CSR and stores its private key for InstallCertificate.
	RequestCertificate(ctx context.Context, in adminapi.CertificateRequest) (adminapi.SigningRequest, error)
	// CheckCertificate says what was understood and how clients would take it; nothing is kept.
	CheckCertificate(ctx context.Context, c adminapi.NewCertificate) (adminapi.CheckedCertificate, error)
	// InstallCertificate gives clients a new certificate, on all nodes or one. Connections stay.
	InstallCertificate(ctx context.Context, c adminapi.NewCertificate) (adminapi.CheckedCertificate, error)
	// ForgetCertificate has the files of the bootstrap file count again.
	ForgetCertificate(ctx context.Context, node string) (adminapi.Done, error)
}

// Overview shows the cluster.
type Overview interface {
	Status(ctx context.Context) (adminapi.Status, error)
	Replication(ctx context.Context) (adminapi.Replication, error)
	CompareDigests(ctx context.Context) (adminapi.Digests, error)
	Check(ctx context.Context) (health.Report, error)
	// CheckLogin is Check with a login as the user at every node.
	CheckLogin(ctx context.Context, user, password string) (health.Report, error)
	// CheckHardening tests the items of the hardening guide on every node.
	CheckHardening(ctx context.Context) (health.Report, error)
	// Backup writes a backup. begin hears its size in bytes before the first of them.
	Backup(ctx context.Context, w io.Writer, req adminapi.BackupRequest, begin func(size int64)) error
}

// Operator implements the built-in operations. It neither authorizes nor audits: interfaces reach it through the executor (see Register).
type Operator interface {
	Users
	Logins
	Messages
	Configuration
	Membership
	Assignment
	Availability
	Control
	Overview
}
