package migrate

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// store says where the files of one of Prosody's stores belong and how their values are converted.
type store struct {
	in   section
	read func(h *host, owner string, value term)
}

var stores = map[string]store{
	"accounts":      {inCredentials, (*host).account},
	"vcard":         {inVCard, (*host).vcard},
	"offline":       {inOffline, (*host).offline},
	"pep":           {inNodes, (*host).nodes},
	"config":        {section{kind: Rooms, stage: setupStage}, (*host).room},
	"roster":        {inRoster, (*host).roster},
	"private":       {inPrivate, (*host).private},
	"blocklist":     {inBlocklist, (*host).blocklist},
	"archive_prefs": {inPreferences, (*host).preferences},
	"archive":       {inArchive, messagesIn(inArchive)},
	"archive2":      {inArchive, messagesIn(inArchive)},
	"muc_log":       {inHistory, messagesIn(inHistory)},
}

// derivedStores hold bookkeeping and session state, or are read together with another store.
var derivedStores = []string{"archive_cleanup", "muc_log_cleanup", "state", "smacks_h", "cron", "account_details", "account_activity", "vcard_muc"}

// host reads the directory of a virtual host or component: STORE/NAME.dat has one value, STORE/NAME.list one per item.
type host struct {
	source      *Source
	out         *stream
	dir, domain string
}

func decoded(name string) string {
	if plain, err := url.PathUnescape(name); err == nil {
		return plain
	}
	return name
}

// findProsody selects the hosts among directories, or the root itself if it is one.
func (s *Source) findProsody(root string, dirs []string) {
	isHost := func(dir string) bool {
		return slices.ContainsFunc([]string{"accounts", "roster", "config"}, func(store string) bool {
			entries, _ := fs.ReadDir(s.files, path.Join(dir, store)) // most do not exist
			return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return path.Ext(e.Name()) == ".dat" })
		})
	}
	if !slices.ContainsFunc(dirs, isHost) {
		return
	}
	s.Format, s.paths = Prosody, dirs
	_ = fs.WalkDir(s.files, root, func(name string, e fs.DirEntry, err error) error { // an error shows when the file is read
		if ext := path.Ext(name); err == nil && (ext == ".dat" || ext == ".list") {
			if info, err := e.Info(); err == nil {
				s.size += info.Size()
			}
		}
		return nil
	})
}

