package console

import (
	"slices"
	"strings"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/namematch"
)

// matches reports whether a user's JID, name and email address have all folded words, in any order.
func matches(u user.User, words []string) bool {
	if len(words) == 0 {
		return true
	}

	known := namematch.Fold(u.Name + "\n" + u.DisplayName + "\n" + u.Email)
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(known, word) })
}

// userNamed returns the JID of the user whom the reader means by a JID, a username or a name such as "Okafor, Ben".
// It returns a text that matches nobody as it is.
func (q *request) userNamed(text string) (string, error) {
	text = strings.TrimSpace(text)
	asJID := withDomain(text, q.domain())
	if len(searchWords(text)) == 0 || strings.Contains(text, "@") || user.Exists(q.c.o.State, bareOf(asJID)) {
		return text, nil
	}

	const listed = 5
	words := searchWords(text)
	var found []string
	user.Scan(q.c.o.State, "", "", func(u user.User) bool {
		if name := searchWords(u.DisplayName); !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(name, w) }) {
			found = append(found, u.Name)
		}
		return len(found) < listed
	})

	switch len(found) {
	case 0:
		return text, nil
	case 1:
		return found[0], nil
	}
	return "", fault.New(fault.BadRequest, "console.user", text, q.texts.say("finduser.several", text, strings.Join(found, ", ")))
}

// searchWords folds a search for a user, such as "Müller, Anna".
func searchWords(text string) []string {
	return strings.Fields(strings.ReplaceAll(namematch.Fold(text), ",", " "))
}
