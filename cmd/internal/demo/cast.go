package demo

import (
	"slices"
	"strings"

	"muster/edges/http/adminapi"
)

// person is a user of the simulated company.
type person struct {
	name, team   string
	show, status string // of the client's presence
	engaged      string // what the user's calendar or phone reports: inMeeting, onPhone or ""
}

// States of the presence API.
const (
	inMeeting = "in-a-meeting"
	onPhone   = "on-the-phone"
)

// cast is the company. The first three users are those of every demo cluster.
var cast = []person{
	{name: "Alice Moreau", team: "product"},
	{name: "Bob Okafor", team: "development", status: "Reviewing the import"},
	{name: "Carol Nyström", team: "support", engaged: onPhone},
	{name: "Daniel Reyes", team: "development", status: "Watching the build"},
	{name: "Emma Fischer", team: "product", status: "Writing the release notes"},
	{name: "Farid Haddad", team: "development"},
	{name: "Grace Kim", team: "support"},
	{name: "Hugo Lindqvist", team: "operations", status: "Checking the monitoring"},
	{name: "Ines Carvalho", team: "product", show: "away", status: "Visiting a customer"},
	{name: "Jonas Weber", team: "operations"},
	{name: "Keiko Tanaka", team: "development", status: "Working from home"},
	{name: "Liam Byrne", team: "support"},
	{name: "Maya Patel", team: "operations", show: "away", status: "In the server room"},
	{name: "Noah Jansen", team: "development"},
	{name: "Olga Petrova", team: "product", engaged: inMeeting},
	{name: "Pedro Alvarez", team: "support"},
}

// The visitor's account is for whoever tries the demo. The demo never logs in to it.
var visitor, colleagues = cast[0], cast[1:]

func (p person) firstName() string {
	first, _, _ := strings.Cut(p.name, " ")
	return first
}

// local is the localpart of the user's JID.
func (p person) local() string { return strings.ToLower(p.firstName()) }

func (p person) jid(domain string) string { return p.local() + "@" + domain }

// colleagueNamed returns the colleague with a localpart, or with a full name, which is also the nickname in rooms.
func colleagueNamed(name string) (person, bool) {
	i := slices.IndexFunc(colleagues, func(p person) bool { return p.local() == name || p.name == name })
	if i < 0 {
		return person{}, false
	}
	return colleagues[i], true
}

// room is a MUC room that colleagues are in.
type room struct {
	local, name, about string
	host               string   // localpart of the colleague who answers when the visitor addresses nobody
	members            []person // the colleagues
}

// companyRooms belong to their hosts, and the visitor is a member of all.
var companyRooms = []room{
	{"release", "Release 4.2", "What is left, and who does it", "bob", teams("development", "product")},
	{"helpdesk", "Help desk", "Tickets that need a second opinion", "grace", teams("support", "operations")},
	{"canteen", "Canteen", "Lunch, coffee and cake", "jonas", colleagues},
	{newsRoom, "Company news", "Announcements for everyone", "hugo", colleagues},
}

// newsRoom is for announcements.
const newsRoom = "news"

func teams(names ...string) []person {
	return slices.DeleteFunc(slices.Clone(colleagues), func(p person) bool { return !slices.Contains(names, p.team) })
}

func (r room) jid(domain string) string { return r.local + "@conference." + domain }

func (r room) has(p person) bool { return slices.Contains(r.members, p) }

// roomNamed returns the company's room with a localpart.
func roomNamed(local string) (room, bool) {
	i := slices.IndexFunc(companyRooms, func(r room) bool { return r.local == local })
	if i < 0 {
		return room{}, false
	}
	return companyRooms[i], true
}

// pairs are the roster entries: the visitor has all colleagues, and they have their teams.
func pairs(domain string) (all []adminapi.Pair) {
	for i, a := range cast {
		for _, b := range cast[i+1:] {
			if a == visitor || a.team == b.team {
				all = append(all, adminapi.Pair{User: a.jid(domain), Contact: b.jid(domain)})
			}
		}
	}
	return all
}
