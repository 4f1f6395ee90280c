package scale

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/cmd/musterbench/pace"
	"muster/cmd/musterbench/target"
)

const (
	messagesPerChat = 4
	maxHistory      = 500 // conversations, so that a user's archive fits into one request
	maxRoomHistory  = 100 // messages, as many as a login loads

	archivesPerReport = 2500 // of the progress
)

// importHistory fills every user's archive.
func (r *run) importHistory(ctx context.Context, n *node, rosters target.Rosters) error {
	if r.History == 0 {
		return nil
	}

	r.logf("importing %d archived messages", r.Users*r.History*messagesPerChat)
	return pace.Parallel(ctx, concurrentWrites, r.Users, func(user int) error {
		if user > 0 && user%archivesPerReport == 0 {
			r.logf("   %d of %d archives", user, r.Users)
		}

		own, partners := account(user).JID(), jids(r.partners(user, rosters(user)))
		return importArchive(ctx, n, "user.import", "user", own, r.History*messagesPerChat, func(i int) (from, to, kind string) {
			if i%2 == 0 {
				return own + "/" + resource, partners[i/messagesPerChat], "chat"
			}
			return partners[i/messagesPerChat] + "/" + resource, own, "chat"
		})
	})
}

// partners returns those with whom a user has chatted: contacts, and others if they are too few.
func (d Dataset) partners(user int, contacts []int) []int {
	all := slices.Clone(contacts)
	for i := 1; len(all) < d.History; i++ {
		if other := (user + i) % d.Users; !slices.Contains(contacts, other) {
			all = append(all, other)
		}
	}
	return all[:d.History]
}

// importRoomHistory fills the archives of the teams' rooms.
func (r *run) importRoomHistory(ctx context.Context) error {
	if r.History == 0 {
		return nil
	}

	teams := divideUp(r.Users, max(1, r.RoomSize))
	if r.Rooms > 0 {
		r.logf("importing the history of %d rooms", r.Rooms*teams)
	}
	return pace.Parallel(ctx, concurrentWrites, r.Rooms*teams, func(i int) error {
		room := roomJID(i/teams, i%teams)
		said := func(int) (from, to, kind string) { return room + "/colleague", room, "groupchat" }
		return importArchive(ctx, r.cluster.survivor(), "room.migrate", "room", room, min(r.History, maxRoomHistory), said)
	})
}

// importArchive imports messages, one an hour up to now, as an XEP-0227 archive. field names the owner in the operation.
func importArchive(ctx context.Context, n *node, operation, field, owner string, count int, message func(int) (from, to, kind string)) error {
	var results strings.Builder
	for i := range count {
		from, to, kind := message(i)
		sent := time.Now().Add(time.Duration(i-count) * time.Hour).UTC().Format(time.RFC3339)
		id := fmt.Sprintf("past-%s-%d", owner[:strings.IndexByte(owner, '@')], i)
		fmt.Fprintf(&results, `<result xmlns='urn:xmpp:mam:2' id='%s'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='%s'/>`+
			`<message xmlns='jabber:client' id='%s' from='%s' to='%s' type='%s'><body>%s</body></message></forwarded></result>`,
			id, sent, id, from, to, kind, messageText)
	}

	in := map[string]string{field: owner, "xml": "<archive xmlns='urn:xmpp:pie:0#mam'>" + results.String() + "</archive>"}
	var out struct {
		Messages int
		Left     []string
	}
	if err := n.Admin.Operate(ctx, operation, in, &out); err != nil {
		return fmt.Errorf("importing the archive of %s: %w", owner, err)
	}
	if out.Messages != count {
		return fmt.Errorf("the archive of %s took %d of %d messages: %q", owner, out.Messages, count, out.Left)
	}
	return nil
}
