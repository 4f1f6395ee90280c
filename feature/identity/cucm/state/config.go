package state

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/feature/identity/cucm/state/syncpb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// SinceConfig is the cluster version that stores CUCM's configuration.
const SinceConfig log.ClusterVersion = 5

// MaxConfig is the size limit of one CUCM cluster's configuration, in bytes: about 1,000 service profiles.
const MaxConfig = 900 << 10

var (
	configs  = fsm.NewTable[sourceKey, *Config]("sync.config", fsm.Impersonal).Since(SinceConfig) // without a UUID, and without the profiles
	profiles = fsm.NewTable[sourceKey, *Profile]("sync.profiles", fsm.Impersonal).Since(SinceConfig)
)

// sourceKey names an object of a CUCM cluster.
type sourceKey struct{ Source, UUID string }

// The parts of CUCM's configuration; sync.proto describes them.
type (
	Config   = syncpb.Config
	Profile  = syncpb.Profile
	Service  = syncpb.Service
	LDAP     = syncpb.LDAP
	LDAPHost = syncpb.LDAPHost
	Group    = syncpb.Group
)

// ConfigEntry replaces the configuration of the CUCM cluster c.Source. Fault: TooLarge above MaxConfig.
func ConfigEntry(c *Config) *log.Entry { return log.New(log.SyncConfig, c) }

// GetConfig returns the configuration of a CUCM cluster, with its profiles in order of UUID. It is empty if none was read.
func GetConfig(r fsm.Reader, source string) *Config {
	c := configs.Value(r, sourceKey{Source: source})
	c.Source, c.DefaultProfile = source, ""
	c.Profiles = slices.Collect(profiles.Values(r, source))
	return c
}

// SameConfig reports whether c is stored. Its profiles must be in order of UUID.
func SameConfig(r fsm.Reader, c *Config) bool { return proto.Equal(GetConfig(r, c.Source), c) }

// ProfileOf returns the service profile assigned to a CUCM user, or else the default one of the user's CUCM cluster.
// It returns nil if there is neither, and for users who are not from CUCM or are deprovisioned.
func ProfileOf(r fsm.Reader, address string) (p *Profile, assigned bool) {
	who, ok := Get(r, address)
	if !ok || who.Gone != "" {
		return nil, false
	}
	if p, ok := profiles.Get(r, sourceKey{who.Source, who.Profile}); ok { // no profile has an empty UUID
		return p, true
	}
	fallback := configs.Value(r, sourceKey{Source: who.Source}).DefaultProfile
	if p, ok := profiles.Get(r, sourceKey{who.Source, fallback}); ok {
		return p, false
	}
	return nil, false
}

// LDAPServers returns the URLs of the hosts against which CUCM authenticates end users, by priority.
func LDAPServers(ldap *LDAP) (urls []string) {
	if ldap.GetEnabled() {
		for _, h := range ldap.Hosts {
			urls = append(urls, URL(h))
		}
	}
	return urls
}

// URL returns an LDAP host in the form of the setting ldap.servers.
func URL(h *LDAPHost) string {
	scheme := "ldap://"
	if h.Tls {
		scheme = "ldaps://"
	}
	host := h.Host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return scheme + host + ":" + strconv.Itoa(int(h.Port))
}

func setConfig(tx *fsm.Tx, e *log.Entry, body *Config) error {
	switch {
	case len(e.Body) > MaxConfig:
		return fault.New(fault.TooLarge, "sync.config", body.Source, "CUCM's configuration is too large")
	case strings.Contains(body.Source, "\x00"):
		return badSource(body.Source)
	case slices.ContainsFunc(body.Profiles, func(p *Profile) bool { return p.Uuid == "" }):
		return fault.New(fault.BadRequest, "sync.config", body.Source, "a service profile has no UUID")
	}
	profiles.DeleteAll(tx, body.Source)
	body.DefaultProfile = ""
	for _, p := range body.Profiles {
		profiles.Put(tx, sourceKey{body.Source, p.Uuid}, p)
		if p.IsDefault {
			body.DefaultProfile = p.Uuid
		}
	}
	body.Profiles = nil
	configs.Put(tx, sourceKey{Source: body.Source}, body)
	return nil
}
