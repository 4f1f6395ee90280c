package cucm

import (
	"slices"
	"testing"

	"muster/feature/identity/cucm/state"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
)

func TestOmittedElementChangesNoAccount(t *testing.T) {
	for element, omit := range map[string]func(*Person){
		"status":              func(p *Person) { p.Active = fact.Unknown },
		"homeCluster":         func(p *Person) { p.Home = fact.Unknown },
		"imAndPresenceEnable": func(p *Person) { p.Enabled = fact.Unknown },
		"userid":              func(p *Person) { p.UserID = "" },
	} {
		tr := newTrial(t)
		tr.has("leaver")
		tr.has("user")
		tr.want("+leaver +user")
		delete(tr.people, "leaver")
		tr.want("-leaver")

		tr.has("leaver")
		tr.has("new")
		for id, p := range tr.people {
			omit(&p)
			tr.people[id] = p
		}
		if pl := tr.want(""); !slices.Equal(pl.omitted[""], omissions{element}) || len(pl.refused) != 3 {
			t.Errorf("without %s: omitted %v, refused %v", element, pl.omitted, pl.refused)
		}
	}
}

func TestOmittedCTIPermissionStaysDenied(t *testing.T) {
	tr := newTrial(t)
	tr.has("ann")
	pl := tr.want("+ann")

	for _, allowed := range []fact.Fact{fact.No, fact.Unknown, fact.Yes} {
		c := census{lines: map[string]map[string][]Line{"": {"ann": {{Number: "2001", Primary: true, CTI: allowed}}}}}
		omitted := c.keepCTIDenials(tr.rig.M)
		if changed := changedLines(tr.rig.M, "x.test", c, pl.chosen); changed != nil {
			tr.rig.Must(state.LinesEntry(changed))
		}

		line := state.Lines(tr.rig.M, "ann@x.test")[0]
		if line.NoCTI == (allowed == fact.Yes) || (len(omitted) > 0) != (allowed == fact.Unknown) {
			t.Errorf("permission %v: %+v, omitted %v", allowed, line, omitted)
		}
	}
}

func TestOmittedLDAPFlagsAreKept(t *testing.T) {
	stored := &state.LDAP{Enabled: true, Hosts: []*state.LDAPHost{{Host: "dc1", Port: 636, Tls: true}}}
	for _, reported := range []cucm.LDAP{{}, {Enabled: fact.Yes, Hosts: []cucm.LDAPHost{{Host: "dc1", Port: 636}}}} {
		var omitted omissions
		got := state.LDAPServers(ldapRow(reported, stored, &omitted))
		if !slices.Equal(got, state.LDAPServers(stored)) || len(omitted) != 1 {
			t.Errorf("%+v: servers %v, omitted %v", reported, got, omitted)
		}
	}
}

func TestKnownCTIPermissionsReadNoState(t *testing.T) {
	c := census{lines: map[string]map[string][]Line{"": {"ann": {{Number: "2001", Primary: true, CTI: fact.Yes}}}}}
	if omitted := c.keepCTIDenials(nil); len(omitted) > 0 {
		t.Errorf("omitted %v", omitted)
	}
}
