package main

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/monitor"
)

// The files that setup writes next to musterd.yaml: a temporary certificate, or the service user's copy of the company's.
const (
	temporaryCert, temporaryKey = "cert.pem", "key.pem"
	copiedCert, copiedKey       = "muster-cert.pem", "muster-key.pem"
)

// provideCertificate places the company's certificate or generates a temporary one, and returns the certificates section of musterd.yaml.
func (q *questions) provideCertificate(host string, service serviceUser) (map[string]string, error) {
	folder := filepath.Dir(q.a.config)
	own, err := q.askCertificate()
	if err == nil && own.CertName == "" {
		err = q.askDomain(host)
	}
	if err != nil {
		return nil, err
	}
	if err := mkdirPublic(folder); err != nil {
		return nil, cannotWrite(folder, err)
	}
	files := map[string]string{}
	if own.CertName == "" {
		files["cert"], files["key"], err = q.generateCertificate(host)
	} else {
		files["cert"], files["key"], err = q.placeCertificate(own, service)
	}
	if err != nil {
		return nil, err
	}
	if files["key"] == "" {
		delete(files, "key")
	}
	return files, nil
}

// askCertificate returns the company's certificate; its CertName is empty if there is none.
func (q *questions) askCertificate() (u certs.Upload, err error) {
	// check accepts the errors that a later question resolves.
	check := func(later ...error) error {
		_, _, err := u.Read()
		if u.CertName == "" || slices.ContainsFunc(later, func(target error) bool { return errors.Is(err, target) }) {
			return nil
		}
		return err
	}
	file := func(name *string, content *[]byte, later ...error) func(string) error {
		return func(path string) (err error) {
			if *content, err = readCertificateFile(path); err == nil && path != "" {
				path, err = filepath.Abs(path)
			}
			*name = path
			return cmp.Or(err, check(later...))
		}
	}
	_, err = q.ask(question{key: "certificate", answer: q.file.Certificate, check: file(&u.CertName, &u.Cert, certs.ErrNoKey, certs.ErrEncrypted),
		text: "Server certificate (PEM, DER, .p7b or .pfx file; empty: use the cluster's, or generate a temporary one)"})
	if err != nil || u.CertName == "" {
		return u, err
	}
	_, err = q.ask(question{key: "key", answer: q.file.Key, check: file(&u.KeyName, &u.Key, certs.ErrEncrypted),
		text: "Private key (file; empty if the certificate file contains it)"})
	if err == nil && check() != nil {
		err = q.askPassphrase(&u)
	}
	if err != nil {
		return u, err
	}
	// Answers on standard input count on a fixed sequence of questions.
	if _, terminal := q.terminal(); q.unattended() || terminal && lacksChain(u) {
		_, err = q.ask(question{key: "chain", answer: q.file.Chain, check: file(&u.ChainName, &u.Chain), text: "Chain of intermediate CA certificates (file; empty: none)"})
	}
	return u, err
}

func (q *questions) askPassphrase(u *certs.Upload) error {
	answer, err := q.file.secret("passphrase", q.file.Passphrase)
	if err != nil {
		return err
	}
	_, err = q.ask(question{key: "passphrase", answer: answer, text: "Passphrase of the private key", secret: true, check: func(text string) error {
		u.Passphrase = text
		_, _, err := u.Read()
		return err
	}})
	return err
}

func lacksChain(u certs.Upload) bool {
	pair, _, err := u.Read()
	return err == nil && len(pair.Certificate) == 1 && !bytes.Equal(pair.Leaf.RawIssuer, pair.Leaf.RawSubject)
}

// placeCertificate returns the files for musterd.yaml. It prefers the originals, so that a renewal there takes effect.
func (q *questions) placeCertificate(u certs.Upload, service serviceUser) (cert, key string, err error) {
	usable := func(path string) bool {
		return path == "" || isSetupFile(q.a.config, path) || service.canAccess(path) && !q.hiddenByUnit(path)
	}
	if u.Passphrase == "" && u.ChainName == "" && usable(u.CertName) && usable(u.KeyName) {
		return u.CertName, u.KeyName, nil
	}
	pair, _, err := u.Read()
	if err != nil {
		return "", "", err
	}
	both, err := certs.PEM(pair)
	if err != nil {
		return "", "", err
	}
	cert, key = relativeTo(q.a.config, copiedCert), relativeTo(q.a.config, copiedKey)
	split := bytes.LastIndex(both, []byte("-----BEGIN "))
	if err := writeCertificate(cert, key, both[:split], both[split:]); err != nil {
		return "", "", err
	}
	q.say("Copied the certificate to %s and its key to %s for the service user. Renewing the originals does not update the copies; use muster certs install.", cert, key)
	return cert, key, nil
}

func (q *questions) generateCertificate(host string) (cert, key string, err error) {
	chain, private, err := certs.NewTemporary(time.Now(), initialNames(q.domain, host))
	if err != nil {
		return "", "", err
	}
	cert, key = relativeTo(q.a.config, temporaryCert), relativeTo(q.a.config, temporaryKey)
	if err := writeCertificate(cert, key, chain, private); err != nil {
		return "", "", err
	}
	q.say("Generated the temporary certificate %s for %s. Clients will show a warning unless the cluster has a certificate from a trusted CA.", cert, q.domain)
	return cert, key, nil
}

