package axl

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
)

// reference names another object.
type reference struct {
	UUID string `xml:"uuid,attr"`
	Name string `xml:",chardata"`
}

// maxObjects bounds a list of configuration objects, in case a server ignores skip.
const maxObjects = 20_000

// listAll returns all objects of a type that is searched by name. tags are the elements of returnedTags.
func listAll[T any](ctx context.Context, c *Client, operation, tags string) (all []T, err error) {
	for size := c.page; len(all) < maxObjects; {
		var answer struct {
			Return struct {
				Objects []T `xml:",any"`
			} `xml:"return"`
		}
		err := c.call(ctx, operation, fmt.Sprintf("<searchCriteria><name>%%</name></searchCriteria><returnedTags>%s</returnedTags><skip>%d</skip><first>%d</first>", tags, len(all), size), &answer)
		if fits, ok := tooLarge(err); ok && size > 1 {
			size = max(1, min(size/2, fits/2))
			continue
		}
		if all = append(all, answer.Return.Objects...); err != nil || len(answer.Return.Objects) < size {
			return all, err
		}
	}
	return nil, fault.New(fault.TooLarge, "callmanager."+operation, c.Server, fmt.Sprintf("CUCM returned more than %d objects for %s", maxObjects, operation))
}

func portOf(text string) uint16 {
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 16)
	if err != nil {
		return 0
	}
	return uint16(n)
}

// services returns the UC services by name.
func (c *Client) services(ctx context.Context) (map[string]cucm.Service, error) {
	rows, err := listAll[struct {
		Type     string `xml:"serviceType"`
		Product  string `xml:"productType"`
		Name     string `xml:"name"`
		Host     string `xml:"hostnameorip"`
		Port     string `xml:"port"`
		Protocol string `xml:"protocol"`
	}](ctx, c, "listUcService", "<serviceType/><productType/><name/><hostnameorip/><port/><protocol/>")
	all := map[string]cucm.Service{}
	for _, r := range rows {
		all[r.Name] = cucm.Service{Type: r.Type, Product: r.Product, Name: r.Name, Host: strings.TrimSpace(r.Host), Port: portOf(r.Port), Protocol: r.Protocol}
	}
	return all, err
}

// Profiles returns all service profiles with their UC services. A profile that CUCM refuses to return is passed to refused and skipped.
func (c *Client) Profiles(ctx context.Context, refused func(uuid, name string, err error)) (all []cucm.Profile, err error) {
	listed, err := listAll[struct {
		UUID string `xml:"uuid,attr"`
		Name string `xml:"name"`
	}](ctx, c, "listServiceProfile", "<name/>")
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	services, err := c.services(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range listed {
		p, err := c.profile(ctx, bare(l.UUID), services)
		switch _, isRefusal := codeOf(err); {
		case err == nil:
			all = append(all, p)
		case isRefusal && !isBusy(err):
			refused(bare(l.UUID), l.Name, err)
		default:
			return nil, err
		}
	}
	return all, nil
}

func (c *Client) profile(ctx context.Context, uuid string, services map[string]cucm.Service) (cucm.Profile, error) {
	var answer struct {
		Name        string `xml:"return>serviceProfile>name"`
		Description string `xml:"return>serviceProfile>description"`
		Default     string `xml:"return>serviceProfile>isDefault"`
		Infos       []struct {
			Primary      string `xml:"primary"`
			Secondary    string `xml:"secondary"`
			Tertiary     string `xml:"tertiary"`
			Verification string `xml:"serverCertificateVerification"`
		} `xml:"return>serviceProfile>serviceProfileInfos>serviceProfileInfo"`
	}
	err := c.call(ctx, "getServiceProfile", "<uuid>{"+xmltree.Escape(strings.ToUpper(uuid))+"}</uuid>", &answer)
	p := cucm.Profile{UUID: uuid, Name: answer.Name, Description: answer.Description, Default: truth(answer.Default)}
	for _, info := range answer.Infos {
		for _, name := range []string{info.Primary, info.Secondary, info.Tertiary} {
			if s, ok := services[name]; ok {
				s.Verification = info.Verification
				p.Services = append(p.Services, s)
			}
		}
	}
	return p, err
}

// LDAP returns how CUCM authenticates end users.
func (c *Client) LDAP(ctx context.Context) (cucm.LDAP, error) {
	var answer struct {
		Enabled string `xml:"return>ldapAuthentication>authenticateEndUsers"`
		BindDN  string `xml:"return>ldapAuthentication>distinguishedName"`
		Base    string `xml:"return>ldapAuthentication>userSearchBase"`
		Servers []struct {
			Host string `xml:"hostName"`
			Port string `xml:"ldapPortNumber"`
			TLS  string `xml:"sslEnabled"`
		} `xml:"return>ldapAuthentication>servers>server"`
	}
	err := c.call(ctx, "getLdapAuthentication", "", &answer)
	out := cucm.LDAP{Enabled: truth(answer.Enabled), BindDN: strings.TrimSpace(answer.BindDN), SearchBase: strings.TrimSpace(answer.Base)}
	for _, s := range answer.Servers {
		h, standard := cucm.LDAPHost{Host: strings.TrimSpace(s.Host), TLS: truth(s.TLS)}, uint16(389)
		if h.TLS == fact.Yes {
			standard = 636
		}
		if h.Port = cmp.Or(portOf(s.Port), standard); h.Host != "" {
			out.Hosts = append(out.Hosts, h)
		}
	}
	return out, err
}

// Groups returns the presence redundancy groups.
func (c *Client) Groups(ctx context.Context) (all []cucm.Group, err error) {
	rows, err := listAll[struct {
		Name   string `xml:"name"`
		First  string `xml:"server1"`
		Second string `xml:"server2"`
		HA     string `xml:"haEnabled"`
	}](ctx, c, "listPresenceRedundancyGroup", "<name/><server1/><server2/><haEnabled>t</haEnabled>")
	for _, r := range rows {
		all = append(all, cucm.Group{Name: r.Name, Servers: strings.Fields(r.First + " " + r.Second), HA: truth(r.HA)})
	}
	return all, err
}
