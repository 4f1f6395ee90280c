// Package announcementsapi declares the operations that send announcements, with their inputs and results.
// Package feature/messaging/announcements implements them.
package announcementsapi

import (
	"time"

	"muster/internal/operation"
)

// The operations.
var (
	OpSend = operation.Declare[Draft, Sent]("announcement.send", operation.Administrator,
		"Send an announcement to all online users, and optionally to offline users until it expires.", operation.Changes)
)

// Draft is the input of announcement.send.
type Draft struct {
	Body    string `json:"body" label:"Message" arg:"" help:"Text of the announcement. At most 4,000 characters, including the subject."`
	Subject string `json:"subject" label:"Subject" help:"Subject of the announcement."`
	Expires string `json:"expires" label:"Expires" help:"Also deliver it to users who log in within this period (8h, 7d) or before this time (2030-01-31T18:00:00Z). Empty: only online users."`
}

// AuditSubject implements operation.Described.
func (d *Draft) AuditSubject() string {
	text := AuditText(d.Subject, d.Body)
	if d.Expires != "" {
		return "[expires " + d.Expires + "] " + text
	}
	return text
}

// Sent is the result of announcement.send. Only a stored announcement has an ID and an expiry time.
type Sent struct {
	Online  int       `json:"online"`
	ID      int       `json:"id,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
}

// AuditText returns the audit subject of an announcement.
func AuditText(subject, body string) string {
	if subject == "" {
		return body
	}
	return subject + ": " + body
}
