package node

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/nodetest"
	"muster/feature/compliance/walls"
	"muster/feature/identity/cucm/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/telephony/cucm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/composedapi"
	"muster/internal/operation"
)

func (p *phoned) update(userid, tag, value string) {
	p.t.Helper()
	if err := p.cm.Update(userid, tag, value); err != nil {
		p.t.Fatal(err)
	}
}

func (p *phoned) problem(text string) bool {
	for _, problem := range p.status().Problems {
		if strings.Contains(problem.User+": "+problem.Problem, text) {
			return true
		}
	}
	return false
}

func TestCUCMConfigurationAndRenames(t *testing.T) { nodetest.Run(t, testCUCMConfigurationAndRenames) }

func testCUCMConfigurationAndRenames(t *testing.T) {
	p := beside(t, callmanager.Options{Named: []string{"ann", "ben"}})
	p.await("its users do not come", func() bool { return p.status().State == cucm.StateGood })
	profile := func(name string) *cucm.UserProfile {
		return p.do("sync.profile", &cucm.OfUser{User: name + "@x.test"}).(*cucm.UserProfile)
	}
	if got := profile("ann"); got.Profile != "Standard" || got.Assigned || len(got.Services) != 3 || got.Services[2] != (cucm.ServiceLine{Profile: "Standard", Type: "CTI", Name: "cti-2", Host: "cucm2.example.test", Port: 2748, Protocol: "TCP"}) {
		t.Errorf("the default profile is %+v", got)
	}

	servers := func() string { value, _, _ := config.Effective(p.State(), "ldap.servers", 0); return value }
	ldap := func(hosts ...string) {
		p.cm.Configure(func(c *callmanager.Config) { c.LDAPHosts = hosts })
		p.reads(cucm.StateGood)
	}
	p.update("ann", "serviceProfile", "Sales")
	p.cm.Configure(func(c *callmanager.Config) {
		c.Groups, c.Profiles[0].Broken, c.Profiles[1].Services[0].Port = []callmanager.Group{{Name: "east", Server1: "n1", HA: true}}, true, 2749
	})
	p.wake()
	p.await("the changes do not arrive", func() bool {
		n, _ := cluster.NodeByID(p.State(), 1)
		return n.Group == "east" && p.problem("the service profile Standard cannot be read")
	})
	if ann, ben := profile("ann"), profile("ben"); ann.Profile != "Sales" || ann.Services[2].Port != 2749 || ben.Profile != "Standard" {
		t.Errorf("ann has %+v, ben %+v", ann, ben)
	}
	if ldap("127.0.0.2"); servers() != "" {
		t.Errorf("without a search base, ldap.servers is %q", servers())
	}
	p.set("ldap.accounts_interval", "0")
	p.set("ldap.base", "dc=example,dc=test")
	ldap("127.0.0.2")
	if ldap("127.0.0.3"); servers() != "ldaps://127.0.0.3:636" || !p.do("sync.config", &operation.None{}).(*cucm.Configuration).LDAP[0].InUse {
		t.Errorf("ldap.servers is %q", servers())
	}
	p.set("ldap.servers", "ldaps://127.0.0.1:1")
	if ldap("127.0.0.2"); servers() != "ldaps://127.0.0.1:1" {
		t.Errorf("the local ldap.servers became %q", servers())
	}

	ann, _ := state.Get(p.State(), "ann@x.test")
	p.update("ann", "newUserid", "anna")
	p.update("ben", "newUserid", "ann")
	p.wake()
	p.await("the accounts are not renamed", func() bool { return !user.Exists(p.State(), "ben@x.test") && p.status().State == cucm.StateGood })
	if anna, _ := state.Get(p.State(), "anna@x.test"); anna.UUID != ann.UUID || p.enabled() != 2 || user.Count(p.State()) != 2 {
		t.Errorf("anna is %+v, and there are %d users", anna, user.Count(p.State()))
	}
}

func TestDNDIsWrittenToCUCM(t *testing.T) { nodetest.Run(t, testDNDIsWrittenToCUCM) }

