package ldap

import (
	"errors"
	"slices"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/model/person"
)

// The settings of the company's directory. Their checks are simple and our own: every node applies them to the
// same entry, whatever release of a library it was built with.
var (
	setServers = config.String("ldap.servers", "", checkServers, config.Node,
		"LDAP servers for authentication, in order of preference: ldaps://dc1.example.com, or ldap://dc1.example.com for StartTLS. Empty: LDAP is off.").List(config.Commas)
	setKind = config.Enum("ldap.kind", openLDAP, []string{openLDAP, activeDirectory}, config.Cluster,
		"LDAP server type. Selects the default user search filter and attribute mapping.")
	setBase = config.String("ldap.base", "", nil, config.Cluster,
		"LDAP search base for users, such as ou=people,dc=example,dc=com. Empty: no searches, so logins require ldap.user_dn.")
	setFilter = config.String("ldap.filter", "", checkFilter, config.Cluster,
		"LDAP filter that finds a user. {address} is the JID of the user who logs in; {user} and {domain} are its two parts. Empty: "+presets[activeDirectory].filter+" for Active Directory, "+presets[openLDAP].filter+" for OpenLDAP.")
	setUserDN = config.String("ldap.user_dn", "", checkPattern, config.Cluster,
		"Template for binding as the user without a search: uid={user},ou=people,dc=example,dc=com, or {user}@corp.example.com for Active Directory. Empty: search for the user's DN.")
	setBindDN = config.String("ldap.bind_dn", "", nil, config.Cluster,
		"Bind DN of the LDAP search account. Set its password with muster secret set ldap. Empty: search anonymously.")
	setAuthorities = config.Certificates("ldap.authorities",
		"CA certificates (PEM) for verifying LDAP servers: the text from BEGIN CERTIFICATE to END CERTIFICATE, not a path. Load a file with muster settings set ldap.authorities --file ca.pem. Empty: use tls.trusted_cas and the system's CAs.")
	setTimeout = config.Duration("ldap.timeout", 3*time.Second, 100*time.Millisecond, 10*time.Second, config.Cluster,
		"Timeout for an LDAP request, after which the next server is tried.")
	setRemember = config.Duration("ldap.remember", 5*time.Minute, 0, 24*time.Hour, config.Cluster,
		"Time for which a node caches a successful LDAP login as a keyed hash. A password that was changed or disabled in LDAP may keep working for this long. 0: no caching.")
	setDomains = config.String("ldap.domains", "", nil, config.Cluster,
		"IM domains whose users authenticate against LDAP. Empty: all domains.").List(config.Commas).Domains()
	setAttributes = config.String("ldap.attributes", "", checkAttributes, config.Cluster,
		"LDAP attributes for user search and vCards, as comma-separated FIELD=ATTRIBUTE pairs such as phone=ipPhone. Fields: name, first, last, email, phone, mobile, title, department, company, photo. Omit the attribute to hide a field. Empty: the standard attributes for ldap.kind.").Items(",")
	setGroups = config.String("ldap.groups", "", checkGroups, config.Cluster,
		"LDAP filter for groups whose members appear in each other's rosters: (cn=team-*). Empty: no shared groups.")
	setPolicyGroups = config.String("ldap.policy_groups", "", checkGroups, config.Cluster,
		"LDAP filter for groups to synchronize without adding them to rosters, such as (cn=desk-*). You can use these groups, like those of ldap.groups, in ethical walls, retention rules and legal holds, and to grant roles and room membership. Empty: none.")
	setExtraBases = config.String("ldap.extra_bases", "", checkBases, config.Cluster,
		"Further LDAP search bases for users and groups, separated by semicolons: ou=emea,dc=example,dc=com;ou=apac,dc=example,dc=com. Empty: none.").Items(";")
	setGroupsBase = config.String("ldap.groups_base", "", nil, config.Cluster,
		"LDAP search base for groups: ou=groups,dc=example,dc=com. Empty: use ldap.base.")
)

// The kinds of directories.
const (
	openLDAP        = "openldap"
	activeDirectory = "active-directory"
)

// preset is how a kind of directory keeps people.
type preset struct {
	filter string // finds one of them
	name   string // the attribute with the name that people log in with
	active string // leaves out whose account is closed
	prefix bool   // it is quick only if the beginning of a name is searched for
	fields map[person.Field][]string
}

