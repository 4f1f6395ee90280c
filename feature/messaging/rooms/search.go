package rooms

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// People look for rooms by what they are called and for: with XEP-0433, or by the
// older way that XEP-0055 has for directories. They find the rooms that service discovery lists for them.

const (
	nsSearch       = "urn:xmpp:channel-search:0:search"
	nsSearchParams = "urn:xmpp:channel-search:0:search-params"
	nsSearchError  = "urn:xmpp:channel-search:0:error"
	nsOldSearch    = "jabber:iq:search"
	byUsers        = "{urn:xmpp:channel-search:0:order}nusers"
	byAddress      = "{urn:xmpp:channel-search:0:order}address"
	ownRooms       = "{urn:muster:rooms}affiliated" // a form field (XEP-0068): no XEP lists the rooms of a member
	searchPage     = 100                            // rooms in an answer
)

// Bounds of a search, whose every word is compared with every room.
const (
	maxSearchWords = 16
	maxSearchBytes = 1000
)

// searchWords splits a search into lower-case words.
func searchWords(q string) ([]string, *stanza.Error) {
	if len(q) <= maxSearchBytes {
		if words := strings.Fields(strings.ToLower(q)); len(words) <= maxSearchWords {
			return words, nil
		}
	}
	return nil, stanza.NewError(stanza.BadRequest, "a room search is limited to "+strconv.Itoa(maxSearchWords)+" words and "+strconv.Itoa(maxSearchBytes)+" bytes")
}

// found is a room that was found.
type found struct {
	state.Room
	users int // -1: not counted
}

// wish is what somebody looks for.
type wish struct {
	words                      []string // in small letters; all must be there
	name, description, address bool     // where
	kind                       string   // "persistent" or "ad-hoc"; anything else: both
	least                      int      // people in the room
	own                        bool     // the requester's rooms, listed or not
	byAddress                  bool     // else the fullest rooms come first
}

func (f *Feature) serveSearch(reg *router.Registry, scope router.Scope) {
	reg.HandleIQ(scope, nsSearch, "search", f.search)
	reg.HandleIQ(scope, nsOldSearch, "query", f.oldSearch)
	reg.Advertise(scope, nsSearch, nsOldSearch)
}

// readWish reads the form of XEP-0433; a field that is not there has the value that the form was offered with.
func readWish(form stanza.Form) (w wish, refusal *stanza.Error) {
	fail := func(c stanza.Condition, condition, text string) *stanza.Error {
		e := stanza.NewError(c, text)
		e.Type, e.Extra = stanza.Modify, stanza.NewBuilder("").Leaf(condition, nsSearchError).Bytes()
		return e
	}
	on := func(name string) bool { return !form.Has(name) || stanza.IsTrue(form.Value(name)) }
	q, all := form.Value("q"), stanza.IsTrue(form.Value("all"))
	words, refusal := searchWords(q)
	if refusal != nil {
		return w, fail(stanza.BadRequest, "invalid-search-terms", refusal.Text)
	}
	w = wish{words: words, name: on("sinname"), description: on("sindescription"), address: on("sinaddress") && on("sinaddr"), least: 0}
	if n, err := strconv.Atoi(form.Value("min_users")); err == nil {
		w.least = n
	}
	key := form.Value("key")
	w.byAddress, w.own = key == byAddress, stanza.IsTrue(form.Value(ownRooms))
	all = all || w.own && q == ""
	switch {
	case all && q != "":
		return w, fail(stanza.BadRequest, "conflicting-fields", "specify either search words or all rooms, not both")
	case !all && !form.Has("q"):
		return w, fail(stanza.BadRequest, "no-search-conditions", "search words are required")
	case !all && len(w.words) == 0:
		return w, fail(stanza.BadRequest, "invalid-search-terms", "enter a word from the room's name, description or JID")
	case key != "" && key != byUsers && key != byAddress:
		return w, fail(stanza.FeatureNotImplemented, "invalid-sort-key", "rooms can be sorted only by address or by number of occupants")
	}
	return w, nil
}

func (w *wish) fits(r *state.Room) bool {
	byKind := w.kind == "persistent" || w.kind == "ad-hoc"
	if byKind && r.Config.Persistent != (w.kind == "persistent") {
		return false
	}

	var text []string
	if w.name {
		text = append(text, strings.ToLower(title(r)))
	}
	if w.description {
		text = append(text, strings.ToLower(r.Config.Description))
	}
	if w.address {
		text = append(text, r.JID.String())
	}
	in := strings.Join(text, "\n")
	return !slices.ContainsFunc(w.words, func(word string) bool { return !strings.Contains(in, word) })
}

// look finds the rooms of a domain.
func (f *Feature) look(ctx context.Context, domain string, who jid.JID, w *wish) []found {
	if w.own {
		return f.affiliated(who, w)
	}
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	users := f.occupancy(ctx)
	var all []found
	listed := f.lister(f.r.State(), who)
	state.ScanOrdinary(f.r.State(), "", func(r state.Room) bool {
		if n := users[r.JID.String()]; r.JID.Domain == domain && n >= w.least && w.fits(&r) && listed(&r) {
			all = append(all, found{r, n})
		}
		return true
	})
	if !w.byAddress { // they are in order of address
		slices.SortStableFunc(all, func(a, b found) int { return cmp.Compare(b.users, a.users) })
	}
	return all
}

