package cisco

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/roomform"
	"muster/internal/format/xmltree"
	"muster/internal/migrate"
)

var packetLimits = xmltree.Options{MaxDepth: 20, MaxElements: 50_000, MaxAttrs: 50}

type values = roomform.Values

// roomField is an option of tc_rooms.config.
type roomField struct {
	option roomform.Option
	apply  func(c *roomConfig, v values)
}

// roomFields is applied in order, to the fields that a form has.
var roomFields = []roomField{
	{roomform.MembersOnly, func(c *roomConfig, v values) {
		c.MembersOnly = c.restricts("members-only", roomform.MembersOnly.IsOff(v), roomform.MembersOnly.IsOn(v))
		c.Hidden, c.readable = c.MembersOnly, true
	}},
	{roomform.Public, func(c *roomConfig, v values) {
		c.Hidden = c.restricts("hidden", roomform.Public.IsOn(v), roomform.Public.IsOff(v))
	}},
	{roomform.Moderated, func(c *roomConfig, v values) {
		c.Moderated = c.restricts("moderated", roomform.Moderated.IsOff(v), roomform.Moderated.IsOn(v))
	}},
	{roomform.Anonymous, func(c *roomConfig, v values) {
		c.Anonymous = c.restricts("anonymous", roomform.Anonymous.IsOff(v), roomform.Anonymous.IsOn(v))
	}},
	{roomform.Password, func(c *roomConfig, v values) { c.Password = cmp.Or(v...) }},
	{roomform.Protected, func(c *roomConfig, v values) {
		if roomform.Protected.IsOff(v) {
			c.Password = ""
		} else if c.RandomPassword = c.Password == "" && v.Word() != ""; c.RandomPassword {
			c.warnings = append(c.warnings, "the room's password is unknown, so it gets a random one: have an owner change it")
		}
	}},
	{roomform.OpenSubject, func(c *roomConfig, v values) { c.OpenSubject = roomform.OpenSubject.IsOn(v) }},
	{roomform.OpenInvites, func(c *roomConfig, v values) { c.OpenInvites = roomform.OpenInvites.IsOn(v) }},
	{roomform.History, func(c *roomConfig, v values) { c.History = number(v) }},
	{roomform.Named("maxhistoryfetch"), func(c *roomConfig, v values) { c.NoArchive = v.Are("0") }},
	{roomform.Named("roomname"), func(c *roomConfig, v values) { c.Name = cmp.Or(v...) }},
	{roomform.Named("roomdesc"), func(c *roomConfig, v values) { c.Description = strings.Join(v, "\n") }},
	{roomform.Named("lang"), func(c *roomConfig, v values) { c.Lang = cmp.Or(v...) }},
	{roomform.Named("maxusers"), func(c *roomConfig, v values) { c.MaxOccupants = *cmp.Or(number(v), new(uint32)) }},
	{roomform.Named("allowpm"), func(c *roomConfig, v values) {
		if v.Are("participants") || v.Are("moderators") {
			c.PrivateMessages = v.Word()
		} else if !v.Are("1 true anyone") {
			c.PrivateMessages = "none"
		}
	}},
}

// withoutEffect are the known options that are not imported.
var withoutEffect = []roomform.Option{
	roomform.Persistent,     // tc_rooms.type decides
	roomform.OpenMembership, // the opposite of members-only
	roomform.StripXHTML, roomform.Named("show-unavailable"), roomform.Named("allow-gc"), roomform.Named("FORM_TYPE"),
	roomform.Named("roomowners"), roomform.Named("roomadmins"), // tc_users has the affiliations
}

func number(v values) *uint32 {
	n, err := strconv.ParseUint(v.Word(), 10, 32)
	if err != nil {
		return nil
	}
	return new(uint32(n))
}

type form struct{ roomform.Form }

func (f form) collect(e *xmltree.Element) {
	if e.Name == "field" {
		for _, v := range e.All("value") {
			f.Add(e.Attr("var"), v.Text)
		}
	}
	for _, child := range e.Children {
		f.collect(child)
	}
}

// roomConfig is a form that is being converted.
type roomConfig struct {
	migrate.Room
	readable bool
	warnings []string
}

// restricts reads an access option. One with an unreadable or contradictory value applies.
func (c *roomConfig) restricts(effect string, open, closed bool) bool {
	if !open && !closed {
		c.warnings = append(c.warnings, "the configuration does not say whether the room is "+effect+", so it becomes "+effect)
	}
	return !open
}

// readConfig converts tc_rooms.config: a data form, alone or within its packet. A form without members-only counts as unreadable.
func readConfig(config string) (migrate.Room, []string) {
	f := form{roomform.Form{}}
	if root, err := xmltree.Parse([]byte(config), packetLimits); err == nil {
		f.collect(root)
	}
	if len(f.Form) == 0 {
		return migrate.Room{MembersOnly: true, Hidden: true, Moderated: true, Anonymous: true, RandomPassword: true, PrivateMessages: "none"},
			[]string{"the configuration cannot be read, so the room becomes members-only, hidden, moderated and anonymous, with a random password: have an owner configure it"}
	}
	c := &roomConfig{Anonymous: true}
	for _, field := range roomFields {
		if v := f.Take(field.option); len(v) > 0 {
			field.apply(c, v)
		}
	}
	for _, option := range withoutEffect {
		f.Take(option)
	}

	if !c.readable {
		c.MembersOnly, c.Hidden, c.Moderated, c.OpenInvites = true, true, true, false
		c.warnings = append(c.warnings, "the configuration has no members-only field, so the room becomes members-only, hidden and moderated: have an owner configure it")
	}
	if len(f.Form) > 0 {
		c.Hidden = true // one of them may mark a secret room
		c.warnings = append(c.warnings, "the room becomes hidden, because these configuration fields are unknown and not imported: "+strings.Join(slices.Sorted(maps.Keys(f.Form)), ", "))
	}
	return c.Room, c.warnings
}
