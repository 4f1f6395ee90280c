package console

import (
	"testing"
	"time"
)

func TestExplainNamesFieldsInsteadOfCommands(t *testing.T) {
	for text, want := range map[string]string{
		"check cucm.user, and set the password with muster secret set cucm": `check "AXL username", and set the password with the "AXL password" field`,
		"Diagnose with muster test ldap and retry.":                         `Diagnose with "Test connection" on the LDAP page and retry.`,
		"Set ldap.servers.": `Set "LDAP servers".`,
		"run muster secret set cucm --callmanager berlin":     "run muster secret set cucm --callmanager berlin",
		"ldap://ldap.base and files.log.example.com are down": "ldap://ldap.base and files.log.example.com are down",
	} {
		if got := languages()["en"].explain(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestCapitalLeavesValuesAlone(t *testing.T) {
	for text, want := range map[string]string{"must be a_b": "Must be a_b", "cucm.example.test is down": "cucm.example.test is down", "ldap://host": "ldap://host", "节点": "节点"} {
		if got := capital(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTomorrowHasADate(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	if got := languages()["en"].moment(now.Add(24*time.Hour), now); got != "5 Jan 12:00 UTC" {
		t.Errorf("got %s", got)
	}
}
