package ldap

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/outside"
)

const (
	singly       = 50        // unknown members up to which each is looked up; for more, all users are listed
	maxPeople    = 1_000_000 // users whose names are cached, about 200 MiB
	primaryBatch = 100       // groups in one search for primary members
)

var errCrowd = outside.Refused.Mark(errors.New("the LDAP directory has more than a million users under ldap.base"))

// memberEntry is a member that is not a group.
type memberEntry struct {
	id       uint64 // as person.Member.Entry
	name     string // user name; "": it is no user, or cannot be read
	disabled fact.Fact
	unread   string // why it cannot be read
}

func (p *plan) allUsers() string {
	return strings.NewReplacer("{user}", "*", "{address}", "*", "{domain}", "*").Replace(p.filter)
}

func (p *plan) memberAttributes(further ...string) []string {
	return append(further, p.whose.attribute, "entryUUID", "objectGUID", "userAccountControl")
}

func (p *plan) memberOf(e *ldap.Entry) *memberEntry {
	m := &memberEntry{id: person.EntryOf(idOf(e)), name: e.GetEqualFoldAttributeValue(p.whose.attribute), disabled: fact.No}
	if p.active != "" {
		m.disabled = flag(e, "userAccountControl", accountDisable)
	}
	if p.nameless(e) {
		m.unread = withheld(p.name, e.DN)
	}
	return m
}

// otherMember returns a member that seems to be neither a user nor a group.
func otherMember(e *ldap.Entry) *memberEntry {
	m := &memberEntry{id: person.EntryOf(idOf(e))}
	if !has(e, "objectClass") {
		m.unread = withheld("objectClass", e.DN)
	}
	return m
}

// resolveMembers identifies the unknown members, and returns the nested groups that this synchronization has not read yet.
func (r *groupReading) resolveMembers() (map[string]*ldap.Entry, error) {
	unknown, nested := map[string]string{}, map[string]*ldap.Entry{} // by folded DN
	newcomers := 0
	for _, g := range r.current { // order: any; forgetMembers may concern the groups of earlier levels too
		for _, m := range g.members {
			if r.entries[m.key] == nil && r.current[m.key] == nil && unknown[m.key] == "" {
				if unknown[m.key] = m.dn; r.groups[m.key] == nil {
					newcomers++
				}
			}
		}
	}
	if newcomers > singly && !r.listed {
		r.listed = true
		if err := r.listUsers(); err != nil && !isLimit(err) {
			return nil, err
		}
	}
	for key, dn := range unknown { // order: any
		if r.entries[key] != nil {
			continue
		}
		e, err := r.identify(key, dn)
		switch missing := ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInvalidDNSyntax) || err == nil && e == nil; {
		case missing && r.groups[key] != nil: // Active Directory does not mark a group as changed when a member is renamed
			return nil, errOutdated
		case missing:
			r.entries[key] = &memberEntry{unread: unreadable(dn, err)}
		case isWithheld(err):
			r.skip(dn, err)
			r.entries[key] = &memberEntry{unread: unreadable(dn, err)}
		case err != nil:
			return nil, err
		case r.entries[key] != nil:
		case isGroup(e):
			nested[key] = e
		default:
			r.entries[key] = otherMember(e)
		}
		r.progress(len(r.entries), len(r.current))
	}
	return nested, nil
}

// identify reads one member, and caches it if it is a user. An entry outside the search bases cannot log in, and
// may have the name of one that can.
func (r *groupReading) identify(key, dn string) (*ldap.Entry, error) {
	if r.groups[key] == nil && (r.plan.pattern != "" || len(r.plan.bases) == 0 || isUnder(key, r.plan.bases)) {
		e, err := readEntry(r.link, dn, r.plan.allUsers(), r.plan.memberAttributes())
		if e != nil {
			r.entries[key] = r.plan.memberOf(e)
		}
		if e != nil || err != nil {
			return e, err
		}
	}
	return readEntry(r.link, dn, anyEntry, groupAttributes)
}

func (r *groupReading) listUsers() error {
	err := pagesUnder(r.link, r.plan.bases, subtreeSearch(r.plan.allUsers(), r.plan.memberAttributes()), func(e *ldap.Entry) bool {
		if r.entries[folded(e.DN)] = r.plan.memberOf(e); len(r.entries)%pageSize == 0 {
			r.progress(len(r.entries), len(r.current))
		}
		return len(r.entries) <= maxPeople
	})
	if len(r.entries) > maxPeople {
		return errCrowd
	}
	return err
}

// readPrimaryMembers finds the users whose entries name one of the groups as their primary group, which does not list them.
func (r *groupReading) readPrimaryMembers() error {
	r.primary, r.problems = map[string][]*memberEntry{}, map[string]string{}
	filters := map[string]string{} // by primary key
	for _, g := range r.current {  // order: any
		if g.primaryKey != "" {
			filters[g.primaryKey] = g.primaryFilter
		}
	}
	attributes := r.plan.memberAttributes("objectSid", "primaryGroupID", "gidNumber")
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(filters)), primaryBatch) {
		var anyOf strings.Builder
		for _, key := range batch {
			anyOf.WriteString(filters[key])
		}
		err := pagesUnder(r.link, r.plan.bases, subtreeSearch("(&"+r.plan.allUsers()+"(|"+anyOf.String()+"))", attributes), func(e *ldap.Entry) bool {
			for _, key := range primaryKeys(e) {
				r.primary[key] = append(r.primary[key], r.plan.memberOf(e))
			}
			return true
		})
		if !isLimit(err) && err != nil {
			return err
		}
		for i := 0; err != nil && i < len(batch); i++ {
			r.problems[batch[i]] = "the LDAP size limit for ldap.bind_dn hides users who have it as their primary group; raise the limit"
		}
	}
	return nil
}

// primaryKeys names a user's primary groups. That of Active Directory is in the user's own domain.
func primaryKeys(e *ldap.Entry) (keys []string) {
	sid := e.GetEqualFoldRawAttributeValue("objectSid")
	if rid, err := strconv.ParseUint(e.GetEqualFoldAttributeValue("primaryGroupID"), 10, 32); err == nil && len(sid) > ridSize {
		keys = append(keys, string(binary.LittleEndian.AppendUint32(slices.Clone(sid[:len(sid)-ridSize]), uint32(rid))))
	}
	if gid := e.GetEqualFoldAttributeValue("gidNumber"); gid != "" {
		keys = append(keys, "gid:"+gid)
	}
	return keys
}