func testDNDIsWrittenToCUCM(t *testing.T) {
	p := beside(t, callmanager.Options{Named: []string{"ann", "ben"}})
	p.cm.Change("nophone", "ben")
	p.await("its users do not come", func() bool { return p.status().State == cucm.StateGood })
	override := func(name, state string) {
		p.do("presence.override", &composedapi.Chosen{User: name + "@x.test", State: state})
	}
	override("ann", "do-not-disturb")
	override("ben", "do-not-disturb")
	p.set("cucm.write_dnd", "true")
	p.await("ann's is not written, or ben's refusal is not listed", func() bool { return p.cm.DND("ann") && p.problem("ben: do not disturb was not changed") })
	override("ann", "automatic")
	p.await("ann's is not turned off", func() bool { return !p.cm.DND("ann") && len(state.DNDSet(p.State(), "")) == 1 })
	if n := p.cm.Requests("doChangeDNDStatus"); n != 3 {
		t.Errorf("%d writes for three changes", n)
	}

	p.cm.Set("readonly", true)
	override("ann", "do-not-disturb")
	p.await("a read-only account is not reported", func() bool { return p.problem("read-only AXL access") })
	p.reads(cucm.StateGood) // reads are not suspended
}

func TestRefusedCUCMUserIsSkipped(t *testing.T) { nodetest.Run(t, testRefusedCUCMUserIsSkipped) }

func testRefusedCUCMUserIsSkipped(t *testing.T) {
	p := beside(t, callmanager.Options{Named: []string{"ann", "ben"}})
	p.await("its users do not come", func() bool { return p.status().State == cucm.StateGood })
	const skipped = "ann: CUCM does not return this user"
	p.cm.Configure(func(c *callmanager.Config) { c.BrokenUser = "ann" })
	p.update("ann", "newUserid", "ann")
	p.update("ben", "newUserid", "benjamin")
	p.wake()
	p.await("one refused user stops the others", func() bool { return user.Exists(p.State(), "benjamin@x.test") && p.problem(skipped) })

	p.reads(cucm.StateGood)
	if p.enabled() != 2 || !p.problem(skipped) {
		t.Errorf("after a full sync, %d users are enabled, and the status is %+v", p.enabled(), p.status())
	}

	p.cm.Configure(func(c *callmanager.Config) { c.BrokenUser = "" })
	p.wake()
	p.await("the user is not retried", func() bool { return !p.problem(skipped) })
}

func TestCUCMUserGroups(t *testing.T) { nodetest.Run(t, testCUCMUserGroups) }

func testCUCMUserGroups(t *testing.T) {
	p := beside(t, callmanager.Options{Named: []string{"ann", "ben"}})
	configure := func(members ...string) {
		p.cm.Configure(func(c *callmanager.Config) {
			c.UserGroups = map[string][]string{"Sales Desk": members, "Other": {"ann"}}
		})
	}
	await := func(want string) {
		p.await("the group does not have "+want, func() bool {
			all := groups.All(p.State())
			return len(all) == 1 && all[0].Source() == "CUCM" && strings.Join(groups.JIDs(p.State(), all[0].ID), " ") == want
		})
	}
	configure("ann", "ben")
	p.set("cucm.user_groups", "sales desk, Missing")
	p.wake()
	await("ann@x.test ben@x.test")
	p.await("the missing group is not reported", func() bool { return p.problem("no access control group Missing") })
	configure("ben")
	p.wake()
	await("ben@x.test")

	// A new user is behind the wall without waiting for the next reading of the groups.
	p.do("wall.set", &walls.WallInput{Name: "deal", SideA: []string{"group:Sales Desk"}, SideB: []string{"domain:other.test"}})
	configure("ben", "cleo")
	p.cm.Change("add", "cleo")
	time.Sleep(cucm.Interval(p.live))
	p.await("the new user has no account", func() bool { return user.Exists(p.State(), "cleo@x.test") })
	if len(groups.Of(p.State(), "cleo@x.test")) == 0 {
		t.Error("the new user is outside the wall")
	}

	configure() // the group looks empty
	p.cm.Change("add", "dirk")
	time.Sleep(cucm.Interval(p.live))
	p.await("an emptied group postpones the account", func() bool { return user.Exists(p.State(), "dirk@x.test") })
	if len(groups.Of(p.State(), "dirk@x.test")) == 0 {
		t.Error("the new user is outside the wall of an emptied group")
	}
}