// affiliated finds a user's own rooms. Clients ask at every login, so it reads an index and does not count occupants.
func (f *Feature) affiliated(who jid.JID, w *wish) (all []found) {
	for _, r := range state.Affiliated(f.r.State(), who) {
		if f.serves(r.JID.Domain) && w.fits(&r) {
			all = append(all, found{r, -1})
		}
	}
	return all
}

// search answers a search for rooms (XEP-0433).
func (f *Feature) search(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	el := iq.Element(payload)
	x := el.Find(stanza.NSData, "x")
	if x == nil {
		c.Reply(iq.Result(searchForm()))
		return
	}
	w, refusal := readWish(stanza.ReadForm(x).Trim())
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	page := stanza.ReadPage(el).Trimmed()
	var all []found
	c.Async(func(ctx context.Context) error {
		all = f.look(ctx, iq.To.Domain, iq.From, &w)
		return nil
	}, func(c *router.Ctx, _ error) {
		begin := 0
		if page.After != "" {
			begin = slices.IndexFunc(all, func(r found) bool { return r.JID.String() == page.After }) + 1
		}
		c.Reply(iq.Result(searchResult(all[begin:min(begin+page.Size(searchPage, searchPage), len(all))], begin, len(all))))
	})
}

func searchForm() []byte {
	b := stanza.NewBuilder("").Open("search", nsSearch).Open("x", stanza.NSData, "type", "form")
	field(b, "hidden", "FORM_TYPE", "", nsSearchParams)
	field(b, "text-single", "q", "Search for")
	field(b, "boolean", "all", "Return all rooms", "0")
	field(b, "boolean", ownRooms, "Only rooms that I am a member of", "0")
	field(b, "boolean", "sinname", "Search in names", "1")
	field(b, "boolean", "sindescription", "Search in descriptions", "1")
	field(b, "boolean", "sinaddress", "Search in addresses", "1")
	field(b, "text-single", "min_users", "Minimum number of occupants", "0")
	FormField(b, "list-single", "key", "Sort by", []string{byUsers, "Number of occupants", byAddress, "Address"}, byUsers)
	return b.Bytes()
}

func searchResult(page []found, index, count int) []byte {
	b := stanza.NewBuilder("").Open("result", nsSearch)
	for i := range page {
		r := &page[i]
		anonymity := "{urn:xmpp:channel-search:0:anonymity}none"
		if r.Config.Anonymous {
			anonymity = "muc_semianonymous"
		}
		b.Open("item", "", "address", r.JID.String()).TextElement("name", "", title(&r.Room))
		for _, t := range [][2]string{{"description", r.Config.Description}, {"language", r.Config.Lang}} {
			if t[1] != "" {
				b.TextElement(t[0], "", t[1])
			}
		}
		if r.users >= 0 {
			b.TextElement("nusers", "", strconv.Itoa(r.users))
		}
		b.TextElement("service-type", "", "xep-0045")
		b.TextElement("is-open", "", strconv.FormatBool(!r.Config.MembersOnly && r.Config.Password == "")).TextElement("anonymity-mode", "", anonymity).Close()
	}
	set := stanza.ResultSet{Index: index, Count: count}
	if len(page) > 0 {
		set.First, set.Last = page[0].JID.String(), page[len(page)-1].JID.String()
	}
	return b.ResultSet(set).Bytes()
}

// oldSearch answers a search for rooms by a form (XEP-0055).
func (f *Feature) oldSearch(c *router.Ctx, iq *stanza.Packet) {
	payload, _ := iq.Payload()
	x := iq.Element(payload).Find(stanza.NSData, "x")
	if iq.Type == stanza.TypeGet || x == nil {
		b := stanza.NewBuilder("").Open("query", nsOldSearch).TextElement("instructions", "", "Enter words from the room's name, description or address.")
		b.Open("x", stanza.NSData, "type", "form").TextElement("title", "", "Search for rooms")
		field(b, "hidden", "FORM_TYPE", "", nsOldSearch)
		field(b, "text-single", "q", "Search for")
		c.Reply(iq.Result(b.Bytes()))
		return
	}

	form := stanza.ReadForm(x).Trim() // room-name and room-type are the fields of Cisco's clients
	words, refusal := searchWords(cmp.Or(form.Value("q"), strings.ReplaceAll(form.Value("room-name"), `\20`, " ")))
	w := wish{words: words, name: true, description: true, address: true, kind: form.Value("room-type")}
	if refusal != nil {
		c.Reply(iq.ErrorReply(refusal))
		return
	}
	var all []found
	c.Async(func(ctx context.Context) error {
		all = f.look(ctx, iq.To.Domain, iq.From, &w)
		return nil
	}, func(c *router.Ctx, _ error) {
		b := stanza.NewBuilder("").Open("query", nsOldSearch).Open("x", stanza.NSData, "type", "result")
		field(b, "hidden", "FORM_TYPE", "", nsOldSearch)
		columns := []string{"jid", "JID", "name", "Name", "description", "Description", "nusers", "Occupants"}
		b.Open("reported", "")
		for i := 0; i < len(columns); i += 2 {
			b.Leaf("field", "", "var", columns[i], "label", columns[i+1])
		}
		b.Close()
		for _, r := range all[:min(len(all), searchPage)] {
			b.Open("item", "")
			for i, v := range []string{r.JID.String(), title(&r.Room), r.Config.Description, strconv.Itoa(r.users)} {
				b.Open("field", "", "var", columns[2*i]).TextElement("value", "", v).Close()
			}
			b.Close()
		}
		c.Reply(iq.Result(b.Bytes()))
	})
}
