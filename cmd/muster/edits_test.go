package main

import (
	"net/http"
	"slices"
	"strings"

	"muster/feature/records/state"
)

// Further steps of TestConsoleChanges.

// wantRefusal requires an operation to fail with a text, and to change nothing.
func (r *accessRig) wantRefusal(name string, in object, text string) {
	r.t.Helper()
	var err error
	tables, _ := r.observe(func() { _, err = r.try(name, in) })
	if err == nil || !strings.Contains(err.Error(), text) || len(tables) > 0 {
		r.t.Errorf("%s %v: want the refusal %q, got %v and changes of %v", name, in, text, err, tables)
	}
}

func (r *accessRig) holdsBeyondUsers() {
	for _, domain := range []string{"@partner.example", "x.test", "first.last"} {
		r.wantRefusal("compliance.hold", object{"name": "Domain", "jids": []string{"bob", domain}}, "cannot cover the users of a domain")
	}
	r.wantJSON("compliance.hold", object{"name": "Domain", "jids": []string{"bots.example"}, "allow_unknown": true}, "does not cover the users")
	if _, page := r.console("compliance/holds", nil); !strings.Contains(page, "not the users of: bots.example") {
		r.t.Error("the page does not say what a hold on a domain covers")
	}

	r.wantRefusal("compliance.hold", object{"name": "Case", "jids": []string{"bob"}, "reason": strings.Repeat("x", 990)}, "shorten this one")
	r.must("compliance.hold", object{"name": "Case", "jids": []string{"bob"}, "reason": "sec"})
	r.wantJSON("compliance.holds", nil, `"first; second; sec"`)

	const deals = "deals@conference.x.test"
	r.must("room.create", object{"room": deals, "owner": "bob"})
	r.must("compliance.hold", object{"name": "Deals", "jids": []string{deals}})
	r.must("bot.create", object{"bot": "deal-bot"})
	r.must("message.send", object{"bot": "deal-bot", "to": deals, "text": "sold"})
	r.await("the room's record", func() bool {
		return len(state.Search(r.node.Router().Messages(), state.Query{Room: deals, Max: 1}, 10).Records) > 0
	})
	r.must("room.destroy", object{"room": deals})
	r.wantJSON("compliance.holds", nil, `"former":["`+deals+`"]`)
}

func (r *accessRig) emailOrFederated() {
	const pat, contractor = "pat@partner.example", "contractor@x.test"
	ban := func(name string) object { return object{"room": ward, "jid": name, "affiliation": "outcast"} }
	r.wantRefusal("room.affiliation", ban("a.meire@mail.test"), "there is no user a.meire@mail.test")

	r.createUser(contractor, "")
	r.must("user.change", object{"user": contractor, "body": object{"email": pat}})
	r.must("assign.user", object{"body": object{"users": []string{pat}, "node": "n1"}})
	r.must("message.send", object{"bot": "deal-bot", "to": contractor, "text": "hello"})
	r.wantJSON("message.trace", object{"body": object{"user": pat}}, contractor)

	r.set("federation.partners", "partner.example")
	r.set("federation.policy", "partners")
	r.await("the federation settings", func() bool {
		_, err := r.x.ResolveParty(pat)
		return err != nil
	})

	const both = "may be a federated user, but is also the email address of " + contractor
	r.wantRefusal("room.affiliation", ban(pat), both)
	r.wantRefusal("wall.add-members", object{"group": "Outside", "users": []string{pat}}, both)
	r.wantRefusal("compliance.hold", object{"name": "Partner", "jids": []string{pat}, "allow_unknown": true}, both)
	r.wantRefusal("compliance.search", object{"participant": pat}, both)
	if status, _ := r.console("messages/trace?user="+pat+".", nil); status != http.StatusOK {
		r.t.Errorf("the trace of the federated user has status %d", status)
	}

	r.must("room.affiliation", ban(pat+"."))
	r.must("room.affiliation", ban("sam@partner.example"))
	r.wantJSON("room.show", object{"room": ward}, `"`+pat+`","affiliation":"outcast"`, "sam@partner.example")
	r.wantJSON("absence.show", object{"user": pat}, contractor)
	r.must("settings.reset", object{"name": "federation.policy"})
}

