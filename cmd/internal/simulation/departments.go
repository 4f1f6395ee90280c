package simulation

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/nodetest"
	groups "muster/feature/identity/groups/state"
	acks "muster/feature/messaging/acknowledgements/state"
)

// following is a user group that an account has followed. The account is its only member, so the roster stays as modeled.
type following struct {
	account *account
	group   string
	version int
	pruned  bool // a configuration file without the group was applied with --prune
}

// acknowledgement is the only one of a request. The server has confirmed it.
type acknowledgement struct {
	room, request string
	version       int
}

// inspect runs fn on a serving node of the main cluster, and reports whether it did.
func (w *world) inspect(fn func(nodetest.Node)) bool {
	m := pick(w.main.serving())
	return m != nil && m.Call(time.Second, func(_ context.Context, n nodetest.Node) error { fn(n); return nil }) == nil
}

// follow has a user follow a new group, which the administrator then hides.
func (w *world) follow(args []string) bool {
	a, d, o := w.local(args[0]), w.online(args[0], "phone"), operator{w, w.main}
	if a == nil || d == nil {
		return false
	}

	name, id := w.unique("ward-"), ""
	if !o.run("usergroup.add", input{"group": name, "users": []string{w.jid(a)}}) || !o.set("search.groups", name) {
		return false
	}
	w.inspect(func(n nodetest.Node) {
		for _, candidate := range groups.Of(n.State(), w.jid(a)) {
			if g, _ := groups.Get(n.State(), candidate); g.Name == name {
				id = g.ID
			}
		}
	})

	request := "<follow xmlns='urn:muster:groups:0' id='" + groups.PublicID(id) + "'/>"
	if id == "" || !await(time.Second, func() bool { return d.setAll("", request) }) {
		return false
	}
	w.followings = append(w.followings, following{account: a, group: id, version: len(w.versions) - 1})

	return o.reset("search.groups") && await(5*time.Second, func() (hidden bool) {
		w.inspect(func(n nodetest.Node) { hidden = groups.AccessTo(n.State(), id) == groups.NoAccess })
		return hidden
	})
}

// pruneFollowings notes the followed groups that applying a configuration file with --prune deletes.
func (w *world) pruneFollowings(file string) {
	for i, f := range w.followings {
		_, name, _ := strings.Cut(f.group, ":")
		if !regexp.MustCompile(name + `\b`).MatchString(file) {
			w.followings[i].pruned = true
		}
	}
}

// askAcknowledgement has a user post in a new room for announcements, and another acknowledge it twice.
func (w *world) askAcknowledgement(args []string) bool {
	author, reader := w.online(args[0], "phone"), w.online(args[1], "phone")
	if author == nil || reader == nil || author == reader || w.local(args[0]) == nil || w.local(args[1]) == nil {
		return false
	}

	room := w.unique("news-") + roomDomain
	if !(operator{w, w.main}).run("room.create", input{"room": room, "owner": userJID(args[0]), "announcements": true}) {
		return false
	}
	for _, d := range []*device{reader, author} {
		occupant := "<presence to='" + room + "/" + d.nickname() + "'"
		d.send(occupant+">"+joinElement+"</presence>", nil)
		defer d.send(occupant+" type='unavailable'/>", nil)
	}
	time.Sleep(time.Second)

	id := w.unique("post")
	post, err := author.exchange(id, "<message type='groupchat' id='"+id+"' to='"+room+"'><body>hello</body><request xmlns='urn:muster:acknowledge:0'/></message>")
	if err != nil {
		return false
	}

	request := post.Child("request").Attr("id")
	payload := "<acknowledge xmlns='urn:muster:acknowledge:0' room='" + room + "' id='" + request + "'/>"
	if request == "" || !await(time.Second, func() bool { return reader.setAll("", payload, payload) }) {
		return false
	}
	w.acknowledgements = append(w.acknowledgements, acknowledgement{room, request, len(w.versions) - 1})
	return true
}

// checkDepartments checks what was confirmed since the last restore: an acknowledgement counts once, and a followed group
// stays with its account through renames, and passes to no other.
func (w *world) checkDepartments(report reporter) {
	for _, a := range w.acknowledgements {
		var q acks.Request
		if a.version < w.main.history || !w.inspect(func(n nodetest.Node) { q, _ = acks.Get(n.Router().Messages(), a.room, a.request) }) {
			continue
		}

		w.count("acknowledgements checked")
		if q.Asked != 1 || q.Acknowledged != 1 {
			report("loss.acknowledgement", "the request %s in %s has %d of %d acknowledgements, not 1 of 1", a.request, a.room, q.Acknowledged, q.Asked)
		}
	}

	for _, f := range w.followings {
		var followers []string
		var exists bool
		read := func(n nodetest.Node) {
			followers = groups.FollowersOf(n.State(), f.group)
			_, exists = groups.Get(n.State(), f.group)
		}
		if f.version < w.main.history || !w.inspect(read) {
			continue
		}

		w.count("followed groups checked")
		name := w.facts().name(f.account)
		if f.pruned && !exists {
			name = "" // nobody may follow it
		}
		if name != "" && !f.account.moved && !slices.Contains(followers, userJID(name)) {
			report("loss.follow", "%v no longer follows the group %s", f.account, f.group)
		}
		if slices.ContainsFunc(followers, func(follower string) bool { return follower != userJID(name) }) {
			report("leak.follow", "the group %s of %v is followed by %v", f.group, f.account, followers)
		}
	}
}
