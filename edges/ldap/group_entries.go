package ldap

import (
	"cmp"
	"encoding/hex"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/model/fact"
)

// groupEntry is an LDAP group with its direct members.
type groupEntry struct {
	id, name  string
	stamp     string // changes with the group; "": the server has none
	members   []memberDN
	names     []string // the members of a POSIX group
	unread    string   // why the members are unknown
	partial   string   // why members may be missing
	permanent bool     // id is not the DN

	primaryKey    string // the primaryKeys of users whose primary group this is include it; "": it cannot be one
	primaryFilter string // finds those users
}

type memberDN struct{ dn, key string }

var (
	groupAttributes  = []string{"cn", "objectClass", "entryUUID", "objectGUID", "entryCSN", "uSNChanged", "objectSid", "gidNumber", "groupType", "instanceType"}
	memberAttributes = []string{"member", "uniqueMember", "memberUid"}
	optionalUID      = regexp.MustCompile(`#'[01]*'B$`) // RFC 4517 section 3.3.21
)

const ridSize = 4 // the relative identifier ends a SID

// idOf returns what an entry keeps when it is renamed or moved.
func idOf(e *ldap.Entry) string {
	if id := e.GetEqualFoldAttributeValue("entryUUID"); id != "" {
		return id
	}
	if id := e.GetEqualFoldRawAttributeValue("objectGUID"); len(id) > 0 {
		return hex.EncodeToString(id)
	}
	return folded(e.DN)
}

func stampOf(e *ldap.Entry) string {
	return cmp.Or(e.GetEqualFoldAttributeValue("entryCSN"), e.GetEqualFoldAttributeValue("uSNChanged"))
}

// folded normalizes a DN, so that two spellings of it are equal.
func folded(text string) string {
	if isPlainDN(text) {
		return strings.ToLower(text)
	}
	return foldedByParsing(text)
}

// isPlainDN reports whether a DN has nothing to escape, sort or trim. Parsing it would take longer than reading its entry.
func isPlainDN(text string) bool {
	last := byte(',')
	for _, c := range []byte(text) {
		afterSeparator := last == ',' || last == '='
		switch c {
		case '\\', '"', '+', ';', '<', '>', '#':
			return false
		case ' ':
			if afterSeparator {
				return false
			}
		case ',', '=':
			if afterSeparator || last == ' ' {
				return false
			}
		}
		if c < ' ' || c > '~' {
			return false
		}
		last = c
	}
	return last != ' '
}

func foldedByParsing(text string) string {
	dn, err := ldap.ParseDN(text)
	if err != nil {
		return strings.ToLower(text)
	}
	return strings.ToLower(dn.String())
}

// isGroup reports whether an entry has a class such as group, groupOfNames or posixGroup.
func isGroup(e *ldap.Entry) bool {
	return slices.ContainsFunc(e.GetEqualFoldAttributeValues("objectClass"), func(class string) bool { return strings.Contains(strings.ToLower(class), "group") })
}

// readGroup reads the members of a group, also in ranges, as Active Directory returns more than 1500. It returns the group with any error.
func (p *plan) readGroup(l *link, e *ldap.Entry) (*groupEntry, error) {
	g := &groupEntry{id: idOf(e), permanent: hasID(e), stamp: stampOf(e), partial: p.unreadPrimaryKey(e)}
	g.name = cmp.Or(plainText(commonName(e)), g.id)
	sid, gid := e.GetEqualFoldRawAttributeValue("objectSid"), e.GetEqualFoldAttributeValue("gidNumber")
	if rid, ok := ridOf(sid); ok {
		g.primaryKey, g.primaryFilter = string(sid), "(primaryGroupID="+strconv.FormatUint(uint64(rid), 10)+")"
	} else if gid != "" {
		g.primaryKey, g.primaryFilter = "gid:"+gid, "(gidNumber="+ldap.EscapeFilter(gid)+")"
	}
	stamp := ""
	for wanted, first := memberAttributes, true; len(wanted) > 0; first = false {
		found, err := readEntry(l, e.DN, anyEntry, append([]string{"entryCSN", "uSNChanged"}, wanted...))
		switch {
		case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject), err == nil && (found == nil || !first && stampOf(found) != stamp):
			return g, errOutdated // a removal shifts the ranges
		case err != nil:
			g.members, g.names = nil, nil
			return g, err
		}

		before := len(g.members) + len(g.names)
		stamp, wanted = stampOf(found), g.take(found, wanted)
		if !first && len(g.members)+len(g.names) == before {
			g.unread = someMembers + e.DN
		}
	}
	if len(g.members) == 0 && p.catalogHidesMembers(l.server.address, e) {
		g.partial = "a global catalog lacks the attribute member of " + e.DN + "; make it a universal group"
	}
	slices.SortFunc(g.members, func(a, b memberDN) int { return cmp.Compare(a.key, b.key) }) // so that paths do not depend on the server
	return g, nil
}

