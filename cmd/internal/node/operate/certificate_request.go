package operate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/internal/security/certs"
)

const (
	requestKeysSecret = "csr.keys" // the private keys of the latest CSRs: a JSON list of PEM blocks
	maxRequestKeys    = 10         // RSA keys of 4096 bits stay below maxGiven
	maxCommonName     = 64         // bytes (RFC 5280, ub-common-name)
)

// hostSettings list host names or URLs at which others reach the cluster over TLS.
var hostSettings = []string{"chat.address", "files.address", "web.address", "web.bosh_address", "sso.urls", "sip.host_names", "sipfederation.fqdn"}

var (
	dnsName     = regexp.MustCompile(`^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$`)
	countryCode = regexp.MustCompile(`^([A-Za-z]{2})?$`)

	textRequestName    = phrase.New("certificate.request-name", "%s is not a DNS name or an IP address")
	textRequestCountry = phrase.New("certificate.request-country", "the country must be a two-letter code, such as US")
	textNoRequestKey   = phrase.New("certificate.no-request-key", "%s holds no private key and matches none of the cluster's recent CSRs: supply its key file")
)

// CertificateNames returns the names that the server certificate needs, the IM domains first.
func (o *Operator) CertificateNames(context.Context) ([]string, error) {
	return o.certificateNames(), nil
}

func (o *Operator) certificateNames() []string {
	return o.CertificateNamesOf(cluster.Nodes(o.p.State)...)
}

// CertificateNamesOf returns the names that a certificate needs if only these nodes serve it.
func (o *Operator) CertificateNamesOf(nodes ...cluster.Node) []string {
	domains := config.Domains(o.p.State)
	others := strings.Fields(config.PublicHost(o.p.State))
	if o.p.ServedDomains != nil {
		others = append(others, o.p.ServedDomains()...)
	}
	for _, n := range nodes {
		if n.Witness {
			continue
		}
		for _, address := range n.Addrs {
			host, _, _ := net.SplitHostPort(address)
			if net.ParseIP(host) != nil && len(domains) > 0 {
				host = n.Name + "." + domains[0] // its name in muster domain list --dns
			}
			others = append(others, host)
		}
		for _, setting := range hostSettings {
			value, _, _ := config.Effective(o.p.State, setting, n.ID)
			for _, host := range splitNames(value) {
				if u, err := url.Parse(host); err == nil && u.Host != "" {
					host = u.Hostname()
				}
				others = append(others, host)
			}
		}
	}
	slices.Sort(others)
	names, _ := canonicalNames(append(domains, others...))
	return names
}

func splitNames(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// canonicalNames converts names to their form in a certificate and drops duplicates.
func canonicalNames(list []string) (names, invalid []string) {
	for _, given := range list {
		name := strings.ToLower(strings.TrimSuffix(given, "."))
		if net.ParseIP(name) == nil && !dnsName.MatchString(name) {
			if name = jid.ASCIIDomain(name); !dnsName.MatchString(name) {
				invalid = append(invalid, given)
				continue
			}
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names, invalid
}

// RequestCertificate creates a CSR, and returns it only after its key is committed for InstallCertificate.
func (o *Operator) RequestCertificate(ctx context.Context, in adminapi.CertificateRequest) (out adminapi.SigningRequest, err error) {
	o.current(ctx)
	wanted := splitNames(strings.Join(in.Names, " "))
	if !in.Only {
		wanted = append(o.certificateNames(), wanted...)
	}
	names, invalid := canonicalNames(wanted)
	switch {
	case len(invalid) > 0 || len(names) == 0:
		return out, fault.New(fault.BadRequest, "certs.request", "", textRequestName.Text(cmp.Or(strings.Join(invalid, ", "), `""`)))
	case !countryCode.MatchString(in.Country):
		return out, fault.New(fault.BadRequest, "certs.request", in.Country, textRequestCountry.Text())
	}
	subject := pkix.Name{Organization: attribute(in.Organization), OrganizationalUnit: attribute(in.Unit),
		Locality: attribute(in.Locality), Province: attribute(in.State), Country: attribute(strings.ToUpper(in.Country))}
	if len(names[0]) <= maxCommonName {
		subject.CommonName = names[0]
	}
	request, key, err := certs.NewRequest(in.KeyType, subject, names)
	if err != nil {
		return out, err
	}
	return adminapi.SigningRequest{CSR: string(request), Names: names}, o.addRequestKey(ctx, string(key))
}

func attribute(value string) []string {
	if value = strings.TrimSpace(value); value == "" {
		return nil
	}
	return []string{value}
}

func (o *Operator) requestKeys() (keys []string, err error) {
	if _, ok := cluster.Secret(o.p.State, requestKeysSecret); !ok {
		return nil, nil
	}
	text, err := o.p.Open(requestKeysSecret)
	if err == nil {
		err = json.Unmarshal([]byte(text), &keys)
	}
	return keys, err
}

func (o *Operator) addRequestKey(ctx context.Context, key string) error {
	unchanged := cluster.SecretTable.Unchanged(o.p.State, requestKeysSecret)
	keys, err := o.requestKeys()
	if err != nil {
		return err
	}
	text, _ := json.Marshal(append(keys[max(0, len(keys)+1-maxRequestKeys):], key)) // plain data
	sealed, err := o.p.Seal(requestKeysSecret, string(text))
	if err != nil {
		return err
	}
	entry, err := fsm.If(unchanged, cluster.SecretEntry(requestKeysSecret, sealed))
	if err != nil {
		return err
	}
	_, err = o.change(ctx, entry)
	return err
}

// readUpload reads a certificate. One without a private key gets the key of its CSR.
func (o *Operator) readUpload(upload certs.Upload) (tls.Certificate, []string, error) {
	pair, notes, err := upload.Read()
	if !errors.Is(err, certs.ErrNoKey) {
		return pair, notes, err
	}
	keys, unreadable := o.requestKeys()
	if len(keys) == 0 {
		return pair, nil, cmp.Or(unreadable, err)
	}
	if len(upload.Chain) == 0 { // a second file without a key can only be the chain
		upload.ChainName, upload.Chain = upload.KeyName, upload.Key
	}
	upload.Key = []byte(strings.Join(keys, ""))
	if pair, notes, err = upload.Read(); err != nil {
		err = fault.New(fault.BadRequest, "certs.install", upload.CertName, textNoRequestKey.Text(upload.CertName))
	}
	return pair, notes, err
}
