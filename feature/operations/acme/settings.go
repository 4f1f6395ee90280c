package acme

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/internal/security/fips"
)

const (
	secretEAB = "acme.eab"
	maxNames  = 100 // the limit of public CAs
)

var (
	setDirectory = config.String("acme.directory", "", checkDirectory, config.Cluster,
		"https URL of the ACME directory from which the server certificate of all nodes is ordered and renewed. Empty: off.")
	setAuthorities = config.Certificates("acme.authorities",
		"CA certificates (PEM) for verifying acme.directory. Empty: use tls.trusted_cas and the system's CAs.")
	setAcceptTerms = config.Bool("acme.accept_terms", false, config.Cluster,
		"Accept the terms of service of the ACME server. If it has terms, no certificate is ordered without this.")
	setEmail = config.String("acme.email", "", checkEmail, config.Cluster,
		"Contact email address of the ACME account. Empty: none is sent.")
	setKeyID = config.String("acme.eab_key_id", "", nil, config.Cluster,
		"Key ID for ACME external account binding (EAB); set its HMAC key with muster secret set acme. Each key ID has its own account. Empty: no binding.")
	setNames = config.String("acme.names", "", checkNames, config.Cluster,
		"DNS names and IP addresses in the ACME certificate, including the IM domains. Empty: the names that muster certs request lists.").List(config.Spaces)
	setKeyType = config.Enum("acme.key_type", certs.KeyTypes[0], certs.KeyTypes, config.Cluster,
		"Type of the private key that is generated for each ACME certificate.")
	setListen = config.String("acme.listen", ":80", checkListen, config.Node,
		"[IP]:PORT on which a node answers HTTP-01 challenges while acme.directory is set. The CA connects to port 80. Empty: no listener.")
)

var dnsName = regexp.MustCompile(`^[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*$`)

func checkDirectory(value string) error {
	if u, err := url.Parse(value); value != "" && (err != nil || u.Scheme != "https" || u.Hostname() == "" || u.User != nil) {
		return errors.New("must be an https URL without credentials, such as https://ca.example.com/acme/directory")
	}
	return nil
}

func checkEmail(value string) error {
	if a, err := mail.ParseAddress(value); value != "" && (err != nil || a.Address != value) {
		return errors.New("must be one email address, such as pki@example.com")
	}
	return nil
}

func checkNames(value string) error {
	names := strings.Fields(value)
	invalid := func(name string) bool { return net.ParseIP(name) == nil && !dnsName.MatchString(name) }
	if len(names) > maxNames || slices.ContainsFunc(names, invalid) {
		return errors.New("must list at most 100 IP addresses or DNS names in ASCII (xn--) form; HTTP-01 cannot validate wildcards")
	}
	return nil
}

func checkListen(value string) error {
	if value == "" {
		return nil
	}
	host, port, _ := net.SplitHostPort(value)
	_, hostErr := netip.ParseAddr(host)
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host != "" && hostErr != nil {
		return errors.New("must be :PORT or IP:PORT, such as :80")
	}
	return nil
}

// decodeEABKey accepts both base64 alphabets, with or without padding.
func decodeEABKey(text string) ([]byte, error) {
	key, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(strings.TrimSpace(text)))
	switch {
	case err != nil || len(key) == 0:
		return nil, fault.New(fault.BadRequest, "acme.secret", "", textBadEABKey.Text())
	case len(key) < fips.MinHMACKey:
		return key, fips.Refuse("this EAB key", "fewer than 14 bytes", "ask the CA for a longer one")
	}
	return key, nil
}

// settings is the configuration of one attempt.
type settings struct {
	Directory   string
	Authorities string
	AcceptTerms bool
	Email       string
	KeyID       string
	KeyType     string
	Names       []string
	Required    []string // names without which the installation is refused
}

func (f *Feature) settingsOf(live *config.Live) settings {
	s := settings{Directory: live.String(setDirectory), Authorities: live.String(setAuthorities), AcceptTerms: live.Bool(setAcceptTerms),
		Email: live.String(setEmail), KeyID: live.String(setKeyID), KeyType: live.String(setKeyType)}
	s.Names, s.Required = f.store.CertificateNames()
	if listed := strings.Fields(strings.ToLower(live.String(setNames))); len(listed) > 0 {
		s.Names = nil
		for _, name := range listed {
			if !slices.Contains(s.Names, name) {
				s.Names = append(s.Names, name)
			}
		}
	}
	return s
}

// checkRequired prevents an order whose certificate could not be installed.
func (s settings) checkRequired() error {
	missing := slices.DeleteFunc(slices.Clone(s.Required), func(name string) bool { return slices.Contains(s.Names, name) })
	if len(missing) > 0 {
		return failure(textMissingDomains.Text(strings.Join(missing, ", ")))
	}
	return nil
}

// request identifies the certificate that the settings ask for.
func (s settings) request() string {
	return digest(s.Directory, s.KeyType, slices.Sorted(slices.Values(s.Names)))
}

// inputs identifies everything that an administrator may change to fix a failure.
func (s settings) inputs(state fsm.Reader) string {
	all := []any{s, cluster.SecretTable.Unchanged(state, secretEAB).Tag}
	for _, n := range cluster.Nodes(state) {
		all = append(all, setListen.Get(state, n.ID))
	}
	return digest(all...)
}

func digest(values ...any) string {
	text, _ := json.Marshal(values) // plain data
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
