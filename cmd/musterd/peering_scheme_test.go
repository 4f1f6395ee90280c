package main

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	callmanager "muster/feature/identity/cucm/state"
	"muster/feature/identity/scheme"
	schemes "muster/feature/identity/scheme/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/accountapi"
	"muster/internal/fault"
	"muster/internal/testutil/slow"
)

// fromCUCM records users as synchronized from CUCM, with their directory URIs.
func fromCUCM(c *nodetest.Cluster, uris map[string]string) {
	var names []string
	said := map[string]callmanager.Person{}
	for id, uri := range uris {
		name := nodetest.User(id).String()
		names, said[name] = append(names, name), callmanager.Person{UUID: id, UserID: id, URI: uri}
	}
	c.Must(callmanager.PeopleEntry(names, said))
}

func awaitScheme(c *nodetest.Cluster) (s scheme.Status) {
	c.Until("the scheme change has ended", trafficWait, func() bool {
		return c.Do("scheme.status", nil, &s) == nil && s.Remaining == 0 && len(user.PendingRenames(controlOf(c))) == 0
	})
	return s
}

func TestSchemeChange(t *testing.T) {
	slow.Test(t)
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		c := m.Add("a", 3)
		uris := map[string]string{"ann": "Ann.Lee@corp.test", "chain": "ann@sim.test", "same": "same@sim.test", "none": "",
			"twin1": "twin@corp.test", "twin2": "twin@corp.test", "taken": "local@sim.test", "swap1": "swap2@sim.test", "swap2": "swap1@sim.test"}
		for i := range 60 {
			uris[fmt.Sprint("u", i)] = fmt.Sprintf("user%d@corp.test", i)
		}
		names := []string{"local"}
		for id := range uris {
			names = append(names, id)
		}
		c.CreateUsers(names...)
		fromCUCM(c, uris)
		chatTo(c.Login("local", "desk", nil), "ann", "offline")

		if results, err := c.AnyReady().Propose(config.SetEntry(user.Scheme.Name(), user.SchemeDirectoryURI, 0)); err != nil || !fault.Is(results[0].Err, fault.NotAllowed) {
			t.Errorf("settings set: %v, %v", results, err)
		}
		var p scheme.Preview
		c.MustDo("scheme.preview", scheme.PreviewRequest{Scheme: user.SchemeDirectoryURI, Limit: 7}, &p)
		if p.Renames != 62 || p.Conflicts != 5 || p.Missing != 1 || !p.More || !slices.Equal(p.Domains, []string{"corp.test"}) || p.Users[6].To != "ann.lee@corp.test" {
			t.Errorf("preview: %+v", p)
		}
		change := scheme.ChangeRequest{Scheme: user.SchemeDirectoryURI}
		if err := c.Do("scheme.change", change, nil); !fault.Is(err, fault.Conflict) || config.IsDomain(controlOf(c), "corp.test") {
			t.Errorf("a change with conflicts: %v", err)
		}
		change.Force = true
		c.MustDo("scheme.change", change, nil)
		if !schemes.Changing(controlOf(c)) {
			t.Error("the chain was renamed before the crash")
		}
		c.KillAll()
		c.StartAll()
		if s := awaitScheme(c); s.Scheme != user.SchemeDirectoryURI || s.Renamed != 62 || len(s.Skipped) > 0 {
			t.Errorf("status: %+v", s)
		}
		if holder, _ := callmanager.Get(controlOf(c), "ann@sim.test"); holder.UserID != "chain" {
			t.Errorf("ann@sim.test belongs to %+v", holder)
		}
		c.Until("the archive has left the old JID", trafficWait, func() bool { return len(archiveOf(c, "ann@sim.test")) == 0 })
		c.Login("ann.lee@corp.test", "desk", nil).Expect("offline")

		c.MustDo("scheme.change", scheme.ChangeRequest{Scheme: user.SchemeUserID}, nil)
		if s := awaitScheme(c); s.Renamed != 62 {
			t.Errorf("back to user IDs: %+v", s)
		}
		c.Until("the archive is back", trafficWait, func() bool { return slices.Equal(archiveOf(c, "ann@sim.test"), []string{"offline"}) })
	})
}

// Two clusters change their scheme while they cannot reach each other. The third keeps the old one for now.
func TestMeshChangesItsScheme(t *testing.T) {
	inMesh(t, func(t *testing.T, m *nodetest.Mesh) {
		a, b, c := meshOfThree(m, 1, 1)
		fromCUCM(a, map[string]string{"alice": "alice.a@corp.test"})
		fromCUCM(b, map[string]string{"bob": "bob.b@corp.test"})
		alice, bob, carol := a.Login("alice", "desk", nil), b.Login("bob", "desk", nil), c.Login("carol", "desk", nil)
		subscribeBoth(alice, bob)
		subscribeBoth(alice, carol)
		createRoom(carol, "team@conference.sim.test", "membersonly")
		askIQ(carol, "set", "team@conference.sim.test", "<query xmlns='http://jabber.org/protocol/muc#admin'><item jid='alice@sim.test' affiliation='admin'/></query>")
		dave := c.Login("dave@c.example", "desk", nil)
		askIQ(dave, "set", "", "<block xmlns='urn:xmpp:blocking'><item jid='alice@sim.test'/></block>")
		chatTo(carol, "alice", "before")
		alice.Expect("before")
		time.Sleep(time.Second)

		m.Cut(a, b)
		m.Cut(a, c)
		chatTo(carol, "alice", "queued")
		for _, x := range []*nodetest.Cluster{a, b} {
			x.MustDo("scheme.change", scheme.ChangeRequest{Scheme: user.SchemeDirectoryURI}, nil)
			awaitScheme(x)
		}
		a.KillAll()
		a.StartAll()
		m.Heal(a, b)
		m.Heal(a, c)
		for x, want := range map[*nodetest.Cluster][2]string{a: {"alice.a@corp.test", "bob.b@corp.test both, carol@sim.test both"},
			b: {"bob.b@corp.test", "alice.a@corp.test both"}, c: {"carol", "alice.a@corp.test both"}} {
			x.Until(want[0]+" has "+want[1], trafficWait, func() bool { return rosterOf(x, want[0]) == want[1] })
		}
		m.Settle(a, b, c)
		alice, bob = a.Login("alice.a@corp.test", "desk", nil), b.Login("bob.b@corp.test", "desk", nil)
		alice.Expect("queued")
		for _, contact := range []*nodetest.Client{bob, carol} {
			showAndSee(a, alice, contact, "renamed")
			showAndSee(a, contact, alice, "hello")
		}
		mustContain(t, "the room", joinRoom(alice, "team@conference-c.sim.test"), `affiliation="admin"`)
		mustContain(t, "the blocklist", askIQ(dave, "get", "", "<blocklist xmlns='urn:xmpp:blocking'/>"), "alice.a@corp.test")
		askIQ(carol, "set", "", "<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>urn:xmpp:mam:2</value></field><field var='with'><value>alice.a@corp.test</value></field></x></query>")
		carol.Expect("<result", "<body>before")

		c.MustDo("user.rename", accountapi.Rename{User: "carol@sim.test", To: "caroline"}, nil)
		showAndSee(c, c.Login("caroline", "desk", nil), alice, "renamed too")
	})
}
