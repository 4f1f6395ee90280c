package console

import (
	"slices"
	"strings"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/searchapi"
	"muster/internal/fault"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/operation"
)

// matches reports whether a user's JID, name and email address have all folded words, in any order.
func matches(u user.Listing, words []string) bool {
	if len(words) == 0 {
		return true
	}

	name, displayName, email := namematch.Fold(u.Name), namematch.Fold(u.DisplayName), namematch.Fold(u.Email)
	return !slices.ContainsFunc(words, func(word string) bool {
		return !strings.Contains(name, word) && !strings.Contains(displayName, word) && !strings.Contains(email, word)
	})
}

// relatedTo returns the groups that a search finds, and the users whom it finds only as colleagues would, such as by title.
func (q *request) relatedTo(search string) searchapi.Results {
	if !namematch.Specific(search) {
		return searchapi.Results{}
	}

	found, _ := execute(q, searchapi.OpSearch, searchapi.Query{Search: search}) // the matches by name are useful without
	words := searchWords(search)
	found.Users = slices.DeleteFunc(found.Users, func(one searchapi.User) bool {
		return matches(user.GetListing(q.c.o.State, one.JID), words)
	})
	return found
}

// userNamed returns the JID of the user whom the reader means by a JID, a username or a name such as "Okafor, Ben".
// It returns a JID or a username that nobody has as it is, because a deleted user may have had it.
func (q *request) userNamed(text string) (string, error) {
	text = strings.TrimSpace(text)
	if len(searchWords(text)) == 0 {
		return text, nil
	}
	if strings.Contains(text, "@") {
		return q.c.o.Executor.ResolveUser(text)
	}

	domains := config.Domains(q.c.o.State)
	found := q.usersWithUsername(text, domains)
	if len(found) == 0 {
		found = q.usersWithName(text)
	}

	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", fault.New(fault.BadRequest, "console.user", text, q.texts.say("finduser.several", text, strings.Join(found, ", ")))
	case jid.ExplainUser(operation.CompleteUser(text, domains)) != "":
		return "", fault.New(fault.BadRequest, "console.user", text, q.texts.say("finduser.nobody", text))
	}
	return text, nil
}

func (q *request) usersWithUsername(username string, domains []string) (found []string) {
	for _, domain := range domains {
		if name := bareOf(withDomain(username, domain)); user.Exists(q.c.o.State, name) {
			found = append(found, name)
		}
	}
	return found
}

// usersWithName returns the first few users whose display name has the words of a name.
func (q *request) usersWithName(text string) (found []string) {
	const listed = 5
	words := searchWords(text)
	user.ScanListings(q.c.o.State, "", func(u user.Listing) bool {
		if !matches(u, words) {
			return true
		}
		if name := searchWords(u.DisplayName); !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(name, w) }) {
			found = append(found, u.Name)
		}
		return len(found) < listed
	})
	return found
}

// searchWords folds a search for a user, such as "Müller, Anna".
func searchWords(text string) []string {
	return strings.Fields(strings.ReplaceAll(namematch.Fold(text), ",", " "))
}
