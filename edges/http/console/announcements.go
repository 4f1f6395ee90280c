package console

import (
	"strings"
	"unicode/utf8"

	"muster/internal/fault"
)

const (
	opAnnounce      = "message.announce"
	maxAnnouncement = 4000 // characters of subject and text, checked here too for a translated error
)

// listAnnouncements reads the audit log, which also has the announcements sent from XMPP clients.
func listAnnouncements(q *request) error { return q.page("announcements", q.auditEntries(opAnnounce)) }

func newAnnouncement(q *request) error { return q.page("newannouncement", nil) }

func sendAnnouncement(q *request) error {
	subject, body := q.PostFormValue("subject"), strings.TrimSpace(strings.ReplaceAll(q.PostFormValue("body"), "\r\n", "\n"))
	if body == "" || utf8.RuneCountInString(subject+body) > maxAnnouncement {
		return q.again(newAnnouncement, fault.New(fault.BadRequest, opAnnounce, "", q.texts.say("announce.length", maxAnnouncement)))
	}
	var sent struct{ Online, ID int }
	if err := q.call("announcement.send", map[string]any{"subject": subject, "body": body, "expires": q.PostFormValue("expires")}, &sent); err != nil {
		return q.again(newAnnouncement, err)
	}
	q.remember(q.texts.count("announce.sent", sent.Online))
	if sent.ID != 0 {
		return q.leave(Root + "features/announcement")
	}
	return q.leave(Root + "announcements")
}
