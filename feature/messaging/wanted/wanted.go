// Package wanted decides which messages a user wants to be notified of (XEP-0492).
//
// Callers: push notifications and email. The web chat has the same rule, and both are tested against testdata/examples.json.
// A room's level is stored in its bookmark, and a chat's in the web chat's private PEP node.
package wanted

import (
	pubsub "muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router/stanza"
)

const nsBookmarks = "urn:xmpp:bookmarks:1"

var namespaces = []string{"urn:xmpp:notification-settings:1", "urn:xmpp:notification-settings:0"}

// Level is a notification level, named by its element. The zero Level means that none is stored.
type Level string

// The levels.
const (
	Always    Level = "always"
	OnMention Level = "on-mention"
	Never     Level = "never"
)

// Client is the service discovery type of a client, which can have a level of its own.
type Client string

// The clients that get push notifications.
const (
	Web   Client = "web"
	Phone Client = "phone"
)

// Includes reports whether a message is wanted at this level.
func (l Level) Includes(mentioned bool) bool { return l == Always || l == OnMention && mentioned }

// RoomDefault returns the level of a room for which none is stored.
func RoomDefault(membersOnly, anonymous, manyMembers bool) Level {
	if membersOnly && !anonymous && !manyMembers {
		return Always
	}
	return OnMention
}

// Chat reports whether a user wants the messages of a one-to-one chat. Each of them addresses the user.
func Chat(r fsm.Reader, user jid.JID, conversation string, client Client) bool {
	return Read(item(r, user, pubsub.ConversationsNode, conversation), client) != Never
}

// Room returns the level that a user has stored for a room.
func Room(r fsm.Reader, user, room jid.JID, client Client) Level {
	return OfBookmark(item(r, user, nsBookmarks, room.String()), client)
}

// OfBookmark returns the level in a bookmark (XEP-0402), which may be nil.
func OfBookmark(conference *stanza.Element, client Client) Level {
	return Read(conference.Find(nsBookmarks, "extensions"), client)
}

func item(r fsm.Reader, user jid.JID, node, id string) *stanza.Element {
	stored, ok := pubsub.GetItem(r, user, node, id)
	if !ok {
		return nil
	}
	el, _ := stanza.ParseElement(stored.XML) // an item without a payload has no level
	return el
}

// Read returns the level in the <notify/> child of an element, which may be nil. The most specific setting applies.
func Read(parent *stanza.Element, client Client) (level Level) {
	for _, space := range namespaces {
		notify, best := parent.Find(space, "notify"), 0
		if notify == nil {
			continue
		}
		for _, setting := range notify.Elements() {
			if s := specificity(setting, client); s > best {
				level, best = Level(setting.Local), s
			}
		}
		if level != "" {
			break
		}
	}
	return level
}

// specificity returns how closely a setting addresses a client; 0 if it does not apply.
func specificity(setting *stanza.Element, client Client) int {
	category, kind := setting.Attr("identity-category"), Client(setting.Attr("identity-type"))
	if kind == "" {
		kind = Client(setting.Attr("client-type"))
	}
	switch l := Level(setting.Local); {
	case l != Always && l != OnMention && l != Never, category != "" && category != "client", kind != "" && kind != client:
		return 0
	case kind != "":
		return 3
	case category != "":
		return 2
	}
	return 1
}
