package softphone

import (
	"slices"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router"
	"muster/router/stanza"
)

// The lines of users, and the names of lines, as a softphone user may see them.

const nsGateway = "jabber:iq:gateway" // XEP-0100 section 6.3

// lineOf returns the number at which a user is called; "" if there is none.
func (f *Feature) lineOf(u jid.JID) string {
	account, ok := user.Get(f.r.State(), u.String())
	if lines := f.reachableLines(u); ok && account.Live() && len(lines) > 0 {
		return lines[0].Trunk
	}
	return ""
}

// nameAt returns the name of the only user of a line, if u may see it.
func (f *Feature) nameAt(u jid.JID, number string) string {
	if holders := f.plan().Users(number); len(holders) != 1 || !f.r.May(u, router.Find, holders[0]) {
		return ""
	}
	return f.named(softphone.Dialed(number)).Name
}

// answerLookup translates a user's JID to that of the user's line. A hidden user looks like one without a line.
func (f *Feature) answerLookup(iq *stanza.Packet, query *stanza.Element) *stanza.Packet {
	u := iq.From.Bare()
	if _, refusal := f.authorize(u); refusal != nil {
		return iq.ErrorReply(stanza.NewError(stanza.Forbidden, refusal.Text))
	}

	b := stanza.NewBuilder("").Open("query", nsGateway)
	if iq.Type == stanza.TypeGet {
		b.TextElement("desc", "", "Enter the JID of the user whose line you want to call.")
		return iq.Result(b.TextElement("prompt", "", "JID").Bytes())
	}

	number := ""
	if colleague, err := jid.Parse(query.Find(nsGateway, "prompt").Text()); err == nil && f.r.May(u, router.Find, colleague) {
		number = f.lineOf(colleague)
	}
	if number == "" {
		return iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "no line was found for this user"))
	}
	return iq.Result(b.TextElement("jid", "", numberJID(u, number).String()).Bytes())
}

// numbered gives a party whom the trunk names only by a directory URI the number of that user's line, for calling back.
func (f *Feature) numbered(u jid.JID, party softphone.Caller) softphone.Caller {
	if party.Number != "" || party.Withheld {
		return party
	}

	var lines []string
	for _, colleague := range f.usersOf(u, party.Identities) {
		if line := f.lineOf(colleague); line != "" && f.r.May(u, router.Find, colleague) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	if len(lines) == 1 {
		party.Number = lines[0]
	}
	return party
}

// forwarder returns the first party that has forwarded a call to a user, or nil. It skips the user's own lines, which
// CUCM names in a call to a remote destination.
func (f *Feature) forwarder(u jid.JID, diversions []softphone.Caller) *softphone.Display {
	for _, party := range diversions {
		if slices.Contains(f.usersOf(u, party.Identities), u) {
			continue
		}
		if _, walled := f.walled(u, party.Identities...); walled {
			return &softphone.Display{}
		}

		shown := f.named(f.numbered(u, party)).Display()
		return &shown
	}
	return nil
}

// lastParty returns the element that tells the call history who was on a call at its end; nil if that adds nothing.
func lastParty(c softphone.Call) []byte {
	shown := c.Peer.Display()
	switch {
	case shown.Number == "":
		return nil
	case !endAlike(shown.Number, c.Party.Local):
		return leaf("party", softphone.Namespace, "number", shown.Number, "name", shown.Name)
	case !c.Incoming && shown.Name != "":
		return leaf("callee", softphone.Namespace, "name", shown.Name)
	}
	return nil
}
