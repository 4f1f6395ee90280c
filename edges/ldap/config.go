package ldap

import (
	"cmp"
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/security/tlspolicy"
)

// plan is what the settings say, with the servers and their connections. New settings make a new one.
type plan struct {
	text                 string // of all settings that it was made from
	servers              []*server
	bases                []string // of users
	filter               string
	name                 string // attribute that must be the name that was searched for; "": any person found will do
	exactURI             bool   // name holds the directory URI
	pattern              string
	account              string
	timeout              time.Duration
	domains              []string
	fields               map[person.Field][]string // attributes of people
	whose                identity                  // where an entry has its person's user name
	groups, policyGroups string                    // filters
	groupBases           []string
	active               string // filter that leaves out closed accounts
	prefix               bool   // only beginnings of names are searched for
	untrusting           error  // why no server can be trusted; nil: some can
}

// planOf reads the settings.
func (d *Directory) planOf(live *config.Live, text string) *plan {
	p := &plan{text: text, filter: live.String(setFilter), pattern: live.String(setUserDN), account: live.String(setBindDN),
		timeout: live.Duration(setTimeout), domains: split(live.String(setDomains))}
	kind := presets[live.String(setKind)]
	p.active, p.prefix, p.fields = kind.active, kind.prefix, maps.Clone(kind.fields)
	if p.filter == "" {
		p.filter, p.name = kind.filter, kind.name
	}
	if live.String(user.Scheme) == user.SchemeDirectoryURI {
		p.matchURI(live.String(setURIAttribute))
	}
	base, extra := live.String(setBase), splitBases(live.String(setExtraBases))
	p.bases, p.groupBases = distinctBases(base, extra), distinctBases(cmp.Or(live.String(setGroupsBase), base), extra)
	p.groups, p.policyGroups = live.String(setGroups), policyFilter(live)
	p.whose = identityOf(p.filter)
	own, _ := readAttributes(live.String(setAttributes)) // checked when it was set
	maps.Copy(p.fields, own)
	roots := live.Pool(setAuthorities)
	if roots != nil && roots.Equal(x509.NewCertPool()) {
		p.untrusting = fault.New(fault.Unavailable, "directory.trust", "", "ldap.authorities contains no readable certificate; set it to CA certificates in PEM format")
	}
	addresses, _ := parseServers(live.String(setServers)) // checked when it was set; none else
	for _, a := range addresses {
		p.servers = append(p.servers, &server{address: a, dial: d.o.Dial, binding: make(chan struct{}, 1), policy: live.TLS(), trust: tlspolicy.Link{Host: a.host, CAs: live.String(setAuthorities)}})
	}
	return p
}

// textOf returns all settings that a plan is made from.
func textOf(live *config.Live) string {
	return strings.Join([]string{live.String(setServers), live.String(setKind), live.String(setBase), live.String(setFilter), live.String(setUserDN),
		live.String(setBindDN), live.String(setAuthorities), live.Duration(setTimeout).String(), live.String(setDomains), live.String(setAttributes),
		live.String(setGroups), live.String(setPolicyGroups), live.String(config.RoomGroups), live.String(setGroupsBase), live.String(setExtraBases),
		live.String(user.Scheme), live.String(setURIAttribute)}, "\x00")
}

func (p *plan) serves(domain string) bool {
	return len(p.servers) > 0 && (len(p.domains) == 0 || slices.Contains(p.domains, domain))
}

// fill puts a person's names into a text, each escaped for its place.
func fill(text string, who jid.JID, escape func(string) string) string {
	name := jid.Unescape(who.Local)
	return strings.NewReplacer("{user}", escape(name), "{domain}", escape(who.Domain), "{address}", escape(name+"@"+who.Domain)).Replace(text)
}

// search returns the request that finds a user, for searchUsers.
func (p *plan) search(who jid.JID) *ldap.SearchRequest {
	attributes := append([]string{"displayName", "cn", "mail"}, statusAttributes...)
	if p.name != "" {
		attributes = append(attributes, p.name)
	}
	const twoAreTooMany = 2
	return ldap.NewSearchRequest("", ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, twoAreTooMany, int(max(p.timeout/time.Second, 1)), false,
		fill(p.filter, who, ldap.EscapeFilter), attributes, nil)
}

// bindName returns the name that the pattern makes of a person's; false if the name could stand for another one there.
func (p *plan) bindName(who jid.JID) (string, bool) {
	if strings.Contains(p.pattern, "=") {
		return fill(p.pattern, who, ldap.EscapeDN), true
	}
	if strings.ContainsAny(jid.Unescape(who.Local), `@\/"`) { // name@domain and DOMAIN\name know no escapes
		return "", false
	}
	return fill(p.pattern, who, func(s string) string { return s }), true
}

// same reports whether an entry's name is the one that was searched for. Directories take letters with
// and without accents for the same; here they are different people.
func (p *plan) same(e *ldap.Entry, who jid.JID) bool {
	if p.name == "" {
		return true
	}
	return slices.ContainsFunc(e.GetEqualFoldAttributeValues(p.name), func(name string) bool {
		if p.exactURI {
			j, ok := user.JIDInScheme(user.SchemeDirectoryURI, "", name, "")
			return ok && j == who.Bare()
		}
		j, err := jid.New(jid.Escape(name), who.Domain, "")
		return err == nil && j.Local == who.Local
	})
}
