package node

import (
	"encoding/json"
	"log/slog"
	"strings"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/node/operate"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/security/certs"
)

// An installed certificate is one of the cluster's secrets. A node serves it unless the files named in musterd.yaml
// are newer and hold more than a temporary certificate.

// givenCertificate returns what was given to this node last; nil if nothing was.
func (n *Node) givenCertificate() (last *certs.Given) {
	for _, name := range []string{operate.GivenName(""), operate.GivenName(n.identity.Name)} {
		text, err := vault{n}.Open(name)
		var g operate.Given
		if err == nil && text != "" {
			err = json.Unmarshal([]byte(text), &g)
		}
		if err != nil {
			n.logger.Error("certificate_unreadable", "name", name, "error", err)
			continue
		}
		if len(g.PEM) > 0 && (last == nil || g.At.After(last.At)) {
			last = &certs.Given{Name: g.File + ", installed in the cluster", PEM: g.PEM, At: g.At}
			if !g.At.IsZero() {
				last.Name += " on " + g.At.Local().Format(time.DateTime)
			}
		}
	}
	return last
}

// takeCertificate puts what was given in force. A certificate that cannot be used leaves the old one, and the alarm says why.
func (n *Node) takeCertificate() {
	given := n.givenCertificate()

	// A start reads the state before it replays the log, and must find the certificate there even after a crash.
	if err := n.state.Flush(); err != nil {
		n.logger.Error("certificate_reload_failed", "error", err)
	}

	if err := n.certs.Give(given); err != nil {
		n.logger.Error("certificate_reload_failed", "error", err)
		return
	}
	n.logger.Info("certificate_reloaded", "not_after", n.certs.Certificate().Leaf.NotAfter)
}

// openCertificates loads the files, which an installed certificate makes unnecessary.
func (n *Node) openCertificates() error {
	fallback, err := n.fallbackCertificate()
	if err != nil {
		return err
	}
	main, err := openCertificate(n.o.Config, fallback, n.logger)
	if err != nil {
		return err
	}
	n.certs = certs.NewSet(main, n.o.Config.CertFolder, n.logger)
	return nil
}

// fallbackCertificate returns the installed certificate, if any. While that is unknown, because the state is not open
// or must first be copied from other nodes, it returns a temporary one.
func (n *Node) fallbackCertificate() (*certs.Given, error) {
	if n.machine != nil {
		if _, filled := cluster.Get(n.machine); filled || len(n.identity.Peers) == 0 {
			return n.givenCertificate(), nil
		}
	}

	chain, key, err := certs.NewTemporary(time.Now(), []string{n.identity.Name})
	return &certs.Given{Name: "(temporary)", PEM: append(chain, key...)}, err
}

func openCertificate(c bootstrap.Config, fallback *certs.Given, logger *slog.Logger) (*certs.Source, error) {
	if c.Cert == "" {
		return nil, fault.New(fault.BadRequest, "node.open", "certificates",
			"musterd.yaml names no server certificate: set certificates.cert and certificates.key")
	}
	return certs.OpenOr(certs.Files{Cert: c.Cert, Key: c.Key, Passphrase: c.CertPassphrase}, fallback, logger)
}

func (n *Node) openGiven() error {
	if n.givenCertificate() != nil {
		n.takeCertificate()
	}
	n.machine.OnReload(n.certificateGiven)
	return nil
}

// certificateGiven has keepCertificate look.
func (n *Node) certificateGiven() {
	select {
	case n.given <- struct{}{}:
	default:
	}
}

func givesCertificate(c fsm.Change) bool {
	return c.Table == cluster.SecretTable && strings.HasPrefix(cluster.SecretTable.KeyOf(c), operate.GivenName(""))
}

// keepCertificate takes each certificate that is given, or taken away, as soon as this node hears of it.
func (n *Node) keepCertificate() {
	for {
		select {
		case <-n.given:
			n.takeCertificate()
		case <-n.ctx.Done():
			return
		}
	}
}
