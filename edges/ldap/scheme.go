package ldap

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

var setURIAttribute = config.String("ldap.uri_attribute", "mail", func(text string) error {
	if !isAttribute(text) {
		return errors.New("must be an LDAP attribute, such as mail or msRTCSIP-PrimaryUserAddress")
	}
	return nil
}, config.Cluster, "LDAP attribute that holds the directory URI, such as mail or msRTCSIP-PrimaryUserAddress. Used when im.address_scheme is directory-uri.")

// sipAttribute is the attribute of Active Directory whose values start with "sip:".
const sipAttribute = "msRTCSIP-PrimaryUserAddress"

// matchURI makes the plan find users by directory URI. A filter or DN template that uses {address} already does.
func (p *plan) matchURI(attribute string) {
	if strings.Contains(p.pattern, "{user}") && len(p.bases) > 0 {
		p.pattern = ""
	}
	if !strings.Contains(p.filter, "{user}") {
		return
	}
	value := "{address}"
	if strings.EqualFold(attribute, sipAttribute) {
		value = "sip:{address}"
	}
	p.filter = "(&(" + attribute + "=" + value + ")" + strings.NewReplacer("{user}", "*", "{address}", "*", "{domain}", "*").Replace(p.filter) + ")"
	p.name, p.exactURI = attribute, true
}

// jidOf returns the JID of an entry's user. domain applies if the entry names none.
func (i identity) jidOf(e *ldap.Entry, domain string) (jid.JID, bool) {
	if i.whole {
		return user.JIDInScheme(user.SchemeDirectoryURI, "", e.GetEqualFoldAttributeValue(i.attribute), "")
	}
	return i.address(e, domain)
}

// Readdress returns the JIDs that users have under an IM address scheme, with domain as the default domain. Users who
// have none, or not exactly one entry, are omitted. Faults: NotAcceptable if the settings cannot serve the scheme; Unavailable.
func (d *Directory) Readdress(ctx context.Context, users []jid.JID, scheme, domain string) (map[jid.JID]jid.JID, error) {
	now := d.plan()
	if len(now.servers) == 0 {
		return nil, nil
	}
	next := d.planOf(d.o.Live.With(map[string]string{user.Scheme.Name(): scheme}), "")
	switch {
	case now.untrusting != nil:
		return nil, now.untrusting
	case !now.searchable() || next.whose.attribute == "":
		return nil, fault.New(fault.NotAcceptable, "directory.readdress", scheme,
			"the new JIDs cannot be looked up in LDAP: set ldap.base and ldap.bind_dn, and a ldap.filter that compares one attribute with {user} or {address}")
	}
	found := make(map[jid.JID]jid.JID, len(users))
	for batch := range slices.Chunk(users, accountBatch) {
		err := d.search(ctx, now, func(l *link) error {
			return now.readEntries(l, batch, []string{next.whose.attribute}, func(who jid.JID, e *ldap.Entry) {
				if e == nil || now.nameless(e) {
					return
				}
				if to, ok := next.whose.jidOf(e, domain); ok {
					found[who] = to
				}
			})
		})
		if err != nil {
			return nil, &fault.Error{Code: fault.Unavailable, Op: "directory.readdress", Text: plainly(err).Error(), Err: err}
		}
	}
	return found, nil
}
