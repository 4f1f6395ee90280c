package cucm

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
	"muster/internal/operation"
	"muster/log"
)

var setUseLDAP = config.Bool("cucm.use_ldap_hosts", true, config.Cluster,
	"Keep ldap.servers synchronized with the LDAP authentication servers configured in CUCM, unless an administrator has set ldap.servers. Requires ldap.base or ldap.user_dn.")

// configEvery is the longest time between two reads of the configuration: AXL does not report changes of LDAP authentication.
const configEvery = 15 * time.Minute

const ldapSetting = "ldap.servers"

// configReader is a follower's state of reading service profiles, LDAP hosts and redundancy groups.
type configReader struct {
	due      time.Time
	problems []string // of the last read

	userGroups string // cucm.user_groups at the last read
}

// syncConfig reads CUCM's configuration if that is due, stores it, and applies that of the main CUCM cluster.
func (f *follower) syncConfig(ctx context.Context, src Source) error {
	ctx = operation.As(ctx, operation.Caller{Name: "call manager", Surface: "system"})
	stored := state.GetConfig(f.r.State(), f.name)
	now := stored
	if wanted := setUserGroups.Get(f.r.State(), 0); wanted != f.config.userGroups {
		f.config.userGroups, f.config.due = wanted, time.Time{}
	}
	if !time.Now().Before(f.config.due) {
		f.begins("reading service profiles, LDAP hosts and redundancy groups", 0)
		var omitted omissions
		var err error
		if now, f.config.problems, err = readConfig(ctx, src, stored, &omitted); err != nil {
			return err
		}
		f.update(func(p *progress) { p.omittedOfConfig = omitted })
		more, err := f.syncUserGroups(ctx, src)
		if err != nil {
			return err
		}
		f.config.problems = append(f.config.problems, more...)
	}
	problems := slices.Clone(f.config.problems)
	var entries []*log.Entry
	if !state.SameConfig(f.r.State(), now) {
		if e := state.ConfigEntry(now); len(e.Body) <= state.MaxConfig {
			entries = append(entries, e)
		} else {
			f.config.problems = append(f.config.problems, "CUCM's service profiles exceed 900 KiB, so its configuration is not updated")
			problems, now = slices.Clone(f.config.problems), stored
		}
	}
	if f.name == "" {
		problems = append(problems, f.applyGroups(ctx, stored.Groups, now.Groups)...)
		if e := ldapEntry(f.r.State(), stored.Ldap, now.Ldap); e != nil { // in one record with the hosts that mark the value as CUCM's
			entries = append(entries, e)
		}
	}
	if len(entries) > 0 {
		err := f.propose(ctx, entries...)
		if err != nil && fault.CodeOf(err).Retryable() {
			return err
		} else if err != nil {
			problems = append(problems, "CUCM's configuration cannot be applied: "+fault.Public(err))
		}
	}
	if !time.Now().Before(f.config.due) {
		f.config.due = time.Now().Add(configEvery)
	}
	f.update(func(p *progress) { p.Config = problems })
	return nil
}

// readConfig returns CUCM's configuration. A part or a profile that CUCM refuses keeps its stored value and is reported.
func readConfig(ctx context.Context, src Source, stored *state.Config, omitted *omissions) (c *state.Config, problems []string, failure error) {
	c = &state.Config{Source: stored.Source, Profiles: stored.Profiles, Ldap: stored.Ldap, Groups: stored.Groups}
	ok := func(what string, err error) bool {
		switch {
		case err == nil:
		case fault.Is(err, fault.NotAcceptable) || fault.Is(err, fault.TooLarge):
			problems = append(problems, what+" cannot be read, so the last known state is kept: "+fault.Public(err))
		default:
			failure = err
		}
		return err == nil
	}
	var kept []*state.Profile
	profiles, err := src.Profiles(ctx, func(uuid, name string, err error) {
		ok("the service profile "+name, err)
		if i := slices.IndexFunc(stored.Profiles, func(p *state.Profile) bool { return p.Uuid == uuid }); i >= 0 {
			kept = append(kept, stored.Profiles[i])
		}
	})
	if ok("service profiles", err) {
		rows := profileRows(profiles, stored.Profiles, omitted)
		ok("the search bases of service profiles", addSearchBases(ctx, src, rows, stored.Profiles))
		c.Profiles = slices.SortedFunc(slices.Values(append(rows, kept...)), func(a, b *state.Profile) int { return strings.Compare(a.Uuid, b.Uuid) })
	}
	if failure == nil {
		if ldap, err := src.LDAP(ctx); ok("LDAP authentication", err) {
			c.Ldap = ldapRow(ldap, stored.Ldap, omitted)
		}
	}
	if failure == nil {
		if groups, err := src.Groups(ctx); ok("presence redundancy groups", err) {
			c.Groups = nil
			for _, g := range groups {
				hadHA := slices.ContainsFunc(stored.Groups, func(s *state.Group) bool { return s.Name == g.Name && s.Ha })
				c.Groups = append(c.Groups, &state.Group{Name: g.Name, Servers: g.Servers, Ha: omitted.keep(g.HA, hadHA, "haEnabled")})
			}
		}
	}
	return c, problems, failure
}

