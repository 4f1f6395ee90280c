package search

import (
	"context"
	"fmt"

	peering "muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/router"
	"muster/router/stanza"
)

// nsNames is the lookup of display names by JID.
const nsNames = "urn:muster:names:0"

// maxLDAPLookups bounds the concurrent LDAP reads for names, so that searches still get connections.
const maxLDAPLookups = 2

// handleNames answers with the names of the listed users. It omits hidden users just as unknown ones and invalid JIDs.
func (f *Feature) handleNames(c *router.Ctx, iq *stanza.Packet) {
	if !f.admit(c, iq) {
		return
	}
	payload, _ := iq.Payload()
	items := iq.Element(payload).All(nsNames, "item")
	if iq.Type != stanza.TypeGet || len(items) > maxPage {
		c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, fmt.Sprintf("a name lookup must be of type get and list at most %d JIDs", maxPage))))
		return
	}
	f.answer(c, iq, func(ctx context.Context) []byte {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		b := stanza.NewBuilder("").Open("names", nsNames)
		for _, item := range items {
			j, err := jid.Parse(item.Attr("jid"))
			if err != nil || j.Local == "" || !j.IsBare() || !f.r.May(iq.From, router.Find, j) {
				continue
			}
			if name, late := f.displayName(ctx, j); late {
				b.Leaf("item", "", "jid", j.String(), "retry", "true")
			} else if name != "" {
				b.Leaf("item", "", "jid", j.String(), "name", name)
			}
		}
		return b.Bytes()
	})
}

// displayName queries LDAP only for a user who has no name here or on a peer cluster. late means that LDAP timed out.
func (f *Feature) displayName(ctx context.Context, j jid.JID) (name string, late bool) {
	u, local := user.Get(f.r.State(), j.String())
	if !local {
		u.DisplayName, _ = peering.DisplayName(f.r.State(), j.String())
	}
	if u.DisplayName != "" || f.directory == nil || !f.r.Live().Bool(withDirectory) {
		return u.DisplayName, false
	}
	if ctx.Err() != nil {
		return "", true
	}
	select {
	case f.ldapLookups <- struct{}{}:
		defer func() { <-f.ldapLookups }()
	case <-ctx.Done():
		return "", true
	}
	card, ok := f.directory.Card(ctx, j)
	return card.Text[person.Name], !ok && ctx.Err() != nil
}
