package tlssecurity

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/security/certs"
	"muster/internal/security/crl"
	"muster/router"
	"muster/router/jobs"
)

const (
	pollEvery  = 5 * time.Second // how often a source is looked at
	retryEvery = time.Minute     // between downloads of a CRL that is stale, or will be within renewLead
	renewLead  = 5 * time.Minute
)

// loader keeps the node's TLS policy supplied with the CRLs of tls.crls.
type loader struct {
	state  fsm.Reader
	node   uint32
	live   *config.Live
	hub    *outside.Hub
	cache  cache
	logger *slog.Logger
	wake   jobs.Signal

	applying sync.Mutex // orders the changes of the policy, without holding mu while connections are closed

	mu      sync.Mutex
	cas     []*x509.Certificate
	sources map[string]*source
}

// source is the state of one file or URL.
type source struct {
	lists   []*crl.List // the last that were accepted
	earlier []*crl.List // replaced delta CRLs, in force until the base CRL has caught up
	version version     // of a file, when it was last read
	loaded  time.Time   // of the last success
	err     error       // of the last attempt
	failing time.Time   // since when attempts fail

	requested, served int // reloads: one is pending while they differ
}

func newLoader(state fsm.Reader, node uint32, live *config.Live, env router.Env, logger *slog.Logger) *loader {
	return &loader{state: state, node: node, live: live, hub: env.Outside, cache: cache{env.FS, env.DataDir}, logger: logger,
		wake: jobs.NewSignal(), sources: map[string]*source{}}
}

// configure follows the settings, and returns the sources. A new source starts with its cached CRLs.
func (l *loader) configure() []string {
	names := strings.Fields(l.live.String(setSources))
	if me, _ := cluster.NodeByID(l.state, l.node); me.Witness { // it serves no peers, and need not reach the sources
		names = nil
	}
	var cas []*x509.Certificate
	if len(names) > 0 {
		cas = configuredCAs(l.state)
	}
	l.mu.Lock()
	changed := !slices.EqualFunc(cas, l.cas, (*x509.Certificate).Equal)
	l.cas = cas
	for _, s := range l.sources { // order: independent
		if changed {
			s.requested++
		}
	}
	for name := range l.sources { // order: independent
		if !slices.Contains(names, name) {
			delete(l.sources, name)
			l.cache.remove(name)
			changed = true
		}
	}
	for _, name := range names {
		if l.sources[name] == nil {
			lists, _ := crl.Parse(l.cache.read(name), cas) // without a usable copy, the first load decides
			l.sources[name], changed = &source{lists: lists, requested: 1}, true
		}
	}
	l.mu.Unlock()
	if changed {
		l.apply()
	}
	return names
}

// configuredCAs returns the certificates of all CA settings.
func configuredCAs(r fsm.Reader) (all []*x509.Certificate) {
	for _, d := range config.All() {
		if config.IsCertificates(d.Name) {
			value, _, _ := config.Effective(r, d.Name, 0)
			all = append(all, certs.Trusted(value)...)
		}
	}
	return all
}

// jobs returns a job for each source, so that a slow server delays no other.
func (l *loader) jobs() map[string]jobs.Job {
	all := map[string]jobs.Job{}
	for _, name := range l.configure() {
		all[name] = jobs.Job{Name: name, Every: pollEvery, Event: "crl_load_failed", Attrs: []any{"source", name}, OwnAlarm: true,
			Step: func(ctx context.Context) (bool, error) { return false, l.load(ctx, name) }}
	}
	return all
}

// requestReload has all sources loaded soon.
func (l *loader) requestReload() {
	l.configure() // the job may not have seen the latest setting
	l.mu.Lock()
	for _, s := range l.sources { // order: independent
		s.requested++
	}
	l.mu.Unlock()
	l.wake.Send()
}

