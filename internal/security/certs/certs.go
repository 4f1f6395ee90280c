// Package certs loads and reloads the server's TLS certificates. A Source reads certificate and key files in the
// formats that CAs deliver, watches them, and gives TLS listeners the latest valid pair, so a renewal needs no restart
// and drops no connection. The edges and the node's HTTPS listener use it. The package also generates certificates for
// `make run` and tests.
//
// Invariants: a certificate and its key are replaced atomically; if the new files are unusable, or would replace a
// currently valid certificate with an invalid one, the old pair stays in use and Status reports the problem.
package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
)

// PollInterval is how often a Source looks whether its files changed.
const PollInterval = 2 * time.Second

// Source serves the certificate of a pair of files. Its methods may be called from any goroutine.
type Source struct {
	files   Files
	logger  *slog.Logger
	current atomic.Pointer[loaded]

	mu     sync.Mutex // held while loading
	given  *Given     // what counts in place of the files, unless they are newer; nil: nothing
	seen   stamp      // of the files at the last try
	again  time.Time  // when the same files may be good; zero if they will not
	failed failure
}

type loaded struct {
	file  string // where it is from, for people
	cert  *tls.Certificate
	at    time.Time
	notes []string
}

type failure struct {
	text string
	at   time.Time
}

// stamp tells whether one of the files changed.
type stamp [3]struct {
	time time.Time
	size int64
}

// Open loads the pair. The error is a fault that names the file and the remedy.
func Open(f Files, logger *slog.Logger) (*Source, error) { return OpenOr(f, nil, logger) }

// OpenOr is Open, but begins with fallback, if there is one, when the files are unusable. Status then reports why.
func OpenOr(f Files, fallback *Given, logger *slog.Logger) (*Source, error) {
	s := &Source{files: f, logger: logger}
	if err := s.Reload(); err != nil {
		if fallback == nil {
			return nil, err
		}
		cert, notes, unreadable := fallback.read()
		if unreadable != nil || s.adopt(fallback.Name, cert, notes) != nil {
			return nil, err
		}
	}

	for _, n := range s.current.Load().notes {
		s.log(slog.LevelInfo, "certificate_unusual", "note", n)
	}
	return s, nil
}

// Static returns a source of one certificate that never changes, for tests and generated clusters.
func Static(cert tls.Certificate) (*Source, error) {
	s := &Source{}
	if err := s.adopt("", cert, nil); err != nil {
		return nil, err
	}
	return s, nil
}

// GetCertificate is for tls.Config.GetCertificate.
func (s *Source) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return s.Certificate(), nil
}

// Certificate returns the pair in use; its Leaf is parsed.
func (s *Source) Certificate() *tls.Certificate { return s.current.Load().cert }

// Reload reads the files now. On an error the old pair stays in use.
func (s *Source) Reload() error {
	if s.files.Cert == "" {
		return nil // static
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen, s.again = s.stat(), time.Time{}
	from, read := s.files.Cert, s.files.read
	if g := s.given; g != nil && (!s.seen.latest().After(g.At) || s.files.temporary()) {
		from, read = g.Name, g.read
	}
	cert, notes, err := read()
	if err == nil {
		err = s.worse(from, cert.Leaf, time.Now())
	}
	if err == nil {
		err = s.adopt(from, cert, notes)
	}
	if err != nil {
		if old := s.current.Load(); old != nil {
			err = &fault.Error{Code: fault.CodeOf(err), Op: "certs.reload", Subject: from, Err: err,
				Text: textCertificatePreviousInUse.Text(fault.Public(err), day(old.cert.Leaf.NotAfter))}
		}
		s.failed = failure{text: fault.Public(err), at: time.Now()}
		return err
	}
	s.failed = failure{}
	return nil
}

// worse refuses a certificate that is not valid now if the one in use is.
func (s *Source) worse(from string, leaf *x509.Certificate, now time.Time) error {
	valid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && now.Before(c.NotAfter) }
	old := s.current.Load()
	switch {
	case old == nil || valid(leaf) || !valid(old.cert.Leaf):
		return nil
	case now.Before(leaf.NotBefore):
		s.again = leaf.NotBefore
		return unusable(from, "contains a certificate that is not valid until "+leaf.NotBefore.Local().Format(time.DateTime)+" and will be used from then: check the system clock", nil)
	}
	return unusable(from, "contains a certificate that expired on "+day(leaf.NotAfter)+": install the renewed one", nil)
}