// writeCertificate never replaces another private key.
func writeCertificate(cert, key string, chain, private []byte) error {
	if old, err := os.ReadFile(key); ignoreMissing(err) != nil || err == nil && !bytes.Equal(old, private) {
		return fault.New(fault.Conflict, "setup", key, key+" already exists: specify its certificate, or move it away")
	}
	return certs.WriteFiles(cert, key, chain, private)
}

// initialNames are the names that the certificate of a new cluster needs.
func initialNames(domain, host string) []string {
	domain = jid.ASCIIDomain(strings.ToLower(domain))
	return []string{domain, host, "conference." + domain, "pubsub." + domain, "search." + domain, "upload." + domain}
}

// isSetupFile reports whether a file is one that setup hands to the service user.
func isSetupFile(config, path string) bool {
	return filepath.Dir(path) == filepath.Dir(config) && slices.Contains([]string{temporaryCert, temporaryKey, copiedCert, copiedKey}, filepath.Base(path))
}

// hiddenByUnit reports whether ProtectHome or PrivateTmp of muster.service hides a file from musterd.
func (q *questions) hiddenByUnit(path string) bool {
	target, _ := filepath.EvalSymlinks(path)
	return q.a.config == defaultConfig && slices.ContainsFunc([]string{"/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/"}, func(dir string) bool {
		return strings.HasPrefix(path, dir) || strings.HasPrefix(target, dir)
	})
}

// verifyFiles checks that musterd will be able to read musterd.yaml and load its certificate, which it returns; nil if the file names none.
func (q *questions) verifyFiles(conf bootstrap.Config, service serviceUser) (*tls.Certificate, error) {
	if conf.Cert == "" {
		return nil, nil
	}
	source, err := certs.Open(certs.Files{Cert: conf.Cert, Key: conf.Key, Passphrase: conf.CertPassphrase}, nil)
	if err != nil {
		return nil, err
	}
	for _, path := range []string{q.a.config, conf.Cert, conf.Key, conf.CertPassphrase} {
		if isSetupFile(q.a.config, path) {
			if err := service.give(path); err != nil {
				return nil, err
			}
		}
		if path != "" && !service.canAccess(path) {
			return nil, service.noAccess(path)
		}
		if q.hiddenByUnit(path) && q.hasUnit() {
			return nil, fault.New(fault.Forbidden, "setup", path, "the systemd service cannot read "+path+" in a home or temporary directory: move it to /etc/muster and update "+q.a.config)
		}
	}
	return source.Certificate(), nil
}

// warnAboutCertificate reports what clients would object to, before the cluster is created.
func (q *questions) warnAboutCertificate(conf bootstrap.Config, pair *tls.Certificate) {
	if pair == nil {
		return
	}
	if verdict := monitor.InspectKeyPair(pair, conf.Cert, []string{q.domain}, "", time.Now()); verdict.Text != "" {
		q.say("Warning: %s", verdict.Text)
	}
	host, _, _ := net.SplitHostPort(conf.ClusterAdvertise)
	q.warned = certs.Missing(pair.Leaf, initialNames(q.domain, host))
	warnMissingNames(q.a, q.warned)
}

// shareCertificate stores the company's certificate for nodes that join without one, unless the cluster has one or clients would reject it.
func (q *questions) shareCertificate(file string, pair *tls.Certificate) error {
	if pair == nil || certs.IsTemporary(pair.Leaf) {
		return nil
	}
	both, err := certs.PEM(*pair)
	if err != nil {
		return err
	}
	_, err = call(q.a, adminapi.OpCertsInstall, adminapi.Body[adminapi.NewCertificate]{Body: adminapi.NewCertificate{File: filepath.Base(file), Certificate: both, Fallback: true}})
	if fault.Is(err, fault.NotAcceptable) {
		q.say("Nodes that join will not use this certificate, because clients would reject it.")
		return nil
	}
	return err
}

// reportCertificate says which certificate the running node serves, and what it lacks.
func (q *questions) reportCertificate() error {
	status, err := call(q.a, adminapi.OpClusterStatus, operation.None{})
	if err != nil || len(status.Certs) == 0 {
		return err
	}
	served := status.Certs[0]
	if q.say("Server certificate: %s (issuer: %s)", served.File, served.Issuer); served.Problem != "" {
		q.say("Warning: %s", served.Problem)
	}
	needed, err := call(q.a, adminapi.OpCertsNames, operation.None{})
	if err != nil {
		return err
	}
	covered := q.warned
	for _, c := range status.Certs {
		if c.For == served.For {
			covered = append(covered, c.Names...)
		}
	}
	needed = slices.DeleteFunc(needed, func(name string) bool { return slices.Contains(covered, name) })
	warnMissingNames(q.a, certs.Missing(&x509.Certificate{DNSNames: covered}, needed))
	return nil
}
