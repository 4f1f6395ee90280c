package ldap

import "github.com/go-ldap/ldap/v3"

const pageSize = 500 // entries in one response (RFC 2696); Active Directory allows 1000

// subtreeSearch returns a request without a base and without limits.
func subtreeSearch(filter string, attributes []string) *ldap.SearchRequest {
	return ldap.NewSearchRequest("", ldap.ScopeWholeSubtree, ldap.NeverDerefAliases, 0, 0, false, filter, attributes, nil)
}

// pagesUnder calls fn for each entry that is found under the bases, until it returns false. That includes the entries
// of a page that was cut short. It stops at the first base that fails, so a result without an error is complete.
func pagesUnder(l *link, bases []string, search *ldap.SearchRequest, fn func(*ldap.Entry) bool) error {
	var malformed error
	err := encodedPagesUnder(l, bases, search, func(b encodedEntry) bool {
		var e *ldap.Entry
		e, malformed = b.decode()
		return malformed == nil && fn(e)
	})
	if malformed != nil {
		return malformed
	}
	return err
}

// encodedPagesUnder is pagesUnder without decoding. An entry is valid only until fn returns.
func encodedPagesUnder(l *link, bases []string, search *ldap.SearchRequest, fn func(encodedEntry) bool) error {
	for _, search.BaseDN = range bases {
		if stopped, err := pages(l, search, fn); stopped || err != nil {
			return missingBase(search.BaseDN, err)
		}
	}
	return nil
}

func pages(l *link, search *ldap.SearchRequest, fn func(encodedEntry) bool) (stopped bool, err error) {
	paging := ldap.NewControlPaging(pageSize)
	search.Controls = []ldap.Control{paging}

	var page []byte
	for {
		var result *ldap.SearchResult
		long := len(paging.Cookie) > 0
		page = l.tap.capture(page, long, func() { result, err = l.Search(search) })
		if result != nil && len(result.Entries) > 0 { // the tap has not recognized them
			return false, errMalformed
		}
		more := err == nil && continuePaging(paging, result)

		for rest := page; len(rest) > 0 && !stopped; {
			var entry []byte
			entry, rest, _ = cutElement(rest, tagEntry) // the tap has checked it
			stopped = !fn(entry)
		}

		switch {
		case stopped && more: // a server has room for only a few unfinished searches (RFC 2696 section 3)
			paging.PagingSize = 0
			_, _ = l.Search(search) // if that fails, so does the next use of the connection
			return true, nil
		case stopped:
			return true, nil
		case !more:
			return false, err
		}
	}
}

// continuePaging sets the cookie for the page after a result, and reports whether there is one.
func continuePaging(paging *ldap.ControlPaging, last *ldap.SearchResult) bool {
	next, _ := ldap.FindControl(last.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
	if next == nil || len(next.Cookie) == 0 {
		return false
	}
	paging.SetCookie(next.Cookie)
	return true
}