func day(t time.Time) string { return t.Local().Format(time.DateOnly) }

func unusable(file, text string, cause error) error {
	return &fault.Error{Code: fault.BadRequest, Op: "certs.load", Subject: file, Text: file + " " + text, Err: cause}
}

func (s *Source) adopt(from string, cert tls.Certificate, notes []string) error {
	if cert.Leaf == nil {
		leaf, err := x509.ParseCertificate(cert.Certificate[0])
		if err != nil {
			return unusable(from, "holds a certificate that cannot be parsed", err)
		}
		cert.Leaf = leaf
	}
	s.current.Store(&loaded{file: from, cert: &cert, at: time.Now(), notes: notes})
	return nil
}

// poll reloads if the files changed since the last try.
func (s *Source) poll() {
	s.mu.Lock()
	changed := s.files.Cert != "" && (s.stat() != s.seen || !s.again.IsZero() && !time.Now().Before(s.again))
	s.mu.Unlock()
	if !changed {
		return
	}
	if err := s.Reload(); err != nil {
		s.log(slog.LevelError, "certificate_reload_failed", "file", s.files.Cert, "error", err.Error())
		return
	}
	s.log(slog.LevelInfo, "certificate_reloaded", "file", s.files.Cert, "not_after", s.Certificate().Leaf.NotAfter)
}

func (s *Source) log(level slog.Level, msg string, args ...any) {
	if s.logger != nil {
		s.logger.Log(context.Background(), level, msg, args...)
	}
}

func (s *Source) stat() stamp {
	var out stamp
	for i, name := range []string{s.files.Cert, s.files.Key, s.files.Passphrase} {
		if info, err := os.Stat(name); err == nil {
			out[i].time, out[i].size = info.ModTime(), info.Size()
		}
	}
	return out
}

// latest is when one of the files was changed last.
func (s stamp) latest() (t time.Time) {
	for _, one := range s {
		if one.time.After(t) {
			t = one.time
		}
	}
	return t
}

// Status says what a source serves and what is wrong with its files.
type Status struct {
	File     string    `json:"file,omitempty"`
	Given    bool      `json:"given,omitempty"` // administrators gave it; it is not from the source's files
	Subject  string    `json:"subject"`
	Names    []string  `json:"names"`
	NotAfter time.Time `json:"notAfter"`
	Loaded   time.Time `json:"loaded"`
	Error    string    `json:"error,omitempty"`   // why the files of now are not in use
	ErrorAt  time.Time `json:"errorAt,omitzero"`  // when they were tried
	Warning  string    `json:"warning,omitempty"` // expiry, by the alarm steps
	Notes    []string  `json:"notes,omitempty"`   // what was unusual about the files, and is right in what clients see
}

// alarmDays are the steps at which a certificate's expiry is warned of, in days (reliability-security section 3).
var alarmDays = []int{1, 7, 14, 30}

// Status returns the state of the source at the time now.
func (s *Source) Status(now time.Time) Status {
	l := s.current.Load()
	leaf := l.cert.Leaf
	st := Status{File: l.file, Subject: leaf.Subject.String(), NotAfter: leaf.NotAfter, Loaded: l.at, Warning: warning(leaf, now), Notes: l.notes}
	st.Names = append(st.Names, leaf.DNSNames...)
	for _, ip := range leaf.IPAddresses {
		st.Names = append(st.Names, ip.String())
	}
	st.Given = l.file != s.files.Cert
	s.mu.Lock()
	st.Error, st.ErrorAt = s.failed.text, s.failed.at
	s.mu.Unlock()
	return st
}

func warning(leaf *x509.Certificate, now time.Time) string {
	left := leaf.NotAfter.Sub(now)
	if left <= 0 {
		return "the certificate has expired"
	}
	for _, days := range alarmDays {
		if left <= time.Duration(days)*24*time.Hour {
			return "the certificate expires within " + plural(days)
		}
	}
	return ""
}
