package cisco

import (
	"context"
	"strconv"

	"muster/internal/format/xmltree"
	"muster/internal/migrate"
)

const (
	nsPubSub    = "http://jabber.org/protocol/pubsub"
	nsBookmarks = "urn:xmpp:bookmarks:1"

	bookmarksNode = "<pubsub xmlns='" + nsPubSub + "#owner'><configure node='" + nsBookmarks + "'><x xmlns='jabber:x:data' type='form'>" +
		"<field var='pubsub#max_items'><value>max</value></field><field var='pubsub#access_model'><value>whitelist</value></field></x></configure></pubsub>"
)

// importBookmarks bookmarks each room for its members (XEP-0402), who could not otherwise find a hidden room under its new JID.
func (im *Import) importBookmarks(ctx context.Context) error {
	byUser := map[string][]*room{}
	for _, r := range im.rooms {
		for _, a := range r.Affiliations {
			if r.accepted && a.Affiliation != "outcast" && parseJID(a.JID).Local != "" {
				byUser[a.JID] = append(byUser[a.JID], r)
			}
		}
	}
	return each(ctx, byUser, func(ctx context.Context, user string, rooms []*room) error {
		items := xmltree.New("items").Set("node", nsBookmarks)
		var names []string
		for _, r := range rooms {
			names = append(names, r.target.String())
			autojoin := strconv.FormatBool(r.Password == "" && !r.RandomPassword)
			items.Add(xmltree.New("item", xmltree.New("conference").In(nsBookmarks).Set("name", r.Name).Set("autojoin", autojoin)).Set("id", r.target.String()))
		}
		xml := xmltree.New("pubsub", items).In(nsPubSub).AppendXML([]byte(bookmarksNode))
		return im.sendUserData(ctx, user, string(xml), names, migrate.Bookmarks, migrate.Items)
	})
}
