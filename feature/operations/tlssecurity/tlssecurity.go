// Package tlssecurity loads certificate revocation lists (CRLs) into the node's TLS policy, and reports on that policy:
// muster status tls, health checks, alarms and metrics.
//
// Callers: cmd/internal/modules lists it. Package tlspolicy enforces the profile and the CRLs.
//
// Invariants: each node loads every source itself. Its last verified CRLs stay in force, also through a restart, until
// they are replaced or the source is removed from tls.crls.
package tlssecurity

import (
	"errors"
	"net/url"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const maxSources = 32 // each may hold maxBytes

var (
	setSources = config.String("tls.crls", "", checkSources, config.Cluster,
		"Certificate revocation lists (PEM or DER), as http or https URLs, or absolute paths that exist on every node. TLS peers with a listed certificate are refused and disconnected. Empty: revocation is not checked.").List(config.Spaces)
	setRefresh = config.Duration("tls.crl_refresh", time.Hour, time.Minute, 7*24*time.Hour, config.Cluster,
		"Interval at which each node downloads the URLs in tls.crls. Files are reloaded when they change.")
	_ = config.Certificates("tls.crl_issuers",
		"CA certificates (PEM) that verify the signatures of CRLs, in addition to those in all other CA settings. They authenticate no peer. Empty: none in addition.")
)

func checkSources(value string) error {
	names := strings.Fields(value)
	if len(names) > maxSources {
		return errors.New("must list at most 32 files and URLs")
	}
	for _, name := range names {
		if isFile(name) {
			continue
		}
		if u, err := url.Parse(name); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
			return errors.New("must list absolute paths, or http or https URLs without credentials")
		}
	}
	return nil
}

func isFile(source string) bool { return strings.HasPrefix(source, "/") }

// Feature manages CRLs and reports on the TLS policy.
type Feature struct {
	r    *router.Router
	crls *loader
}

var (
	_ operation.Declarer = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ health.Checker     = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	f.crls = newLoader(f.r.State(), f.r.Node(), f.r.Live(), reg.Env(), f.r.Logger())
	f.crls.configure() // before any listener opens
	reg.Schedule(router.Job{Name: "crls", Where: jobs.EveryNode, Keys: f.crls.jobs, Every: time.Minute, Tables: []fsm.AnyTable{config.SettingTable}, Wake: f.crls.wake})
	reg.OnCallNode(askStatus, f.answerStatus)
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("tls.status", operation.HelpDesk, "Show the TLS profile, the clients and servers that a stricter one would lock out, and each node's certificate revocation lists (CRLs).", f.status),
		operation.New("tls.refresh", operation.Administrator, "Reload the certificate revocation lists (CRLs) on all nodes now, and disconnect the peers that they revoke.", f.refresh, operation.Changes),
	}
}
