package ldap

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/go-ldap/ldap/v3"

	"muster/internal/fault"
	"muster/internal/model/person"
	"muster/internal/outside"
)

const capabilityActiveDirectory = "1.2.840.113556.1.4.800" // LDAP_CAP_ACTIVE_DIRECTORY_OID, which Samba has too

// Recognize reads the root DSE (RFC 4512 section 5.1) of the first server. Faults: Unavailable, with the cause and remedy.
func (d *Directory) Recognize(ctx context.Context) (person.Directory, error) {
	p := d.plan()
	root, err := d.readRootDSE(ctx, p)
	if err != nil {
		return person.Directory{}, &fault.Error{Code: fault.Unavailable, Op: "directory.connect", Text: withRemedy(err), Err: err}
	}
	return recognize(root, p.account), nil
}

func (d *Directory) readRootDSE(ctx context.Context, p *plan) (*ldap.Entry, error) {
	if len(p.servers) == 0 {
		return nil, errors.New("no LDAP server is given")
	}
	if p.untrusting != nil {
		return nil, p.untrusting
	}

	l, err := p.servers[0].open(ctx, p.timeout, nil)
	if err != nil {
		return nil, err
	}
	defer func() { go l.Close() }()

	err = d.bind(p, l)
	if outside.ClassOf(err) == outside.Rejected {
		return nil, errors.New("the LDAP server rejected the search account " + p.account + " or its password; check both")
	} else if err != nil {
		return nil, err
	}

	root, err := readEntry(l, "", anyEntry, []string{"supportedCapabilities", "defaultNamingContext", "namingContexts"})
	if answered(classify(err)) { // a server may hide its root DSE
		return cmp.Or(root, new(ldap.Entry)), nil
	}
	return nil, err
}

// recognize takes the default naming context for the base, or else the only one, or else that of the search account.
func recognize(root *ldap.Entry, account string) person.Directory {
	contexts := root.GetEqualFoldAttributeValues("namingContexts")
	if len(contexts) > 1 {
		contexts = slices.DeleteFunc(slices.Clone(contexts), func(dn string) bool { return !isUnder(folded(account), []string{dn}) })
	}

	found := person.Directory{
		ActiveDirectory: slices.Contains(root.GetEqualFoldAttributeValues("supportedCapabilities"), capabilityActiveDirectory),
		Base:            root.GetEqualFoldAttributeValue("defaultNamingContext"),
	}
	if found.Base == "" && len(contexts) == 1 {
		found.Base = contexts[0]
	}
	return found
}
