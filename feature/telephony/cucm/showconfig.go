package cucm

import (
	"context"
	"slices"
	"strings"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Configuration is the result of sync.config.
type Configuration struct {
	operation.Sentence
	Profiles []ProfileLine `json:"profiles"`
	Services []ServiceLine `json:"uc_services"`
	LDAP     []LDAPLine    `json:"ldap_hosts"`
	Groups   []GroupLine   `json:"redundancy_groups"`
}

// ProfileLine is a service profile.
type ProfileLine struct {
	CallManager string `json:"callmanager"` // "": the main CUCM cluster
	Profile     string `json:"profile"`
	Default     bool   `json:"is_default"`
	Users       int    `json:"users"` // to whom it applies
	Description string `json:"description"`
}

// ServiceLine is a UC service in a profile. Those of one type are in order of priority.
type ServiceLine struct {
	Profile  string `json:"profile"`
	Type     string `json:"type"`
	Name     string `json:"name"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Protocol string `json:"protocol"`
}

// LDAPLine is an LDAP authentication host.
type LDAPLine struct {
	Server string `json:"server"`
	Base   string `json:"search_base"`
	BindDN string `json:"bind_dn"`
	InUse  bool   `json:"in_use"`
	Reason string `json:"reason"` // why not
}

// GroupLine is a presence redundancy group.
type GroupLine struct {
	Group   string   `json:"group"`
	Servers []string `json:"servers"`
	HA      bool     `json:"high_availability"`
	InUse   bool     `json:"in_use"`
	Reason  string   `json:"reason"` // why not
}

func (f *Feature) showConfig(context.Context, *operation.None) (*Configuration, error) {
	r := f.r.State()
	out := &Configuration{Profiles: []ProfileLine{}, Services: []ServiceLine{}, LDAP: []LDAPLine{}, Groups: []GroupLine{}}
	out.addProfiles(r, "")
	for _, m := range state.Managers(r) {
		out.addProfiles(r, m.Name)
	}
	main := state.GetConfig(r, "")
	for _, h := range main.Ldap.GetHosts() {
		line := LDAPLine{Server: state.URL(h), Base: main.Ldap.SearchBase, BindDN: main.Ldap.BindDn}
		if line.InUse = slices.Contains(ldapServersInForce(r), line.Server); !line.InUse {
			line.Reason = whyNotLDAP(r, main.Ldap, main.Ldap)
		}
		out.LDAP = append(out.LDAP, line)
	}
	for _, g := range main.Groups {
		want, whyNot := localGroup(r, g, main.Groups)
		if _, applied := cluster.GroupByName(r, groupName(g)); applied && whyNot != "" {
			whyNot += ", so the local group " + groupName(g) + " keeps its last state"
		}
		out.Groups = append(out.Groups, GroupLine{g.Name, append([]string{}, g.Servers...), g.Ha, whyNot == "" && groupEntries(r, want) == nil, whyNot})
	}
	if len(out.Profiles)+len(out.LDAP)+len(out.Groups) == 0 {
		out.Text = textSyncNoConfig.Text()
	}
	return out, nil
}

func (c *Configuration) addProfiles(r fsm.Reader, source string) {
	profiles := state.GetConfig(r, source).Profiles
	slices.SortFunc(profiles, func(a, b *state.Profile) int { return strings.Compare(a.Name, b.Name) })
	users, unassigned := map[string]int{}, 0
	for _, p := range profiles {
		users[p.Uuid] = 0
	}
	state.Each(r, func(_ string, p state.Person) {
		switch _, assigned := users[p.Profile]; {
		case p.Source != source || p.Gone != "":
		case assigned:
			users[p.Profile]++
		default:
			unassigned++
		}
	})
	for _, p := range profiles {
		if p.IsDefault {
			users[p.Uuid] += unassigned
		}
		c.Profiles = append(c.Profiles, ProfileLine{source, p.Name, p.IsDefault, users[p.Uuid], p.Description})
		c.Services = append(c.Services, serviceLines(p)...)
	}
}

func serviceLines(p *state.Profile) []ServiceLine {
	all := []ServiceLine{}
	for _, s := range p.Services {
		all = append(all, ServiceLine{p.Name, s.Type, s.Name, s.Host, int(s.Port), s.Protocol})
	}
	return all
}

// OfUser is the input of sync.profile.
type OfUser struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// UserProfile is the result of sync.profile.
type UserProfile struct {
	Profile  string        `json:"profile"`
	Assigned bool          `json:"assigned"` // false: it is CUCM's default profile
	Services []ServiceLine `json:"uc_services"`
}

func (f *Feature) showProfile(_ context.Context, in *OfUser) (*UserProfile, error) {
	j, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	p, assigned := state.ProfileOf(f.r.State(), j.Bare().String())
	if p == nil {
		return nil, fault.New(fault.NotFound, "sync.profile", in.User, in.User+" has no service profile: the user is not synchronized from CUCM, or CUCM has neither an assigned nor a default profile")
	}
	return &UserProfile{p.Name, assigned, serviceLines(p)}, nil
}
