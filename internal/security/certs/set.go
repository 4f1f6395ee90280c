package certs

import (
	"context"
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
)

// Set is all certificates that a node shows: one for everybody, and those of single
// domains from the files of a folder. Each connection gets the one that names the
// domain it is for. Files may come, change and go while the server runs.
type Set struct {
	main   *Source
	folder string
	logger *slog.Logger
	others atomic.Pointer[[]*Source]

	mu       sync.Mutex
	refused  map[Files]refusal // that were never good, as they were at the last try
	unlisted failure           // why the folder cannot be read
}

type refusal struct {
	seen stamp
	failure
}

// NewSet returns main with what the folder holds; "" for no folder. What cannot be used there shows in Refused.
func NewSet(main *Source, folder string, logger *slog.Logger) *Set {
	s := &Set{main: main, folder: folder, logger: logger, refused: map[Files]refusal{}}
	s.others.Store(&[]*Source{})
	s.look(false)
	return s
}

// GetCertificate is for tls.Config.GetCertificate.
func (s *Set) GetCertificate(h *tls.ClientHelloInfo) (*tls.Certificate, error) {
	return s.For(h.ServerName), nil
}

// Certificate returns the pair for those whom no other is for.
func (s *Set) Certificate() *tls.Certificate { return s.main.Certificate() }

// For returns the pair for a domain: a valid one that names it, best by itself and in the folder; else the one for everybody.
func (s *Set) For(domain string) *tls.Certificate {
	best, rank := s.main.Certificate(), 0
	others := *s.others.Load()
	if len(others) == 0 || domain == "" {
		return best
	}
	domain = jid.ASCIIDomain(domain)
	now := time.Now()
	for i, one := range append([]*Source{s.main}, others...) {
		c := one.Certificate()
		if !canServe(c.Leaf, domain) {
			continue
		}
		r := 1
		if now.After(c.Leaf.NotBefore) && now.Before(c.Leaf.NotAfter) {
			r += 4
		}
		if slices.ContainsFunc(c.Leaf.DNSNames, func(name string) bool { return strings.EqualFold(name, domain) }) {
			r += 2
		}
		if i > 0 {
			r++
		}
		if r > rank {
			best, rank = c, r
		}
	}
	return best
}

// Sources returns the certificates in use, that for everybody first.
func (s *Set) Sources() []*Source { return append([]*Source{s.main}, *s.others.Load()...) }

// Refused is a certificate of the folder that was never good.
type Refused struct {
	File, Reason string
	At           time.Time
}

// Refused returns what of the folder cannot be used.
func (s *Set) Refused() (all []Refused) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unlisted.text != "" {
		all = append(all, Refused{s.folder, s.unlisted.text, s.unlisted.at})
	}
	for files, r := range s.refused { // order: sorted below
		all = append(all, Refused{files.Cert, r.text, r.at})
	}
	slices.SortFunc(all, func(a, b Refused) int { return strings.Compare(a.File, b.File) })
	return all
}

// Reload reads all files now. The error is that of the first that cannot be used; what it was in place of stays.
func (s *Set) Reload() error {
	err := s.main.Reload()
	for _, one := range *s.others.Load() {
		if bad := one.Reload(); err == nil && !one.gone() {
			err = bad
		}
	}
	s.look(true)
	if bad := s.Refused(); err == nil && len(bad) > 0 {
		err = fault.New(fault.BadRequest, "certs.reload", bad[0].File, bad[0].Reason)
	}
	return err
}

// Run watches the files until ctx ends.
func (s *Set) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-pause.Tick(PollInterval):
			s.main.poll()
			for _, one := range *s.others.Load() {
				if !one.gone() {
					one.poll()
				}
			}
			s.look(false)
		}
	}
}

// gone reports whether the certificate's file was taken away.
func (s *Source) gone() bool {
	_, err := os.Stat(s.files.Cert)
	return os.IsNotExist(err)
}

// look takes up what is new in the folder and drops what is gone; again: also what was refused and has not changed.
func (s *Set) look(again bool) {
	if s.folder == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pairs, err := pairsIn(s.folder)
	if err != nil {
		if s.unlisted.text == "" {
			s.unlisted = failure{fault.Public(err), time.Now()}
			s.main.log(slog.LevelError, "certificate_reload_failed", "file", s.folder, "error", fault.Public(err))
		}
		return // what was there stays in use
	}
	s.unlisted = failure{}
	old := *s.others.Load()
	var now []*Source
	refused := map[Files]refusal{}
	for _, files := range pairs {
		if i := slices.IndexFunc(old, func(o *Source) bool { return o.files == files }); i >= 0 {
			now = append(now, old[i])
			continue
		}
		one := &Source{files: files, logger: s.logger}
		if before, ok := s.refused[files]; ok && !again && before.seen == one.stat() {
			refused[files] = before
			continue
		}
		if err := one.Reload(); err != nil {
			refused[files] = refusal{one.seen, one.failed}
			one.log(slog.LevelError, "certificate_reload_failed", "file", files.Cert, "error", one.failed.text)
			continue
		}
		one.log(slog.LevelInfo, "certificate_added", "file", files.Cert, "names", one.Certificate().Leaf.DNSNames, "not_after", one.Certificate().Leaf.NotAfter)
		now = append(now, one)
	}
	for _, one := range old {
		if !slices.Contains(now, one) {
			one.log(slog.LevelInfo, "certificate_dropped", "file", one.files.Cert)
		}
	}
	s.refused = refused
	s.others.Store(&now)
}

// maxPairs bounds the certificates of a folder.
const maxPairs = 1000

// pairsIn finds the certificates of a folder: NAME.crt, .pem, .cer, .der, .p7b, .pfx or .p12, with NAME.key and NAME.pass if they
// need them; and in folders below it fullchain.pem with privkey.pem, as certbot writes them.
func pairsIn(folder string) (all []Files, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, unusable(folder, "cannot be read: check that certificates.folder exists and that the server's user may read it", err)
	}
	exists := func(name string) string {
		if _, err := os.Stat(name); err != nil {
			return ""
		}
		return name
	}
	for _, e := range entries {
		path := filepath.Join(folder, e.Name())
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if chain := exists(filepath.Join(path, "fullchain.pem")); chain != "" {
			all = append(all, Files{Cert: chain, Key: exists(filepath.Join(path, "privkey.pem"))})
			continue
		}
		stem := strings.TrimSuffix(path, filepath.Ext(path))
		switch strings.ToLower(filepath.Ext(path)) {
		case ".crt", ".pem", ".cer", ".der", ".p7b", ".p7c", ".pfx", ".p12":
			if !strings.HasSuffix(stem, ".issuer") { // of a program that renews certificates: the chain alone
				all = append(all, Files{Cert: path, Key: exists(stem + ".key"), Passphrase: exists(stem + ".pass")})
			}
		}
	}
	if len(all) > maxPairs {
		return nil, unusable(folder, "holds more than 1000 certificates: is it the right folder?", nil)
	}
	return all, nil
}

// Serves reports whether the certificate is the one that For gives for a domain.
func (s *Set) Serves(one *Source, domain string) bool {
	return s.For(domain) == one.Certificate()
}
