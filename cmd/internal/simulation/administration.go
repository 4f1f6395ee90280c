package simulation

import (
	"fmt"
	"path"
	"time"
)

// userTasks attach something to a user's JID, and leave it there for renames, moves and deletions.
var userTasks = map[string]func(o operator, user string) bool{
	"phone": func(o operator, user string) bool {
		return o.run("phone.line", input{"user": user, "number": o.w.unique("40")}) &&
			o.run("phone.rotate", input{"user": user}) &&
			o.run("callcontrol.reset", input{"user": user})
	},
	"profile": func(o operator, user string) bool {
		draft, profile := input{"profile": o.w.unique("draft")}, o.w.unique("profile")
		return o.run("profile.create", draft) && o.run("profile.delete", draft) &&
			o.run("profile.create", input{"profile": profile}) &&
			o.run("profile.assign", input{"profile": profile, "users": []string{user}}) &&
			o.run("calendar.person", input{"user": user, "calendar": "off"})
	},
	"colleague": func(o operator, user string) bool {
		name := o.w.unique("colleague")
		return o.runRow("user.create", input{"jid": userJID(name), "password": o.w.unique("password-")}) &&
			o.runRow("roster.import", input{"user": user, "contact": userJID(name)}) &&
			o.run("scheme.bind", input{"user": userJID(name), "user_id": "id-" + name})
	},
	"details": func(o operator, user string) bool {
		return o.run("user.details", input{"user": user, "title": o.w.unique("Nurse "), "phone": o.w.unique("40")})
	},
	"announcement": func(o operator, _ string) bool {
		var sent struct{ ID int }
		return o.query("announcement.send", input{"body": o.w.unique("Maintenance "), "expires": "1h"}, &sent) &&
			o.run("announcement.send", input{"body": o.w.unique("Postponed "), "expires": "1m"}) &&
			o.run("announcement.withdraw", input{"id": sent.ID})
	},
	"bot": func(o operator, user string) bool {
		name := o.w.unique("alerts")
		bot := input{"bot": userJID(name + "-bot")}
		var hook struct{ URL string }
		return o.run("bot.create", bot) && o.run("bot.token", bot) && o.run("bot.revoke", bot) &&
			o.query("webhook.create", input{"name": name, "to": user, "bot": bot["bot"]}, &hook) &&
			o.web("POST", "/hooks/"+path.Base(hook.URL), `{"text": "The build has passed."}`).ok()
	},
}

func (w *world) provision(args []string) bool {
	a := w.holder(args[0])
	return a != nil && userTasks[args[1]](operator{w, w.clusterOf(a)}, w.jid(a))
}

// clusterTasks change the main cluster in ways that the five accounts must not notice. One that has to undo a change for
// that runs only while the world is undisturbed.
var clusterTasks = map[string]func(operator) bool{
	"topology": func(o operator) bool {
		group := o.w.unique("spare")
		return o.run("group.put", input{"Name": group, "Body": input{"name": group}}) && o.run("group.remove", input{"Name": group}) &&
			o.run("assign.mode", input{"Mode": "balanced"}) && o.run("assign.rebalance", nil)
	},
	"node": func(o operator) bool {
		node := pick(o.c.machines).Name
		site := func(name string) bool { return o.run("node.site", input{"Name": node, "Body": input{"site": name}}) }
		return o.w.undisturbed() && site("east") && site("") &&
			o.run("override.set", input{"Node": node, "For": time.Minute, "Reason": "drill"}) && o.run("override.end", input{"Node": node}) &&
			o.run("services.start", input{"Name": "client-connections", "Node": node})
	},
	"domain": func(o operator) bool {
		domain := input{"Name": "branch." + imDomain}
		return o.w.undisturbed() && o.run("domain.add", domain) && o.run("domain.remove", domain) &&
			o.run("scheme.change", input{"scheme": "directory-uri", "force": true}) &&
			o.run("scheme.change", input{"scheme": "user-id", "domain": imDomain, "force": true})
	},
	"access": func(o operator) bool {
		name := o.w.unique("script")
		var report struct{ ID string }
		return o.run("token.create", input{"name": name, "role": "reader"}) && o.run("token.revoke", input{"name": name}) &&
			o.query("report.make", input{"kind": "users", "keep": true}, &report) && o.run("report.delete", input{"id": report.ID}) &&
			o.run("sso.recovery", input{"state": "on"}) && o.enrollSecondFactor()
	},
	"compliance": func(o operator) bool {
		monitor := userJID(o.c.monitorName())
		return o.run("roster.group-add", input{"group": "monitors", "users": []string{monitor}}) &&
			o.run("compliance.retain", input{"scope": "group", "name": "monitors", "period": "720h"}) &&
			o.run("compliance.export", input{"format": "json", "participant": monitor, "reason": "review"})
	},
	"time": func(o operator) bool { // a repair on a node whose clock is behind would misdate messages
		return o.w.wrongClock == nil && o.run("time.repair", nil) && o.run("time.confirm", nil)
	},
	"migration": func(o operator) bool {
		user := userJID(o.w.unique("migrant"))
		var imported struct{ Messages int }
		return o.query("user.import", input{"user": user, "xml": fmt.Sprintf(migrantXML, time.Now().Add(-time.Second).UTC().Format(time.RFC3339), user)}, &imported) &&
			imported.Messages == 1 && o.run("user.delete", input{"user": user})
	},
}

// migrantXML is an archive with one message (XEP-0227). It takes the message's time and its recipient.
const migrantXML = `<archive xmlns='urn:xmpp:pie:0#mam'>
<result xmlns='urn:xmpp:mam:2' id='old'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='%s'/>
<message xmlns='jabber:client' type='chat' from='x` + externalDomain + `' to='%s'><body>hello</body></message></forwarded></result></archive>`

func (w *world) operate(args []string) bool { return clusterTasks[args[0]](operator{w, w.main}) }

// takeDown has a user upload a file, which an administrator deletes.
func (w *world) takeDown(args []string) bool {
	before := len(w.uploads)
	if w.upload([]string{args[0], "phone"}); len(w.uploads) == before {
		return false
	}
	u := w.uploads[before]
	u.optional = true
	return operator{w, u.cluster}.run("file.delete", input{"files": []string{u.url}})
}