func ldapRow(ldap cucm.LDAP, stored *state.LDAP, omitted *omissions) *state.LDAP {
	enabled := omitted.keep(ldap.Enabled, stored.GetEnabled(), "authenticateEndUsers")
	if enabled && ldap.Enabled == fact.Unknown {
		return stored
	}

	row := &state.LDAP{Enabled: enabled, BindDn: ldap.BindDN, SearchBase: ldap.SearchBase}
	for _, h := range ldap.Hosts {
		hadTLS := slices.ContainsFunc(stored.GetHosts(), func(s *state.LDAPHost) bool { return s.Host == h.Host && s.Tls })
		row.Hosts = append(row.Hosts, &state.LDAPHost{Host: h.Host, Port: uint32(h.Port), Tls: omitted.keep(h.TLS, hadTLS, "sslEnabled")})
	}
	return row
}

// addSearchBases completes profiles with their search bases, or with the stored ones if it returns an error.
func addSearchBases(ctx context.Context, src Source, profiles, stored []*state.Profile) error {
	if len(profiles) == 0 {
		return nil
	}

	bases, err := src.SearchBases(ctx)
	if err != nil {
		bases = map[string][]string{}
		for _, p := range stored {
			bases[p.Uuid] = p.SearchBases
		}
	}

	for _, p := range profiles {
		p.SearchBases = bases[p.Uuid]
	}
	return err
}

func profileRows(profiles []cucm.Profile, stored []*state.Profile, omitted *omissions) (all []*state.Profile) {
	for _, p := range profiles {
		wasDefault := slices.ContainsFunc(stored, func(s *state.Profile) bool { return s.Uuid == p.UUID && s.IsDefault })
		row := &state.Profile{Uuid: p.UUID, Name: p.Name, Description: p.Description, IsDefault: omitted.keep(p.Default, wasDefault, "isDefault")}
		for _, v := range p.Services {
			row.Services = append(row.Services, &state.Service{Type: v.Type, Product: v.Product, Name: v.Name, Host: v.Host, Port: uint32(v.Port),
				Protocol: v.Protocol, Verification: v.Verification})
		}
		all = append(all, row)
	}
	return all
}

func setting(r fsm.Reader, name string) string {
	value, _, _ := config.Effective(r, name, 0)
	return value
}

func ldapServersInForce(r fsm.Reader) []string {
	return strings.Fields(strings.ReplaceAll(setting(r, ldapSetting), ",", " "))
}

// whyNotLDAP says why CUCM's LDAP hosts do not apply; "" if they do. stored is what CUCM said last.
func whyNotLDAP(r fsm.Reader, stored, now *state.LDAP) string {
	switch inForce := ldapServersInForce(r); {
	case len(state.LDAPServers(now)) == 0:
		return "LDAP authentication is off in CUCM"
	case !setUseLDAP.Get(r, 0):
		return "cucm.use_ldap_hosts is off"
	case len(inForce) > 0 && !slices.Equal(inForce, state.LDAPServers(stored)):
		return "ldap.servers is configured locally"
	case setting(r, "ldap.base") == "" && setting(r, "ldap.user_dn") == "":
		return "set ldap.base first"
	}
	return ""
}

// ldapEntry returns the entry that makes ldap.servers follow CUCM; nil if there is nothing to do.
func ldapEntry(r fsm.Reader, stored, now *state.LDAP) *log.Entry {
	key := config.SettingKey(ldapSetting, 0)
	unchanged := config.SettingTable.Unchanged(r, key)
	servers := state.LDAPServers(now)
	if whyNotLDAP(r, stored, now) != "" || slices.Equal(servers, ldapServersInForce(r)) {
		return nil
	}
	e, _ := fsm.If(unchanged, config.SetEntry(ldapSetting, strings.Join(servers, ","), 0)) // one small entry always encodes
	return e
}
