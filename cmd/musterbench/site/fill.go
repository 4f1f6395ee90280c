package site

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/cmd/musterbench/pace"
)

// workers is the number of concurrent requests, which the server commits in batches.
const workers = 32

// fill adds everything but the LDAP users to a new site.
func (n *node) fill(ctx context.Context, s size) error {
	if err := n.Set(ctx, "c2s.unlimited_networks", "127.0.0.0/8"); err != nil {
		return err
	}

	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"groups", func() error { return n.fillGroups(ctx) }},
		{"contacts", func() error { return n.importContacts(ctx, 1) }},
		{"rooms", func() error { return n.importRooms(ctx, "team", s.rooms) }},
		{"archives", func() error { return n.fillArchives(ctx, s) }},
		{"absences", func() error { return n.fillAbsences(ctx, s) }},
		{"files", func() error { return n.fillFiles(ctx, s) }},
		{"compliance records", func() error { return n.fillRecords(ctx, s) }},
		{"audit entries", func() error { return n.fillAudit(ctx, s) }},
	} {
		if err := n.step(ctx, "filling in "+step.name, step.run); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) fillGroups(ctx context.Context) error {
	if err := n.Set(ctx, "ldap.policy_groups", "(cn=dept-*)"); err != nil {
		return err
	}
	return n.muster(ctx, "ldap", "sync-groups")
}

func (n *node) fillArchives(ctx context.Context, s size) error {
	chat := func(i int) string {
		from, to := userJID(0), userJID(1+i%s.chats)
		if i/s.chats%2 == 0 {
			from, to = to, from
		}
		return fmt.Sprintf("type='chat' from='%s/desk' to='%s'", from, to)
	}
	if err := n.importArchive(ctx, "user.import", object{"user": userJID(0)}, s.ownMessages, chat); err != nil {
		return err
	}

	const posters = 50
	post := func(i int) string { return fmt.Sprintf("type='groupchat' from='%s/%s'", bigRoom, userID(1+i%posters)) }
	definition, _ := json.Marshal(object{"name": "Big", "affiliations": []object{{"jid": userJID(0), "affiliation": "owner"}}}) // never fails
	return n.importArchive(ctx, "room.migrate", object{"room": bigRoom, "definition": string(definition)}, s.posts, post)
}

// importArchive sends messages of the last 90 days in the format of XEP-0227.
func (n *node) importArchive(ctx context.Context, operation string, in object, count int, envelope func(i int) string) error {
	const perRequest, period = 5000, 90 * 24 * time.Hour
	start := time.Now().UTC().Add(-period)

	for first := 0; first < count; first += perRequest {
		var xml strings.Builder
		for i := first; i < min(count, first+perRequest); i++ {
			text := strings.Join(pick(words, 10, i), " ")
			if i == count/10 {
				text += " " + rareWord
			}
			stamp := start.Add(period / time.Duration(count) * time.Duration(i)).Format(time.RFC3339Nano)
			fmt.Fprintf(&xml, "<result xmlns='urn:xmpp:mam:2' id='a%d'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='%s'/>"+
				"<message xmlns='jabber:client' %s id='m%d'><body>%s</body></message></forwarded></result>", i, stamp, envelope(i), i, text)
		}

		in["xml"] = "<archive xmlns='urn:xmpp:pie:0#mam'>" + xml.String() + "</archive>"
		if err := n.Admin.Operate(ctx, operation, in, nil); err != nil {
			return err
		}
	}
	return nil
}

func (n *node) fillAbsences(ctx context.Context, s size) error {
	until := strconv.Itoa(time.Now().Year()+5) + "-01-01" // a prepared site is reused
	return pace.Parallel(ctx, workers, s.absences, func(i int) error {
		absence := object{"user": userJID(1 + i), "message": "On leave", "until": until, "deputy": userJID(2 + i)}
		if err := n.Admin.Operate(ctx, "absence.set", absence, nil); err != nil {
			return err
		}
		return n.setQuietHours(ctx, 1+s.absences+i)
	})
}

// fillAudit repeats a change that has no effect.
func (n *node) fillAudit(ctx context.Context, s size) error {
	present := s.users - 1 - s.absences
	return pace.Parallel(ctx, workers, s.audit, func(i int) error {
		return n.Admin.Operate(ctx, "absence.clear", object{"user": userJID(1 + s.absences + i%present)}, nil)
	})
}
