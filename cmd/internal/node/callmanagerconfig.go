package node

import (
	"context"

	"muster/feature/sync/state"
)

// Profiles implements callmanager.Source.
func (s phoneSource) Profiles(ctx context.Context, refused func(uuid, name string, err error)) (all []*state.Profile, err error) {
	read, err := s.Client.Profiles(ctx, refused)
	for _, p := range read {
		profile := &state.Profile{Uuid: p.UUID, Name: p.Name, Description: p.Description, IsDefault: p.Default}
		for _, v := range p.Services {
			profile.Services = append(profile.Services, &state.Service{Type: v.Type, Product: v.Product, Name: v.Name, Host: v.Host, Port: uint32(v.Port),
				Protocol: v.Protocol, Verification: v.Verification})
		}
		all = append(all, profile)
	}
	return all, err
}

// LDAP implements callmanager.Source.
func (s phoneSource) LDAP(ctx context.Context) (*state.LDAP, error) {
	read, err := s.Client.LDAP(ctx)
	out := &state.LDAP{Enabled: read.Enabled, BindDn: read.BindDN, SearchBase: read.SearchBase}
	for _, h := range read.Hosts {
		out.Hosts = append(out.Hosts, &state.LDAPHost{Host: h.Host, Port: uint32(h.Port), Tls: h.TLS})
	}
	return out, err
}

// Groups implements callmanager.Source.
func (s phoneSource) Groups(ctx context.Context) (all []*state.Group, err error) {
	read, err := s.Client.Groups(ctx)
	for _, g := range read {
		all = append(all, &state.Group{Name: g.Name, Servers: g.Servers, Ha: g.HA})
	}
	return all, err
}
