package cisco

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
	"muster/internal/migrate"
)

var packetLimits = xmltree.Options{MaxDepth: 20, MaxElements: 50_000, MaxAttrs: 50}

// roomField is an option of tc_rooms.config. IM&P has names of its own; later Jabber releases add those of XEP-0045.
type roomField struct {
	cisco    string
	standard string                        // without prefix; separated by spaces
	apply    func(c *roomConfig, v values) // nil: the option has no effect here
}

// roomFields is applied in order, to the fields that a form has.
var roomFields = []roomField{
	{"members-only", "membersonly inviteonly", func(c *roomConfig, v values) {
		c.MembersOnly = c.restricts("members-only", v, no, yes)
		c.Hidden, c.readable = c.MembersOnly, true
	}},
	{"", "publicroom public", func(c *roomConfig, v values) {
		c.Hidden = c.restricts("hidden", v, yes, no)
		c.misread.Hidden = c.Hidden
	}},
	{"moderated-room", "moderated", func(c *roomConfig, v values) { c.Moderated = c.restricts("moderated", v, no, yes) }},
	{"anonymous", "whois", func(c *roomConfig, v values) {
		c.Anonymous = c.restricts("anonymous", v, no+" anyone", yes+" moderators admins none")
	}},
	{"secret", "roomsecret", func(c *roomConfig, v values) { c.Password = cmp.Or(v...) }},
	{"password", "passwordprotectedroom", func(c *roomConfig, v values) {
		if v.are(no) {
			c.Password = ""
		} else if c.RandomPassword = c.Password == "" && v.word() != ""; c.RandomPassword {
			c.warnings = append(c.warnings, "the room's password is unknown, so it gets a random one: have an owner change it")
		}
	}},
	{"subject-acl", "changesubject", func(c *roomConfig, v values) { c.OpenSubject = v.are(yes + " participant visitor") }},
	{"invite-role", "allowinvites", func(c *roomConfig, v values) { c.OpenInvites = v.are(yes + " participant visitor") }},
	{"max-persistent-history", "", func(c *roomConfig, v values) { c.History = v.number() }},
	{"", "maxhistoryfetch", func(c *roomConfig, v values) { c.NoArchive = v.are("0") }},
	{"", "roomname", func(c *roomConfig, v values) { c.Name = cmp.Or(v...) }},
	{"", "roomdesc", func(c *roomConfig, v values) { c.Description = strings.Join(v, "\n") }},
	{"", "lang", func(c *roomConfig, v values) { c.Lang = cmp.Or(v...) }},
	{"", "maxusers", func(c *roomConfig, v values) { c.MaxOccupants = *cmp.Or(v.number(), new(uint32)) }},
	{"", "allowpm", func(c *roomConfig, v values) {
		if v.are("participants") || v.are("moderators") {
			c.PrivateMessages = v.word()
		} else if !v.are(yes + " anyone") {
			c.PrivateMessages = "none"
		}
	}},
	{"persistent", "persistentroom", nil}, // tc_rooms.type decides
	{"open-membership", "", nil},          // the opposite of members-only
	{"show-unavailable", "", nil},
	{"allow-gc", "", nil},
	{"strip-xhtml", "", nil},
	{"", "FORM_TYPE roomowners roomadmins", nil}, // tc_users has the affiliations
}

const (
	yes = "1 true"
	no  = "0 false"
)

// values are those of one field.
type values []string

// are reports whether every value is one of the words.
func (v values) are(words string) bool {
	return !slices.ContainsFunc(v, func(one string) bool { return !slices.Contains(strings.Fields(words), values{one}.word()) })
}

func (v values) word() string { return strings.ToLower(strings.TrimSpace(cmp.Or(v...))) }

func (v values) number() *uint32 {
	n, err := strconv.ParseUint(v.word(), 10, 32)
	if err != nil {
		return nil
	}
	return new(uint32(n))
}

// form has the values of a configuration form by fieldKey.
type form map[string]values

// fieldDecoration matches punctuation and the prefixes of XEP-0045, current and early.
var fieldDecoration = regexp.MustCompile(`^muc#(roomconfig_|owner_)?|[-_]`)

func fieldKey(name string) string { return fieldDecoration.ReplaceAllString(strings.ToLower(name), "") }

func (f form) collect(e *xmltree.Element) {
	if key := fieldKey(e.Attr("var")); e.Name == "field" && key != "" {
		for _, v := range e.All("value") {
			f[key] = append(f[key], v.Text)
		}
	}
	for _, child := range e.Children {
		f.collect(child)
	}
}

// take removes a field under all its names.
func (f form) take(field roomField) (v values) {
	for name := range strings.FieldsSeq(field.cisco + " " + field.standard) {
		v = append(v, f[fieldKey(name)]...)
		delete(f, fieldKey(name))
	}
	return v
}

func (f form) isSet(name string) bool {
	v := f[fieldKey(name)]
	return v.word() != "" && !v.are(no)
}

// roomConfig is a form that is being converted.
type roomConfig struct {
	migrate.Room
	misread  migrate.Room // by release 1.6
	readable bool
	warnings []string
}

// restricts reads an access option. One with an unreadable or contradictory value applies.
func (c *roomConfig) restricts(effect string, v values, open, closed string) bool {
	if !v.are(open) && !v.are(closed) {
		c.warnings = append(c.warnings, "the configuration does not say whether the room is "+effect+", so it becomes "+effect)
	}
	return !v.are(open)
}

// readConfig converts tc_rooms.config: a data form, alone or within its packet. A form without members-only counts as unreadable.
func readConfig(config string) (migrate.Room, []string) {
	f := form{}
	if root, err := xmltree.Parse([]byte(config), packetLimits); err == nil {
		f.collect(root)
	}
	if len(f) == 0 {
		return migrate.Room{MembersOnly: true, Hidden: true, Moderated: true, Anonymous: true, RandomPassword: true, PrivateMessages: "none"},
			[]string{"the configuration cannot be read, so the room becomes members-only, hidden, moderated and anonymous, with a random password: have an owner configure it"}
	}
	c := &roomConfig{Room: migrate.Room{Anonymous: true}, misread: migrate.Room{Hidden: true, RandomPassword: f.isSet("password") || f.isSet("secret")}}
	if f.isSet("subject-acl") {
		c.Misread = &c.misread
	}
	for _, field := range roomFields {
		if v := f.take(field); len(v) > 0 && field.apply != nil {
			field.apply(c, v)
		}
	}
	if c.misread.Name = c.Name; !c.readable {
		c.MembersOnly, c.Hidden, c.Moderated, c.OpenInvites = true, true, true, false
		c.warnings = append(c.warnings, "the configuration has no members-only field, so the room becomes members-only, hidden and moderated: have an owner configure it")
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(f)), f.isSet) { // release 1.6 may have been right
		c.Misread = nil
	}
	if len(f) > 0 {
		c.warnings = append(c.warnings, "these configuration fields are unknown and not imported: "+strings.Join(slices.Sorted(maps.Keys(f)), ", "))
	}
	return c.Room, c.warnings
}
