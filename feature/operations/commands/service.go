package commands

import (
	"context"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
)

// serviceCommands are those about one account, and about the service as a whole.
func serviceCommands() []command {
	return []command{
		{node: "get-user-roster", name: "Get User Roster", ask: "Enter the JID of the user.", form: []field{manyAccounts}, operation: opSummary, run: getRoster},
		{node: "get-user-lastlogin", name: "Get User Last Login Time", ask: "Enter the JID of the user.", form: []field{manyAccounts}, operation: opSummary, run: lastLogin},
		{node: "user-stats", name: "Get User Statistics", ask: "Enter the JID of the user.", form: []field{oneAccount}, operation: opSummary, run: userStats},
		{node: "get-server-stats", name: "Get Server Statistics", operation: opStats, run: serverStats},
		{node: "announce", name: "Send Announcement to Online Users", ask: "Enter the announcement for all online users.", operation: opAnnounce, run: announce,
			form: []field{
				{name: "subject", kind: textSingle, label: "Subject"},
				{name: "announcement", kind: textMulti, label: "Announcement", required: true},
			}},
	}
}

// summary describes the one account of the form's field. XEP-0133 lets several be
// asked for at once, but has no way to tell whose answer is whose.
func (r request) summary(ctx context.Context, field string) (s userSummary, err error) {
	if len(r.values[field]) > 1 {
		return s, fault.New(fault.NotAcceptable, "command.run", field, "specify only one account")
	}
	account, err := r.account(field)
	if err == nil {
		err = r.call(ctx, oneUser{account.String()}, &s)
	}
	return s, err
}

// getRoster answers with the roster inside the form (XEP-0133 section 4.8).
func getRoster(ctx context.Context, r request) outcome {
	s, err := r.summary(ctx, "accountjids")
	b := stanza.NewBuilder(stanza.NSData).Open("query", stanza.NSRoster)
	for _, item := range s.Roster {
		b.Open("item", "", "jid", item.JID, "name", item.Name, "subscription", item.Subscription)
		for _, g := range item.Groups {
			b.TextElement("group", "", g)
		}
		b.Close()
	}
	return outcome{err: err, fields: []resultField{{"accountjids", jidMulti, "Account", []string{s.User}}}, extra: b.Bytes()}
}

// lastLogin answers with the time of the presence of who is online, else with
// the end of the last session: no more is kept. For who was never there it has no value.
func lastLogin(ctx context.Context, r request) outcome {
	s, err := r.summary(ctx, "accountjids")
	last, note := []string{s.LastSeen.UTC().Format(time.RFC3339)}, ""
	switch {
	case len(s.Resources) > 0:
		note = s.User + " is online."
	case s.LastSeen.IsZero():
		last, note = nil, s.User+" has never been online."
	}
	return outcome{err: err, note: note, fields: []resultField{
		{"accountjids", jidMulti, "Account", []string{s.User}},
		{"lastlogin", textSingle, "Last login", last},
	}}
}

func userStats(ctx context.Context, r request) outcome {
	s, err := r.summary(ctx, "accountjid")
	return outcome{err: err, fields: []resultField{
		{"accountjid", jidSingle, "Account", []string{s.User}},
		{"rostersize", textSingle, "Contacts", []string{strconv.Itoa(len(s.Roster))}},
		{"onlineresources", textMulti, "Clients online", s.Resources},
	}}
}

func serverStats(ctx context.Context, r request) outcome {
	var s statistics
	err := r.call(ctx, nil, &s)
	return outcome{err: err, fields: []resultField{
		{"registeredusersnum", textSingle, "Registered accounts", []string{strconv.Itoa(s.Users)}},
		{"onlinesessionsnum", textSingle, "Clients online", []string{strconv.Itoa(s.Sessions)}},
		{"nodesnum", textSingle, "Nodes", []string{strconv.Itoa(s.Nodes)}},
	}}
}

func announce(ctx context.Context, r request) outcome {
	var sent int
	err := r.call(ctx, map[string]string{"Domain": r.user.Domain, "Subject": r.one("subject"), "Body": strings.Join(r.values["announcement"], "\n")}, &sent)
	return outcome{err: err, note: "Sent to " + strconv.Itoa(sent) + " users."}
}
