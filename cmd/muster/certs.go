package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"muster/cmd/internal/node/operate"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/format/text"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/monitor"
)

type certsCmd struct {
	List    certsListCmd    `cmd:"" help:"List the certificates that each node uses."`
	Request certsRequestCmd `cmd:"" help:"Print a certificate signing request (CSR) with every name that the cluster needs. The private key stays in the cluster."`
	Check   certsCheckCmd   `cmd:"" help:"Validate certificate files without installing them."`
	Install certsInstallCmd `cmd:"" help:"Install a server certificate on all nodes. Connections stay open."`
	Forget  certsForgetCmd  `cmd:"" help:"Revert to the certificate files named in musterd.yaml."`
	Reload  certsReloadCmd  `cmd:"" help:"Reload this node's certificate files. Connections stay open."`
}

type certsListCmd struct{}

// Run lists the certificates of all nodes.
func (certsListCmd) Run(a *app) error {
	all, err := call(a, adminapi.OpCertsList, operation.None{})
	if err != nil {
		return err
	}
	t := newTable(a.out, "NODE", "CERTIFICATE", "FOR", "VALID UNTIL", "PROBLEM")
	for _, n := range all {
		if n.Certificates == nil {
			t.row(n.Node, "-", "-", "-", "no response")
		}
		for _, c := range n.Certificates {
			t.row(n.Node, first(c.Names), purpose(c), clock(c.NotAfter), orDash(c.Problem))
		}
	}
	return t.flush()
}

func first(names []string) string {
	if len(names) == 0 {
		return "-"
	}
	return names[0]
}

// purpose returns a certificate's use for display. The value in JSON is part of the REST API.
func purpose(c adminapi.Certificate) string {
	if c.For == "the cluster's authority" {
		return "cluster CA"
	}
	return orDash(c.For)
}

// certificateFiles are the files of a server certificate.
type certificateFiles struct {
	Cert           string `arg:"" help:"Certificate file: PEM, DER, PKCS#7 (.p7b) or PKCS#12 (.pfx)."`
	Key            string `arg:"" optional:"" help:"Private key file; not needed if the certificate file contains the key, or after muster certs request."`
	Chain          string `placeholder:"FILE" help:"Intermediate CA certificates, if the certificate file lacks them."`
	PassphraseFile string `placeholder:"FILE" help:"File whose first line is the key's passphrase."`
}

// maxCertificateFile bounds what is read, in bytes. Package certs rejects a file of half this size.
const maxCertificateFile = 2 << 20

// readCertificateFile returns nil for the empty path.
func readCertificateFile(path string) (content []byte, err error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err == nil {
		defer f.Close()
		content, err = io.ReadAll(io.LimitReader(f, maxCertificateFile))
	}
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "certs.load", Subject: path, Text: path + " cannot be read", Err: err}
	}
	return content, nil
}

// read returns the files, and the request that sends them to a node. Without a private key, the node looks for that of a CSR.
func (c certificateFiles) read() (u certs.Upload, request adminapi.NewCertificate, err error) {
	cert, certErr := readCertificateFile(c.Cert)
	key, keyErr := readCertificateFile(c.Key)
	chain, chainErr := readCertificateFile(c.Chain)
	secret, secretErr := readCertificateFile(c.PassphraseFile)
	if err := cmp.Or(certErr, keyErr, chainErr); err != nil {
		return u, request, err
	}
	passphrase, _ := text.FirstLine(secret) // an unusable one is reported below, if it is needed
	u = certs.Upload{CertName: c.Cert, Cert: cert, KeyName: c.Key, Key: key, ChainName: c.Chain, Chain: chain, Passphrase: passphrase}
	request.File = filepath.Base(c.Cert)
	switch pair, _, err := u.Read(); {
	case errors.Is(err, certs.ErrNoKey):
		request.Certificate, request.KeyFile, request.Key, request.Chain = cert, c.Key, key, chain
		return u, request, nil
	case errors.Is(err, certs.ErrEncrypted):
		return u, request, cmp.Or[error](secretErr, fault.New(fault.BadRequest, "certs.load", c.Cert, fault.Public(err)+" in the first line of a file, and specify that with --passphrase-file"))
	case err != nil:
		return u, request, err
	default:
		request.Certificate, err = certs.PEM(pair)
		return u, request, err
	}
}