// due reports whether a source needs loading.
func (l *loader) due(name string, s source) bool {
	switch age := time.Since(s.loaded); {
	case s.requested != s.served || s.err != nil: // the job runner paces the retries
		return true
	case isFile(name):
		return versionOf(name) != s.version
	case age >= l.live.Duration(setRefresh):
		return true
	default:
		expiring := slices.ContainsFunc(s.lists, func(list *crl.List) bool { return list.Stale(time.Now().Add(renewLead)) })
		return age >= retryEvery && (expiring || l.behindDelta(s))
	}
}

// load reads a source if it is due, and puts its CRLs in force.
func (l *loader) load(ctx context.Context, name string) error {
	l.mu.Lock()
	s, cas := l.sources[name], l.cas
	var before source
	if s != nil {
		before = *s
	}
	l.mu.Unlock()
	if s == nil || !l.due(name, before) {
		return jobs.ErrSkipped
	}
	data, version, err := l.fetch(ctx, name)
	var lists []*crl.List
	if err == nil {
		lists, err = crl.Parse(data, cas)
	}
	if err == nil {
		err = checkNotOlder(lists, before.lists)
	}
	if err == nil {
		l.mu.Lock()
		s.lists, s.version, s.loaded = lists, version, time.Now()
		earlier := l.stillNeeded(lists, slices.Concat(before.earlier, before.lists))
		s.earlier = earlier
		l.mu.Unlock()
		l.apply()

		if len(earlier) > 0 { // they must survive a restart too
			data = crl.PEM(slices.Concat(earlier, lists))
		}
		if !bytes.Equal(data, l.cache.read(name)) {
			l.logger.Info("crl_loaded", "source", name)
			err = l.cache.write(name, data)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.err == nil {
		s.failing = time.Now()
	}
	s.err, s.served = err, before.requested
	return err
}

// checkNotOlder refuses a replayed CRL, which would reinstate revoked certificates.
func checkNotOlder(lists, held []*crl.List) error {
	for _, old := range held {
		same := slices.DeleteFunc(slices.Clone(lists), func(l *crl.List) bool { return !l.SameIssuer(old) })
		if len(same) > 0 && !old.IsDelta() {
			same = slices.DeleteFunc(same, (*crl.List).IsDelta)
			if len(same) == 0 {
				return errors.New("it is a delta CRL in place of the base CRL that is in force; list both in tls.crls")
			}
		}
		if len(same) > 0 && !slices.ContainsFunc(same, func(l *crl.List) bool { return !l.Precedes(old) }) {
			return fmt.Errorf("it is older than the CRL of %s that is in force; publish the CA's latest CRL", old.ThisUpdate.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// apply passes the CRLs of all sources to the TLS policy.
func (l *loader) apply() {
	l.applying.Lock()
	defer l.applying.Unlock()
	l.mu.Lock()
	lists, cas := l.inForce(), l.cas
	l.mu.Unlock()
	l.live.TLS().SetCRLs(crl.NewSet(lists, cas), func(peer net.Addr, why error) {
		l.logger.Warn("tls_connection_revoked", "peer", peer, "reason", why)
	})
}

// inForce returns the CRLs of all sources. The caller holds mu.
func (l *loader) inForce() (all []*crl.List) {
	for _, s := range l.sources { // order: independent
		all = slices.Concat(all, s.lists, s.earlier)
	}
	return all
}

// sourceStatus is a copy of a source.
type sourceStatus struct {
	name string
	source

	lacksBase, lacksDelta bool // of one of its lists, in all sources
}

// snapshot returns the sources in order of name.
func (l *loader) snapshot() (all []sourceStatus) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lists := l.inForce()
	for _, name := range slices.Sorted(maps.Keys(l.sources)) {
		s := sourceStatus{name: name, source: *l.sources[name]}
		for _, list := range s.lists {
			s.lacksBase = s.lacksBase || list.LacksBase(lists)
			s.lacksDelta = s.lacksDelta || list.LacksDelta(lists)
		}
		all = append(all, s)
	}
	return all
}
