package transfer

import (
	"slices"
	"strings"

	archive "muster/feature/archive/state"
	private "muster/feature/private/state"
	pubsub "muster/feature/pubsub/state"
	vcard "muster/feature/vcard/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

const avatarNode = "urn:xmpp:avatar:metadata"

func (im *imported) card(el *stanza.Element) {
	if it, ok := im.fresh(migrate.VCards, "vCard", el.Append(nil)); !ok {
		return
	} else if entries, valid := im.cardEntries(el); !valid {
		im.skip(it, invalidStanza)
	} else {
		im.add(it, entries...)
	}
}

// cardEntries sets the vCard, the avatar and the display name, as far as the account has none.
func (im *imported) cardEntries(el *stanza.Element) (entries []*log.Entry, valid bool) {
	if _, have := vcard.Get(im.r, im.who); have || im.hasCard {
		return nil, true
	}
	rest, avatar := im.f.pictures.Keep(im.r, im.who, el)
	if len(avatar) > 0 {
		el = rest
	}
	card, ok := stored(el)
	if !ok {
		return nil, false
	}
	if n, _ := pubsub.GetNode(im.r, im.who, avatarNode); n.Items == 0 {
		entries = avatar
	}
	u, _ := user.Get(im.r, im.who.String())
	if name := displayName(el.Find(stanza.NSVCard, "FN").Text()); name != "" && u.DisplayName == "" {
		entries = append(entries, user.UpdateEntry(im.who.String(), user.Update{DisplayName: &name}))
	}
	im.hasCard = true
	return append(entries, vcard.SetEntry(im.who, card)), true
}

// private imports an element of private XML storage.
func (im *imported) private(kind migrate.Kind, el *stanza.Element) {
	it, ok := im.fresh(kind, "private "+el.Space, el.Append(nil))
	if !ok {
		return
	}
	if local, ns := im.f.marks.Element(); el.Local == local && el.Space == ns {
		if have, ok := im.f.marks.Read(im.r, im.who); ok && len(have) > 0 || im.hasMarks {
			im.add(it)
			return
		}
		if entries := im.f.marks.Write(im.r, im.who, el); len(entries) > 0 {
			im.hasMarks = true
			im.add(it, entries...)
			return
		}
	}
	if _, have := private.Get(im.r, im.who, el.Local, el.Space); have {
		im.add(it)
	} else if xml, ok := stored(el); ok {
		im.add(it, private.SetEntry(im.who, el.Local, el.Space, xml))
	} else {
		im.skip(it, invalidStanza)
	}
}

// preferences imports archiving preferences (XEP-0441). Without a default, the cluster's applies.
func (im *imported) preferences(el *stanza.Element) {
	it, ok := im.fresh(migrate.Preferences, "archive preferences", el.Append(nil))
	if !ok {
		return
	}
	if _, have := im.r.Get(archive.Table, []byte(im.who.String())); have {
		im.add(it)
		return
	}
	list := func(name string) (all []string) {
		for _, entry := range el.Find(stanza.NSMAM, name).All(stanza.NSMAM, "jid") {
			if j, err := jid.Parse(strings.TrimSpace(entry.Text())); err == nil {
				all = append(all, j.String())
			}
		}
		slices.Sort(all)
		return all
	}
	p := archive.Prefs{Default: archive.Get(im.r, im.who.String()).Default, Always: list("always"), Never: list("never")}
	if policy, ok := archive.ParsePolicy(el.Attr("default")); ok {
		p.Default = policy
	}
	im.add(it, archive.SetEntry(im.who, p))
}
