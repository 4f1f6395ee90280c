package ldap

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/jid"
	"muster/internal/model/person"
)

// sampleSize is the number of entries per search base that the connection test reads. The first user may be the search
// account, which can read more of itself.
const sampleSize = 10

// maxEmptyGroups is the number of groups without members that the connection test examines, with a search for each.
const maxEmptyGroups = 200

// examineAccess reports what the search account cannot read of a user, or of a sample of users, and of groups.
func (p *plan) examineAccess(l *link, tell reporter, who jid.JID) {
	report := func(check func() error) {
		begun := time.Now()
		if err := check(); err != nil {
			tell(person.AccessStep, time.Since(begun), "", err)
		}
	}

	filter := p.allUsers()
	if !who.IsZero() {
		filter = fill(p.filter, who, ldap.EscapeFilter)
	}
	if p.searchable() {
		report(func() error { return p.checkUserAccess(l, filter) })
	}
	if p.groups+p.policyGroups != "" {
		report(func() error { return p.checkGroupAccess(l, "(|"+p.groups+p.policyGroups+")") })
	}
}

func sample(l *link, bases []string, filter string, attributes []string) (all []*ldap.Entry, err error) {
	search := subtreeSearch(filter, attributes)
	search.SizeLimit = sampleSize
	for _, search.BaseDN = range bases {
		found, err := l.Search(search)
		if err != nil && !isLimit(err) {
			return nil, missingBase(search.BaseDN, err)
		}
		if found != nil {
			all = append(all, found.Entries...)
		}
	}
	return all, nil
}

func (p *plan) checkUserAccess(l *link, filter string) error {
	users, err := sample(l, p.bases, filter, p.search(jid.JID{}).Attributes)
	if err != nil {
		return err
	}

	for _, e := range users {
		v, err := p.readVisibility(l, []string{e.DN}, filter)
		if err != nil {
			return err
		}

		unread := append(p.unreadState(e, v), p.unreadID(e, v))
		if p.nameless(e) {
			unread = append(unread, p.name)
		}
		if p.inAD(e) && p.groups+p.policyGroups != "" {
			unread = append(unread, p.unreadPrimary(e))
		}
		unread = slices.DeleteFunc(unread, func(name string) bool { return name == "" })
		if len(unread) == 0 {
			continue
		}

		text := withheld(strings.Join(unread, ", "), e.DN)
		if l.server.isCatalog() {
			text += ", and replicate these attributes to the global catalog"
		}
		return errors.New(text)
	}
	return nil
}

func (p *plan) checkGroupAccess(l *link, filter string) error {
	groups, err := p.listGroups(l, filter, groupAttributes)
	if err != nil || len(groups) == 0 {
		return err
	}
	s, err := p.readSchema(l)
	if err != nil {
		return err
	}

	for _, e := range groups {
		if problem := p.unreadPrimaryKey(e); problem != "" {
			return errors.New(problem)
		}
		if attribute := p.unreadID(e, visibility{schema: s}); attribute != "" {
			return errors.New(withheld(attribute, e.DN))
		}
	}

	filled, err := p.listGroups(l, "(&"+filter+"(|(member=*)(uniqueMember=*)(memberUid=*)))", []string{noAttributes})
	if err != nil {
		return err
	} else if len(filled) == 0 {
		return errors.New("no group lists a member: unless all are empty, " + withheld("member, uniqueMember or memberUid", groups[0].DN))
	}

	hasMembers := map[string]bool{}
	for _, e := range filled {
		hasMembers[e.DN] = true
	}
	empty := slices.DeleteFunc(groups, func(e *ldap.Entry) bool { return hasMembers[e.DN] })
	for _, e := range empty[:min(len(empty), maxEmptyGroups)] {
		if err := p.checkEmptyGroup(l, e); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) listGroups(l *link, filter string, attributes []string) (all []*ldap.Entry, err error) {
	err = pagesUnder(l, p.groupBases, subtreeSearch(filter, attributes), func(e *ldap.Entry) bool {
		all = append(all, e)
		return true
	})
	if isLimit(err) {
		return nil, errLimit
	}
	return all, err
}

// checkEmptyGroup fails if a group only looks empty. Active Directory then still has users that name it in memberOf,
// and other servers do not confirm that the attribute is absent.
func (p *plan) checkEmptyGroup(l *link, e *ldap.Entry) error {
	if has(e, "objectGUID") {
		named, err := p.probeAll(l, "ldap.base", p.bases, "(memberOf="+ldap.EscapeFilter(e.DN)+")")
		if named {
			return errors.New(withheld("member", e.DN))
		}
		return err
	}

	attribute := "member"
	if hasClass(e, "groupOfUniqueNames") {
		attribute = "uniqueMember"
	} else if hasClass(e, "posixGroup") && !hasClass(e, "groupOfNames") {
		attribute = "memberUid"
	}
	confirmed, err := readEntry(l, e.DN, "(!("+attribute+"=*))", []string{noAttributes})
	if err == nil && confirmed == nil {
		return errors.New(withheld(attribute, e.DN))
	}
	return err
}