const someMembers = "the LDAP server returns only some members of "

// commonName returns an entry's cn. The DN usually has it too, if the attribute is withheld.
func commonName(e *ldap.Entry) string {
	name := e.GetEqualFoldAttributeValue("cn")
	if dn, err := ldap.ParseDN(e.DN); name == "" && err == nil && strings.HasPrefix(strings.ToLower(e.DN), "cn=") {
		return dn.RDNs[0].Attributes[0].Value
	}
	return name
}

func hasClass(e *ldap.Entry, class string) bool {
	return slices.ContainsFunc(e.GetEqualFoldAttributeValues("objectClass"), func(c string) bool { return strings.EqualFold(c, class) })
}

// unreadPrimaryKey returns why the users who have a group as their primary group cannot be found, or "".
func (p *plan) unreadPrimaryKey(e *ldap.Entry) string {
	switch {
	case has(e, "objectSid"):
	case has(e, "groupType"), hasClass(e, "group") && p.inAD(e):
		return withheld("objectSid", e.DN)
	case hasClass(e, "posixGroup") && !has(e, "gidNumber"):
		return withheld("gidNumber", e.DN)
	}
	return ""
}

func (a address) isCatalog() bool { return a.port == "3268" || a.port == "3269" }

// catalogHidesMembers reports whether an entry may be a global catalog's copy of another domain's global or domain local
// group, which has no members there. Only a catalog returns entries of other domains, at whatever port it is reached.
func (p *plan) catalogHidesMembers(server address, e *ldap.Entry) bool {
	const universal, writable = 0x8, 0x4
	if !has(e, "objectSid") || flag(e, "groupType", universal) == fact.Yes || flag(e, "instanceType", writable) == fact.Yes {
		return false
	}
	return server.isCatalog() || len(p.groupBases) > 0 && adDomainOf(e.DN) != adDomainOf(p.groupBases[0])
}

// adDomainOf returns the domain components that end a DN.
func adDomainOf(dn string) string {
	_, domain, _ := strings.Cut(","+folded(dn), ",dc=")
	return domain
}

// take adds the members in a response, and returns the ranges to request next.
func (g *groupEntry) take(e *ldap.Entry, requested []string) (next []string) {
	for _, a := range e.Attributes {
		name, option, _ := strings.Cut(strings.ToLower(a.Name), ";")
		if !slices.ContainsFunc(memberAttributes, func(m string) bool { return strings.EqualFold(m, name) }) {
			continue
		}
		for _, value := range a.Values {
			if name == "memberuid" && !strings.Contains(value, "=") {
				g.names = append(g.names, value)
			} else if dn := optionalUID.ReplaceAllString(value, ""); dn != "" {
				g.members = append(g.members, memberDN{dn, folded(dn)})
			}
		}
		_, end, _ := strings.Cut(option, "-")
		if last, err := strconv.Atoi(end); err == nil && strings.HasPrefix(option, "range=") {
			if rest := name + ";range=" + strconv.Itoa(last+1) + "-*"; len(a.Values) > 0 && !slices.Contains(requested, rest) {
				next = append(next, rest)
			} else {
				g.unread = someMembers + e.DN
			}
		}
	}
	return next
}

const anyEntry = "(objectClass=*)"

// readEntry returns the entry with a DN; nil if it does not match the filter.
func readEntry(l *link, dn, filter string, attributes []string) (*ldap.Entry, error) {
	found, err := l.Search(ldap.NewSearchRequest(dn, ldap.ScopeBaseObject, ldap.NeverDerefAliases, 0, 0, false, filter, attributes, nil))
	if err != nil || len(found.Entries) == 0 {
		return nil, err
	}
	return found.Entries[0], nil
}

// unreadable explains why a member is unknown.
func unreadable(dn string, err error) string {
	if ldap.IsErrorWithCode(err, ldap.LDAPResultReferral) {
		return dn + " is in another domain; use a global catalog (port 3269) in ldap.servers, make all nested groups of other domains universal, and replicate accountExpires and pwdLastSet to it"
	}
	return dn + " does not exist or is not readable; remove it from the group, or let ldap.bind_dn read it"
}