func (r *accessRig) omittedFields() {
	const end = `"until":"2090-01-18`
	r.must("absence.set", object{"user": alice, "message": "On leave", "until": "2090-01-18", "deputy": "bob"})
	r.wantJSON("absence.set", object{"user": alice, "message": "Ill"}, `"Ill"`, end, bob)
	r.answers(r.form("do/absence.set?user="+alice, "message"), []string{"deputy", ""}, http.StatusOK)
	r.wantJSON("absence.show", object{"user": alice}, `"Ill"`, end, `"deputy":""`)
	r.wantJSON("absence.set", object{"user": alice, "message": "Ill", "until": "none", "deputy": "bob"}, `"until":""`, bob)
	r.must("absence.clear", object{"user": alice})
	r.wantJSON("absence.set", object{"user": alice, "message": "Away"}, `"deputy":""`)
	r.must("absence.clear", object{"user": alice})

	r.must("calendar.person", object{"user": alice, "calendar": "on", "mailbox": "desk@mail.test"})
	r.must("calendar.person", object{"user": alice, "calendar": "off"})
	r.wantJSON("calendar.person", object{"user": alice, "calendar": "on"}, "desk@mail.test")
	r.answers(r.form("do/calendar.person?user="+alice, "mailbox"), []string{"mailbox", ""}, http.StatusOK)
	r.wantJSON("calendar.person", object{"user": alice, "calendar": "on"}, `"mailbox":""`)
}

func (r *accessRig) redundancyGroups() {
	formOf := func(name string) pageForm {
		all := r.forms("groups")
		return all[slices.IndexFunc(all, func(f pageForm) bool { return f.values.Get("name") == name })]
	}
	put := func(name string, ha bool, nodes ...string) {
		r.must("group.put", object{"name": name, "body": object{"nodes": nodes, "ha": ha}})
	}

	put("east", false, "n1")
	r.refuses(r.form("groups", "new"), []string{"name", "east", "nodes", "n1"}, "already a redundancy group east", `value="east"`)
	r.answers(r.form("groups", "new"), []string{"name", "west"}, http.StatusOK, "west saved")

	west, east := formOf("west"), formOf("east")
	put("west", false)
	r.answers(west, []string{"nodes", "n1"}, http.StatusOK, "west saved")
	r.wantJSON("group.list", nil, `{"name":"west","nodes":["n1"],"ha":false}`)

	r.answers(east, []string{"ha", "1"}, http.StatusOK, "east saved") // it still lists n1, which has moved
	r.wantJSON("group.list", nil, `{"name":"west","nodes":["n1"],"ha":false}`)

	east = formOf("east")
	r.answers(formOf("east"), []string{"remove", "1"}, http.StatusOK, "east deleted")
	r.refuses(east, []string{"nodes", "n1"}, "someone else changed the redundancy group east")
}

func (r *accessRig) sitesAndModes() {
	site := r.form("nodes/n1", "site")
	r.must("node.site", object{"name": "n1", "body": object{"site": "north"}})
	r.refuses(site, []string{"site", "south"}, "Changed by someone else to: north", `value="south"`)

	mode := r.form("groups", "mode")
	r.must("assign.mode", object{"mode": "manual"})
	r.refuses(mode, []string{"mode", "active-standby"}, "someone else changed")
	r.must("assign.mode", object{"mode": "balanced"})
}

func (r *accessRig) failingWebhook() {
	r.set("notify.after", "0s")
	r.set("notify.webhook", "http://127.0.0.1:9/alarms")
	r.check(r.node.Router().Propose(r.t.Context(), state.PlaceEntry("Typo", "", "", []string{"bbo@x.test"}))) // raises an alarm

	var page string
	r.await("the webhook to fail", func() bool {
		_, page = r.console("integrations/alarms", nil)
		return strings.Contains(page, "Needs attention: ")
	})
	if strings.Contains(page, "no active alarms") {
		r.t.Error("the page calls the destinations healthy")
	}
	r.must("settings.reset", object{"name": "notify.webhook"})
}