var presets = map[string]preset{
	openLDAP: {filter: "(&(objectClass=person)(uid={user}))", name: "uid", fields: fields("ou", "o", "jpegPhoto")},
	activeDirectory: {filter: "(&(objectCategory=person)(objectClass=user)(sAMAccountName={user}))", name: "sAMAccountName",
		active: "(!(userAccountControl:1.2.840.113556.1.4.803:=2))", prefix: true, fields: fields("department", "company", "thumbnailPhoto")},
}

// fields returns the attributes of people, of which the first counts that somebody has.
func fields(department, company, photo string) map[person.Field][]string {
	return map[person.Field][]string{
		person.Name: {"displayName", "cn"}, person.First: {"givenName"}, person.Last: {"sn"}, person.Email: {"mail"},
		person.Phone: {"telephoneNumber"}, person.Mobile: {"mobile"}, person.Title: {"title"},
		person.Department: {department}, person.Company: {company}, person.Photo: {photo},
	}
}

// readAttributes returns the attributes that an administrator named.
func readAttributes(text string) (map[person.Field][]string, error) {
	out := map[person.Field][]string{}
	for _, part := range split(text) {
		name, attribute, ok := strings.Cut(part, "=")
		if !ok || !slices.Contains(person.Fields(), person.Field(name)) || !isAttribute(attribute) && attribute != "" {
			return nil, errors.New("must be fields with attributes, such as phone=ipPhone,photo= (the fields: name, first, last, email, phone, mobile, title, department, company, photo)")
		}
		out[person.Field(name)] = nil
		if attribute != "" {
			out[person.Field(name)] = []string{attribute}
		}
	}
	return out, nil
}

// isAttribute reports whether a text can be an attribute's name (RFC 4512 section 2.5).
func isAttribute(text string) bool {
	return text != "" && strings.IndexFunc(text, func(r rune) bool {
		return r != '-' && r != ';' && r != '.' && (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z')
	}) < 0
}

func checkAttributes(text string) error {
	_, err := readAttributes(text)
	return err
}

const maxServers = 16 // of a directory

var errServers = errors.New("must be addresses such as ldaps://dc1.example.com, or ldap://dc1.example.com:389 for StartTLS, separated by commas")

// address is where a server is.
type address struct {
	tls        bool // from the first byte
	host, port string
}

func (a address) String() string {
	scheme, host := "ldap://", a.host
	if a.tls {
		scheme = "ldaps://"
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return scheme + host + ":" + a.port
}

func parseServers(text string) ([]address, error) {
	var all []address
	for _, part := range split(text) {
		a := address{port: "389"}
		rest, plain := strings.CutPrefix(part, "ldap://")
		if !plain {
			rest, a.tls = strings.CutPrefix(part, "ldaps://")
			a.port = "636"
		}
		rest = strings.TrimSuffix(rest, "/")
		host, port, given := rest, "", false
		if inner, ok := strings.CutPrefix(rest, "["); ok { // an IPv6 address
			host, port, given = strings.Cut(inner, "]")
			if port, ok = strings.CutPrefix(port, ":"); !given || port != "" && !ok {
				return nil, errServers
			}
			given = ok
		} else {
			host, port, given = strings.Cut(rest, ":")
		}
		if given {
			a.port = port
		}
		a.host = host
		if !plain && !a.tls || host == "" || strings.ContainsAny(host, "/?#@ []") || a.port == "" || len(a.port) > 5 || strings.Trim(a.port, "0123456789") != "" {
			return nil, errServers
		}
		all = append(all, a)
	}
	if len(all) > maxServers {
		return nil, errors.New("more than 16 servers")
	}
	return all, nil
}

// split returns the parts of a list.
func split(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\n' || r == '\r' || r == '\t' })
}

func checkServers(text string) error {
	_, err := parseServers(text)
	return err
}

func checkFilter(text string) error {
	if text != "" && (!strings.HasPrefix(text, "(") || !strings.HasSuffix(text, ")") || !strings.Contains(text, "{user}") && !strings.Contains(text, "{address}")) {
		return errors.New("must be a filter in parentheses that holds {user} or {address}, such as (uid={user})")
	}
	return nil
}

func checkGroups(text string) error {
	if text != "" && (!strings.HasPrefix(text, "(") || !strings.HasSuffix(text, ")") || strings.Count(text, "(") != strings.Count(text, ")")) {
		return errors.New("must be a filter in parentheses, such as (cn=team-*)")
	}
	return nil
}

func checkPattern(text string) error {
	if text != "" && !strings.Contains(text, "{user}") && !strings.Contains(text, "{address}") {
		return errors.New("must hold {user} or {address}, such as uid={user},ou=people,dc=example,dc=com")
	}
	return nil
}
