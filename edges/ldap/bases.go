package ldap

import (
	"errors"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// splitBases splits a list of DNs at semicolons and line breaks. A semicolon within a DN is escaped (RFC 4514 section 2.4).
func splitBases(text string) (all []string) {
	for _, dn := range strings.FieldsFunc(strings.NewReplacer(`\\`, `\5c`, `\;`, `\3b`).Replace(text), func(r rune) bool { return r == ';' || r == '\n' }) {
		if dn = strings.TrimSpace(dn); dn != "" {
			all = append(all, dn)
		}
	}
	return all
}

func checkBases(text string) error {
	if slices.ContainsFunc(splitBases(text), func(dn string) bool { return !strings.Contains(dn, "=") }) {
		return errors.New("must be DNs separated by semicolons, such as ou=emea,dc=example,dc=com;ou=apac,dc=example,dc=com")
	}
	return nil
}

// distinctBases returns the bases without those that are empty or lie under another, so that no entry is found twice.
func distinctBases(first string, further []string) (all []string) {
	for _, base := range append([]string{first}, further...) {
		if base != "" && !isUnder(folded(base), all) {
			all = append(slices.DeleteFunc(all, func(other string) bool { return isUnder(folded(other), []string{base}) }), base)
		}
	}
	return all
}

// isUnder reports whether a folded DN is one of the bases or lies below it.
func isUnder(key string, bases []string) bool {
	return slices.ContainsFunc(bases, func(base string) bool { return key == folded(base) || strings.HasSuffix(key, ","+folded(base)) })
}

// searchUsers searches all user bases. A base that does not exist is an error only if no other has a match.
func (p *plan) searchUsers(l *link, search *ldap.SearchRequest) (*ldap.SearchResult, error) {
	if len(p.bases) == 0 {
		return l.Search(search)
	}
	all := new(ldap.SearchResult)
	var missing error
	for _, search.BaseDN = range p.bases {
		switch found, err := l.Search(search); {
		case ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject):
			missing = missingBase(search.BaseDN, err)
		case err != nil:
			return found, missingBase(search.BaseDN, err)
		default:
			all.Entries = append(all.Entries, found.Entries...)
		}
	}
	if len(all.Entries) > 0 {
		return all, nil
	}
	return all, missing
}

// baseError is an LDAP result that means a wrong search base. Its text omits the result code.
type baseError struct {
	base   string
	result error
}

// Error implements error.
func (e baseError) Error() string {
	return "the search base " + e.base + " does not exist, or the search account cannot read it; find the setting to correct with muster test ldap"
}

// Unwrap returns the LDAP result.
func (e baseError) Unwrap() error { return e.result }

// isWrongBase reports whether a search failed because of its base. Active Directory answers with a referral if the domain is wrong.
func isWrongBase(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultInvalidDNSyntax, ldap.LDAPResultReferral)
}

// missingBase names the base in the error of a search that did not find it.
func missingBase(base string, err error) error {
	if isWrongBase(err) {
		return baseError{base, err}
	}
	return err
}
