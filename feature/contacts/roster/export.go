package roster

import (
	"context"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// exportRows is the number of rows after which a page of roster.export ends, at the next user.
const exportRows = 5000

// ExportQuery is the input of roster.export.
type ExportQuery struct {
	Prefix string `json:"prefix" label:"JID prefix" help:"Only users whose JID has this prefix."`
	After  string `json:"after" label:"Start after this JID" help:"Continuation token returned with the previous part of the export. Empty: start from the beginning."`
}

// AuditSubject implements operation.Paged.
func (q *ExportQuery) AuditSubject() string {
	if q.Prefix == "" {
		return "all users"
	}
	return "all users with the JID prefix " + q.Prefix
}

// Continues implements operation.Paged.
func (q *ExportQuery) Continues() bool { return q.After != "" }

// Exported is a page of roster.export.
type Exported struct {
	Rows []ExportRow `json:"rows"`
	Next string      `json:"next"` // "" on the last page
}

// ExportRow is a row of a Cisco IM and Presence contact list: one contact in one group.
type ExportRow struct {
	User          string `json:"user_id"`
	UserDomain    string `json:"user_domain"`
	Contact       string `json:"contact_id"`
	ContactDomain string `json:"contact_domain"`
	Nickname      string `json:"nickname"`
	Group         string `json:"group_name"`
}

func (f *Feature) export(_ context.Context, q *ExportQuery) (*Exported, error) {
	return exportPage(f.reg.Router().State(), q), nil
}

func exportPage(r fsm.Reader, q *ExportQuery) *Exported {
	out, owners := &Exported{Rows: []ExportRow{}}, 0
	user.Scan(r, q.Prefix, q.After, func(u user.User) bool {
		if len(out.Rows) >= exportRows || owners == exportRows {
			out.Next = u.Name
			return false
		}

		owners++
		out.addRoster(r, jid.MustParse(u.Name))
		return true
	})
	return out
}

func (out *Exported) addRoster(r fsm.Reader, owner jid.JID) {
	local := jid.Unescape(owner.Local)
	for _, item := range state.OwnItems(r, owner) {
		// The format has no subscription column, so an import would subscribe the user to a mere watcher.
		watcher := item.Sub == state.From && !item.Ask && item.Name == "" && len(item.Groups) == 0
		if watcher || item.Contact.Local == "" {
			continue
		}
		if len(item.Groups) == 0 {
			item.Groups = []string{""}
		}
		for _, group := range item.Groups {
			out.Rows = append(out.Rows, ExportRow{local, owner.Domain, jid.Unescape(item.Contact.Local), item.Contact.Domain, item.Name, group})
		}
	}
}
