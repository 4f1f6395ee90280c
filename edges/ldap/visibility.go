package ldap

import (
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// A server omits an attribute that the search account may not read, just like one that the entry lacks. OpenLDAP tells
// them apart in a filter: (!(name=*)) matches an entry that lacks the attribute, but not one that hides it. That filter
// also fails for an attribute outside the schema, so the schema is read first.

const (
	openLDAPSchema = "cn=Subschema"
	schemaLifetime = 10 * time.Minute
	noAttributes   = "1.1" // RFC 4511 section 4.5.1.8
	ldsCapability  = "1.2.840.113556.1.4.1851"
)

// schema has those of statusAttributes that a server defines. It is empty unless the server is OpenLDAP.
type schema struct {
	defined []string
	lds     bool // the server is AD LDS, whose users need not have adState
	read    time.Time
}

func (s schema) equal(other schema) bool {
	return s.lds == other.lds && slices.Equal(s.defined, other.defined)
}

// visibility says what the absence of an attribute means in a search result.
type visibility struct {
	schema
	absent map[string]absences // by DN
}

// absences has a bit for each of optionalState, which is set if the server confirms that an entry lacks it.
type absences uint8

func (p *plan) readSchema(l *link) (schema, error) {
	s := l.server
	s.mu.Lock()
	cached := s.schema
	s.mu.Unlock()
	if time.Since(cached.read) < schemaLifetime {
		return cached, nil
	}

	dn, filter, attribute := openLDAPSchema, "(objectClass=subschema)", "attributeTypes"
	if p.active != "" {
		dn, filter, attribute = "", "(objectClass=*)", "supportedCapabilities"
	}
	e, err := readEntry(l, dn, filter, []string{attribute})
	if !answered(classify(err)) {
		return schema{}, err
	}

	fresh := schema{defined: cached.defined, read: time.Now()}
	fresh.lds = e != nil && slices.Contains(e.GetEqualFoldAttributeValues("supportedCapabilities"), ldsCapability)
	if e != nil && has(e, "attributeTypes") {
		types := strings.Join(e.GetEqualFoldAttributeValues("attributeTypes"), " ")
		undefined := func(name string) bool { return !strings.Contains(types, "'"+name+"'") }
		fresh.defined = slices.DeleteFunc(slices.Clone(statusAttributes), undefined)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.schema = fresh
	return fresh, nil
}

// readVisibility returns the visibility for the users that match a filter.
func (p *plan) readVisibility(l *link, bases []string, filter string) (visibility, error) {
	s, err := p.readSchema(l)
	if err != nil {
		return visibility{}, err
	}

	v := visibility{s, map[string]absences{}}
	for i, name := range optionalState {
		if !slices.Contains(s.defined, name) {
			continue
		}
		for _, base := range bases {
			search := subtreeSearch("(&"+filter+"(!("+name+"=*)))", []string{noAttributes})
			err := encodedPagesUnder(l, []string{base}, search, func(e encodedEntry) bool {
				v.absent[string(e.dn())] |= 1 << i
				return true
			})
			if err != nil && !isWrongBase(err) { // the search for the entries reports a wrong base
				return visibility{}, err
			}
		}
	}
	return v, nil
}

// unreadState returns the attributes of an account's state that the server withholds.
func (p *plan) unreadState(e *ldap.Entry, v visibility) (names []string) {
	for _, name := range adState {
		if _, ok := number(e, name); !ok && p.inAD(e) && !v.lds {
			names = append(names, name)
		}
	}
	for i, name := range optionalState {
		if !has(e, name) && slices.Contains(v.defined, name) && v.absent[e.DN]&(1<<i) == 0 {
			names = append(names, name)
		}
	}
	return names
}

func hasID(e *ldap.Entry) bool { return has(e, "entryUUID") || has(e, "objectGUID") }

func (p *plan) unreadID(e *ldap.Entry, v visibility) string {
	switch {
	case hasID(e):
	case p.inAD(e):
		return "objectGUID"
	case slices.Contains(v.defined, "entryUUID"):
		return "entryUUID"
	}
	return ""
}

func (p *plan) unreadPrimary(e *ldap.Entry) string {
	needed := []string{"gidNumber"}
	if p.inAD(e) || has(e, "objectSid") {
		needed = []string{"primaryGroupID", "objectSid"}
	}

	for _, name := range needed {
		if !has(e, name) {
			return name
		}
	}
	return ""
}

// withheld explains that an attribute of an entry cannot be read.
func withheld(attribute, dn string) string {
	return "ldap.bind_dn cannot read " + attribute + " of " + dn + "; grant it read access"
}
