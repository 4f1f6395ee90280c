package search

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	details "muster/feature/identity/details/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
)

// describe gives users the details of a hospital.
func (a *accounts) describe(users []user.User) {
	titles := []string{"Nurse", "Senior nurse", "Cardiologist", "Resident", "Pharmacist"}
	for batch := range slices.Chunk(users, 500) {
		var changes []details.Change
		for _, u := range batch {
			department := fmt.Sprint([]string{"Ward ", "Cardiology "}[a.IntN(2)], a.IntN(80))
			d := details.Details{Title: titles[a.IntN(len(titles))], Department: department, Phone: fmt.Sprint("+49 30 555", a.IntN(len(a.users)))}
			changes = append(changes, details.Change{User: u.Name, Details: d})
		}
		a.Must(details.SetEntry(changes...))
	}
}

func TestDetails(t *testing.T) {
	a := newAccounts(t, 1)
	for _, u := range []struct {
		local, name string
		details.Details
	}{
		{"anna", "Anna Lee", details.Details{Title: "Nurse", Department: "Ward 1", Phone: "+49 (0)30 555-1201"}},
		{"ben", "Ben Okafor", details.Details{Title: "Nurse", Department: "Ward 12", Phone: "77", Mobile: "0171 2345678"}},
		{"olga", "Olga Schmidt", details.Details{Title: "Kardiologin", Department: "Innere Säule", FromLDAP: true}},
		{"zoe", "Zoe Ward", details.Details{}},
	} {
		a.Must(user.CreateEntry(user.User{Name: u.local + "@example.com", IM: true, DisplayName: u.name}))
		a.Must(details.SetEntry(details.Change{User: u.local + "@example.com", Details: u.Details}))
	}
	find := func(term string) string {
		var names []string
		for _, one := range a.index.find(a.M, domains[0], []condition{anyField(term)}, func(jid.JID) bool { return false }) {
			names = append(names, jid.MustParse(one.jid).Local)
		}
		return strings.Join(names, " ")
	}

	for term, want := range map[string]string{
		"ward":               "zoe anna ben", // names first
		"ward 1":             "anna",
		"12 Ward":            "ben",
		"nurse lee":          "anna",
		"Olga Schmidt saule": "olga",
		"kardio":             "olga",
		"030 5551201":        "anna",
		"0049 30 555 12 01":  "anna",
		"555-1201":           "anna",
		"+491712345678":      "ben",
		"77":                 "ben",
		"nurse 77":           "ben",
		"ward 1 555-1201":    "anna",
		"anna +49 30 555":    "anna",
		"55":                 "",
		"nurse schmidt":      "",
		"+-":                 "",
	} {
		if got := find(term); got != want {
			t.Errorf("%q finds %q, want %q", term, got, want)
		}
	}

	a.Must(config.SetEntry(withDirectory.Name(), "false", 0))
	if got := find("kardio") + "/" + find("nurse"); got != "/anna ben" {
		t.Errorf("without LDAP: %q", got)
	}
}

func FuzzDetailTerms(f *testing.F) {
	f.Add("+49 (0)30 555-12 Ward 1")
	f.Fuzz(func(t *testing.T, text string) {
		if slices.Contains(detailTerms(text), "") {
			t.Errorf("%q has an empty word, which would find everybody", text)
		}
	})
}
