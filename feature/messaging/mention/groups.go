package mention

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"muster/feature/contacts/visible"
	"muster/internal/format/namematch"
	"muster/router/stanza"
)

// groupPrefix precedes a user group's public ID in the element that mentions it.
const groupPrefix = visible.NS + "#"

// WithoutUserGroups removes the mentions of user groups, which only the room may add.
func WithoutUserGroups(p *stanza.Packet) *stanza.Packet {
	return p.Without(func(ch *stanza.Child) bool {
		return ch.Space == nsMentions && strings.HasPrefix(p.Element(*ch).Attr("mentions"), groupPrefix)
	})
}

// WithUserGroup adds the mention of a user group.
func WithUserGroup(p *stanza.Packet, g visible.Group) *stanza.Packet {
	return p.With(stanza.NewBuilder("").Leaf("mention", nsMentions, "mentions", groupPrefix+g.PublicID).Bytes())
}

// WithEverybody replaces the sender's @all or @here by a mention of everybody.
func WithEverybody(p *stanza.Packet) *stanza.Packet {
	p = p.Without(func(ch *stanza.Child) bool {
		return ch.Space == nsMentions && p.Element(*ch).Attr("mentions") == channel
	})
	return p.With(stanza.NewBuilder("").Leaf("mention", nsMentions, "mentions", channel).Bytes())
}

// UserGroupsIn returns the groups whose name follows an @ outside quotes and code. The longest name wins, and
// stands for all groups that have it.
func UserGroupsIn(p *stanza.Packet, all func() []visible.Group) (named []visible.Group) {
	if bytes.IndexByte(p.Inner, '@') < 0 {
		return nil
	}
	text := ownWords(p)
	if !strings.Contains(text, "@") {
		return nil
	}

	word := func(g visible.Group) string { return "@" + strings.ToLower(g.Name) }
	var candidates []visible.Group
	for _, g := range all() {
		if namematch.HasWord(text, word(g)) {
			candidates = append(candidates, g)
		}
	}

	slices.SortStableFunc(candidates, func(a, b visible.Group) int { return cmp.Compare(len(b.Name), len(a.Name)) })
	for _, g := range candidates {
		isNamesake := slices.ContainsFunc(named, func(other visible.Group) bool { return word(other) == word(g) })
		if isNamesake || namematch.HasWord(text, word(g)) {
			named = append(named, g)
			text = strings.ReplaceAll(text, word(g), " ")
		}
	}
	return named
}

// ownWords returns a message's body in lower case, without quotes and code.
func ownWords(p *stanza.Packet) string {
	var text strings.Builder
	for i, part := range strings.Split(unquoted(bodyOf(p)), "`") {
		if i%2 == 0 {
			text.WriteString(part + "\n")
		}
	}
	return text.String()
}