type certsCheckCmd struct {
	certificateFiles
	Domain []string `help:"IM domains that the certificate must cover (default: those of the local node, if it is running)."`
}

// Run validates the files. It prefers the verdict of a running node, which is also that of the console and the alarms.
func (c *certsCheckCmd) Run(a *app) error {
	upload, request, err := c.read()
	if err != nil {
		return err
	}
	var checked adminapi.CheckedCertificate
	pair, notes, err := upload.Read()
	byNode := len(c.Domain) == 0
	if byNode {
		var unanswered error
		checked, unanswered = call(a, adminapi.OpCertsCheck, adminapi.Body[adminapi.NewCertificate]{Body: request})
		byNode = unanswered == nil
	}
	if !byNode {
		if err != nil {
			return err
		}
		notes = append(notes, operate.ClientAuthNotes(pair.Leaf, nil, nil)...)
		v := monitor.InspectKeyPair(&pair, c.Cert, c.Domain, "", time.Now())
		checked.Certificate, checked.Refused = adminapi.Certificate{For: "clients", Names: pair.Leaf.DNSNames, NotAfter: pair.Leaf.NotAfter, Problem: v.Text}, v.Refused
	}
	checked.Notes = append(notes, checked.Notes...)
	if err = printChecked(a, checked); err == nil && checked.Refused {
		err = fault.New(fault.NotAcceptable, "certs.check", c.Cert, "clients would reject this certificate")
	}
	return err
}

func printChecked(a *app, c adminapi.CheckedCertificate) error {
	err := printCertificates(a, []adminapi.Certificate{c.Certificate})
	warnMissingNames(a, c.Missing)
	return err
}

type certsInstallCmd struct {
	certificateFiles
	Node   string `placeholder:"NAME" help:"Name of the only node to install the certificate on (default: all nodes)."`
	Anyway bool   `help:"Install the certificate even if clients would reject it."`
}

// Run stores the certificate in the cluster.
func (c *certsInstallCmd) Run(a *app) error {
	_, request, err := c.read()
	if err != nil {
		return err
	}
	request.Node, request.Anyway = c.Node, c.Anyway
	out, err := call(a, adminapi.OpCertsInstall, adminapi.Body[adminapi.NewCertificate]{Body: request})
	if err != nil {
		return err
	}
	return printChecked(a, out)
}

type certsForgetCmd struct {
	Node string `placeholder:"NAME" help:"Name of the only node to revert to its certificate files (default: all nodes)."`
	Yes  bool   `short:"y" help:"Confirm the permanent deletion without a prompt."`
}

// Run deletes the installed certificate.
func (c *certsForgetCmd) Run(a *app) error {
	_, err := call(a, adminapi.OpCertsForget, adminapi.OnNode{Node: c.Node})
	return err
}

type certsReloadCmd struct{}

// Run reloads certificates.
func (certsReloadCmd) Run(a *app) error {
	list, err := call(a, adminapi.OpCertsReload, operation.None{})
	if err != nil {
		return err
	}
	return printCertificates(a, list)
}

func printCertificates(a *app, list []adminapi.Certificate) error {
	t := newTable(a.out, "CERTIFICATE", "FOR", "VALID UNTIL", "PROBLEM")
	for _, c := range list {
		t.row(first(c.Names), purpose(c), clock(c.NotAfter), orDash(c.Problem))
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, c := range list {
		for _, n := range c.Notes {
			fmt.Fprintln(a.out, "note: "+n)
		}
	}
	return nil
}
