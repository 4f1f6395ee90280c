package migration

import (
	"bytes"
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/internal/jid"
	"muster/internal/migrate"
)

// Release 1.6 misread Cisco's room configurations, and imported no history limit. A limit can never be removed, so a
// room that has one was repaired, imported correctly, or confirmed by an owner who saved the whole configuration form.

var (
	generatedPassword = regexp.MustCompile(`^[A-Z2-7]{26}$`)
	accessOption      = regexp.MustCompile(` (members_only|public|password|open_invites)=| clear=.*password|\.\.\.$`) // a truncated entry may have any
)

// auditDelay is the time within which an operation's audit entry follows its change.
const auditDelay = 10 * time.Second

// repairRoom corrects, once, the options that still have the values of release 1.6. It returns the room's new configuration.
func (im *imported) repairRoom(ctx context.Context, have rooms.Room, exported rooms.Change, misread *migrate.Room) (*rooms.Config, error) {
	old, source := have.Config, exported.Config
	if misread == nil || source.History == 0 {
		return old, nil
	}
	if !source.MembersOnly && im.isMoreOpen(have, exported, misread) { // it may lack a ban
		return old, nil
	}
	c := proto.CloneOf(old)
	if c.History = source.History; old.Name == misread.Name {
		c.Name = source.Name
	}
	generated := misread.RandomPassword && generatedPassword.MatchString(old.Password)
	if generated && source.Password != "" {
		c.Password = source.Password
	}
	asImported := old.MembersOnly && old.Hidden == misread.Hidden && !old.OpenInvites && (generated || !misread.RandomPassword && old.Password == source.Password)
	events := im.f.roomAudit.of(im.State, have)
	expelled := slices.ContainsFunc(exported.People, func(p rooms.Person) bool {
		return rooms.PersonOf(im.State, im.User, jid.MustParse(p.JID)).Affiliation == rooms.None
	})
	if asImported && !expelled && !have.Federated && events.accessUnchanged(have.Created) && !im.mayHaveNewMessages(have) {
		c.MembersOnly, c.Hidden, c.OpenInvites, c.Password = source.MembersOnly, source.Hidden, source.OpenInvites && !source.MembersOnly, source.Password
		c.OpenSubject = old.OpenSubject || source.OpenSubject && events.subjectSet.Before(have.Created)
	}
	if old.MembersOnly && !c.MembersOnly {
		im.Report.Warn(migrate.Rooms, im.User.String(), "release 1.6 imported this public room as members-only, so it is opened: users can join it and read its history, with its password if it has one")
	}
	if im.DryRun {
		return c, nil
	}
	if now, _ := rooms.Get(im.State, im.User); now.Revision != have.Revision { // changed while the audit log was read
		return old, nil
	}
	return c, im.f.r.Propose(ctx, rooms.SetEntry(rooms.Change{Room: im.User, Config: c}))
}

// mayHaveNewMessages reports whether users may have written to a room since its import, trusting that it is closed.
func (im *imported) mayHaveNewMessages(room rooms.Room) bool {
	archives := im.f.r.Messages()
	if moved, _ := message.Moved(archives); moved.Number > 0 && !moved.Time.Before(room.Created) {
		return true
	}
	for q := (message.Query{Owner: room.JID.String(), Start: room.Created.Add(-time.Minute), Max: historyRecord}); ; { // the logs' clocks differ
		page, err := message.Read(archives, q)
		if err != nil || slices.ContainsFunc(page.Messages, func(m message.Message) bool { return m.Number != 0 && bytes.Contains(m.XML, []byte("<body")) }) {
			return true
		}
		if q.After = page.Last; page.Complete || page.Last == "" {
			return false
		}
	}
}

// roomEvents are the times of a room's audit entries.
type roomEvents struct {
	imports               []time.Time
	accessSet, subjectSet time.Time // the latest
}

// accessUnchanged reports whether the audit log reaches back to an import that created the room, and has no later decision about its access.
func (e roomEvents) accessUnchanged(created time.Time) bool {
	return e.accessSet.Before(created) && slices.ContainsFunc(e.imports, func(at time.Time) bool { return !at.Before(created) && at.Sub(created) < auditDelay })
}

// roomAudit indexes the audit log by room name, so that thousands of repairs read it once.
type roomAudit struct {
	mu     sync.Mutex
	newest uint64
	rooms  map[string]roomEvents
}

func (a *roomAudit) of(r fsm.Reader, room rooms.Room) roomEvents {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rooms == nil {
		a.rooms = map[string]roomEvents{}
	}
	indexed := a.newest
	audit.ScanBack(r, 0, func(e audit.Event) bool {
		if e.Number > indexed && e.Code == 0 && strings.HasPrefix(e.Operation, "room.") {
			a.add(e)
		}
		a.newest = max(a.newest, e.Number)
		return e.Number > indexed
	})
	return a.rooms[room.JID.Local]
}

func (a *roomAudit) add(e audit.Event) {
	name := strings.ToLower(e.Subject[:strings.IndexAny(e.Subject+" ", "@ ")])
	events, configures := a.rooms[name], e.Operation == "room.configure"
	expels := e.Operation == "room.affiliation" && strings.Contains(e.Subject+" ", " none ")
	if e.Operation == "room.migrate" {
		events.imports = append(events.imports, e.Time)
	}
	if (e.Operation == "room.create" || e.Operation == "room.add-group" || e.Operation == "room.federation" || expels || configures && accessOption.MatchString(e.Subject)) && e.Time.After(events.accessSet) {
		events.accessSet = e.Time
	}
	if configures && strings.Contains(e.Subject, " open_subject=") && e.Time.After(events.subjectSet) {
		events.subjectSet = e.Time
	}
	a.rooms[name] = events
}