func (s *Source) readProsody(out *stream) error {
	for _, dir := range s.paths {
		entries, err := fs.ReadDir(s.files, dir)
		if err != nil {
			return unreadable(dir, err)
		}
		h := &host{source: s, out: out, dir: dir, domain: decoded(path.Base(dir))}
		external := !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == "accounts" })
		for _, e := range entries {
			if e.IsDir() {
				if err := h.store(e.Name(), external); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// store reads a store's directory. If authentication is external, as with LDAP, every user with data has an account.
func (h *host) store(dir string, external bool) error {
	name := decoded(dir)
	s, known := stores[name]
	if node, ok := strings.CutPrefix(name, "pep_"); ok {
		s, known = store{inItems(node), itemsOf(node)}, true
	}
	if slices.Contains(derivedStores, name) {
		return nil
	}
	files, err := fs.ReadDir(h.source.files, path.Join(h.dir, dir))
	if err != nil {
		return unreadable(path.Join(h.dir, dir), err)
	}
	for _, f := range files {
		ext := path.Ext(f.Name())
		owner := decoded(strings.TrimSuffix(f.Name(), ext)) + "@" + h.domain
		switch {
		case ext != ".dat" && ext != ".list": // an index or a temporary file
		case !known:
			h.out.skip(inOther, "store "+name, "this kind of data is not imported")
		case s.in.stage == h.out.stage:
			if err := h.file(path.Join(h.dir, dir, f.Name()), owner, s); err != nil {
				return err
			}
		case external && s.in.kind != Rooms && s.in.kind != RoomMessages:
			h.out.account(owner, "")
		}
	}
	return nil
}

func (h *host) file(name, owner string, s store) error {
	if s.in == inCredentials {
		h.out.account(owner, "")
	}
	return h.source.with(name, func(r io.Reader) error {
		if err := eachRecord(r, ");", func(record []byte, place string, err error) error {
			var value term
			if err == nil {
				value, err = parseLua(record)
			}
			if err != nil {
				h.out.skip(s.in, name+" "+place, err.Error())
			} else {
				s.read(h, owner, value)
			}
			return h.out.ctx.Err()
		}); err != nil {
			return unreadable(name, err)
		}
		return nil
	})
}

// sorted returns a table's fields that have string keys, by key.
func sorted(t term) []field {
	all := slices.DeleteFunc(slices.Clone(t.fields), func(f field) bool { return f.key.kind != stringTerm })
	slices.SortFunc(all, func(a, b field) int { return cmp.Compare(a.key.text, b.key.text) })
	return all
}

// metadata returns what Prosody stores under the key false.
func metadata(t term) term {
	if i := slices.IndexFunc(t.fields, func(f field) bool { return f.key.is("false") }); i >= 0 {
		return t.fields[i].value
	}
	return term{}
}

// luaTime reads seconds with an optional fraction.
func luaTime(t term) time.Time {
	seconds, _ := strconv.ParseFloat(t.text, 64) // 0 is no time
	return unixTime(int64(seconds), int64((seconds-float64(int64(seconds)))*1e6))
}

// listItem returns the XML of a list's item without the attributes that Prosody's storage added.
func listItem(t term, extra string, set ...string) (string, error) {
	return dialect(luaStanza).xml(t, extra, append(set, "stamp", "", "stamp_legacy", "")...)
}

// itemTime falls back to the attribute that old releases wrote instead of "when".
func itemTime(t term) time.Time {
	if at := luaTime(t.get("when")); !at.IsZero() {
		return at
	}
	at, _ := time.Parse(time.RFC3339, t.get("attr").get("stamp").text) // else zero
	return at
}

func (h *host) account(owner string, t term) {
	h.out.account(owner, t.get("password").text)
	if disabled := t.get("disabled"); disabled.kind != noTerm && !disabled.is("false") {
		h.out.add(owner, inAccount, tag("account", "", "xmlns", NSAccount, "disabled", "true"), nil)
	}
	stored, _ := hex.DecodeString(t.get("stored_key").text) // the importer reports incomplete keys
	server, _ := hex.DecodeString(t.get("server_key").text)
	if t.get("stored_key").kind != noTerm {
		mechanism, encode := cmp.Or(map[int]string{32: "SCRAM-SHA-256"}[len(stored)], "SCRAM-SHA-1"), base64.StdEncoding.EncodeToString
		h.out.add(owner, inCredentials, scramCredentials(mechanism, t.get("iteration_count").text, encode([]byte(t.get("salt").text)), encode(stored), encode(server)), nil)
	}
}

func (h *host) vcard(owner string, t term) {
	card, err := dialect(luaStanza).xml(t, "", "xmlns", "vcard-temp")
	h.out.add(owner, inVCard, card, err)
}

func (h *host) offline(owner string, t term) {
	message, err := listItem(t, delay(itemTime(t)), "xmlns", nsClient)
	h.out.add(owner, inOffline, message, err)
}

func messagesIn(in section) func(*host, string, term) {
	return func(h *host, owner string, t term) {
		message, err := listItem(t, "", "xmlns", nsClient)
		h.out.add(owner, in, archived(t.get("key").text, itemTime(t), message), err)
	}
}

func (h *host) roster(owner string, t term) {
	pending := metadata(t).get("pending")
	for _, f := range sorted(t) {
		if f.key.text == "pending" { // before Prosody 0.10
			pending = f.value
			continue
		}
		var groups []string
		for _, g := range sorted(f.value.get("groups")) {
			groups = append(groups, g.key.text)
		}
		h.out.add(owner, inRoster, rosterItem(f.key.text, f.value.get("name").text, f.value.get("subscription").text, f.value.get("ask").text == "subscribe", groups), nil)
	}
	for _, f := range sorted(pending) {
		request, err := dialect(luaStanza).xml(f.value, "", "xmlns", nsClient, "from", f.key.text)
		if err != nil { // only the sender was stored
			request = subscriptionRequest(f.key.text, "")
		}
		h.out.add(owner, inRequests, request, nil)
	}
}

func (h *host) private(owner string, t term) {
	for _, f := range sorted(t) {
		element, err := dialect(luaStanza).xml(f.value, "")
		h.out.add(owner, inPrivate, element, err)
	}
}

func (h *host) blocklist(owner string, t term) {
	for _, f := range sorted(t) {
		h.out.add(owner, inBlocklist, tag("item", "", "jid", f.key.text), nil)
	}
}

func (h *host) preferences(owner string, t term) {
	var always, never []string
	for _, f := range sorted(t) {
		if f.value.is("true") {
			always = append(always, f.key.text)
		} else {
			never = append(never, f.key.text)
		}
	}
	h.out.add(owner, inPreferences, preferences(map[string]string{"true": "always", "false": "never", "roster": "roster"}[metadata(t).text], always, never), nil)
}

func (h *host) nodes(owner string, t term) {
	access := inNodeAccess
	access.stage = inNodes.stage // behind its node, in the same file
	for _, f := range sorted(t) {
		h.out.add(owner, inNodes, nodeConfig(f.key.text, sorted(f.value.get("config"))), nil)
		for _, a := range sorted(f.value.get("affiliations")) {
			if a.key.text != owner {
				h.out.add(owner, access, nodeAffiliation(f.key.text, a.key.text, strings.ReplaceAll(a.value.text, "_", "-")), nil)
			}
		}
	}
}

func itemsOf(node string) func(*host, string, term) {
	in := inItems(node)
	return func(h *host, owner string, t term) {
		payload, err := listItem(t, "")
		h.out.add(owner, in, tag("item", payload, "id", t.get("key").text, "publisher", t.get("with").text), err)
	}
}

func (h *host) room(address string, t term) {
	data := t.get("_data")
	on := func(name string) bool { return data.get(name).is("true") }
	if !on("persistent") {
		h.out.skipped(Rooms, 1, address, temporaryRoom)
		return
	}
	r := Room{Name: data.get("name").text, Description: data.get("description").text, Lang: data.get("language").text, Password: data.get("password").text,
		Hidden: on("hidden"), MembersOnly: on("members_only"), Moderated: on("moderated"), Anonymous: data.get("whois").text != "anyone",
		OpenSubject: on("changesubject"), OpenInvites: on("allow_member_invites") || !on("members_only"), NoArchive: data.get("archiving").is("false"),
		Subject: data.get("subject").text, SubjectTime: luaTime(data.get("subject_time")), VCard: h.avatar(address)}
	_, r.SubjectNick, _ = strings.Cut(data.get("subject_from").text, "/")
	details := map[string]term{}
	for _, f := range t.get("_affiliation_data").fields {
		details[f.key.text] = f.value
	}
	for _, f := range append(sorted(t), sorted(t.get("_affiliations"))...) { // the latter before Prosody 0.11
		if who := f.key.text; f.value.kind == stringTerm && who != "_jid" && who != "jid" {
			r.Affiliations = append(r.Affiliations, Affiliation{who, f.value.text, details[who].get("reserved_nickname").text, details[who].get("reason").text})
		}
	}
	h.out.room(address, r)
}

// avatar returns a room's vCard (mod_vcard_muc), if it has one.
func (h *host) avatar(room string) (card string) {
	var file strings.Builder
	local, _, _ := strings.Cut(room, "@")
	for _, c := range []byte(local) {
		if isDigit(c) || c|0x20 >= 'a' && c|0x20 <= 'z' {
			file.WriteByte(c)
		} else {
			file.WriteString("%" + hex.EncodeToString([]byte{c}))
		}
	}
	name := path.Join(h.dir, "vcard_muc", file.String()+".dat")
	if _, err := fs.Stat(h.source.files, name); err != nil {
		return ""
	}
	if err := h.file(name, room, store{inVCard, func(_ *host, _ string, t term) {
		var err error
		if card, err = dialect(luaStanza).xml(t, "", "xmlns", "vcard-temp"); err != nil {
			card = ""
			h.out.skip(inVCard, room, err.Error())
		}
	}}); err != nil {
		h.out.skip(inVCard, room, "the file cannot be read")
	}
	return card
}
