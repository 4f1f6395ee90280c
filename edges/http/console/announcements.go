package console

import (
	"strings"
	"unicode/utf8"

	"muster/internal/admin/announcementsapi"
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

	sent, err := execute(q, announcementsapi.OpSend, announcementsapi.Draft{Subject: subject, Body: body, Expires: q.PostFormValue("expires")})
	if err != nil {
		return q.again(newAnnouncement, err)
	}
	q.remember(q.texts.count("announce.sent", sent.Online))
	if sent.ID != 0 {
		return q.leave(Root + "features/announcement")
	}
	return q.leave(Root + "announcements")
}
