package console

import "testing"

// TestIntegrationTexts: the texts that integration pages and the navigation look up by a computed key exist.
func TestIntegrationTexts(t *testing.T) {
	var keys []string
	for _, in := range integrations {
		keys = append(keys, "integrationabout."+in.name)
		if in.testInput != "" {
			keys = append(keys, "testinput."+in.name)
		}
		for _, s := range in.sections {
			keys = append(keys, "section."+s.title)
			for _, f := range s.fields {
				keys = append(keys, "label."+f)
			}
		}
	}
	for _, section := range navigation {
		keys = append(keys, "navgroup."+section.name)
		for _, e := range section.entries {
			keys = append(keys, e.label)
		}
	}
	for _, k := range []*importKind{userImport, rosterImport, roomImport} {
		for _, name := range []string{"title", "about", "filehelp", "ready", "start", "ended"} {
			keys = append(keys, k.Texts+"."+name)
		}
	}
	for _, key := range keys {
		if languages()["en"].lines[key] == "" {
			t.Errorf("there is no text %s", key)
		}
	}
}

func TestEntryOf(t *testing.T) {
	for path, want := range map[string]string{
		"": "", "users/a@b/edit": "users", "groups": "nodes", "rooms/import": "rooms", "do/room.federation": "rooms", "do/sync.connect": "integrations/cucm",
		"do/file.list": "features/file", "do/file.secret": "integrations/files", "features/directory": "integrations/ldap", "do/new.thing": "features",
	} {
		if got := entryOf(path).path; got != want {
			t.Errorf("%s belongs to %q, want %q", path, got, want)
		}
	}
}
