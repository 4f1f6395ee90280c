package configfile

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// FuzzSettingValue: an exported value is read back unchanged.
func FuzzSettingValue(f *testing.F) {
	for _, seed := range []string{"", "null", "~", "off", "02:30", "007", "*", "a: b", "a #b", " a", "\n a\n", "a\r\nb", "-----BEGIN X-----\nAA\n", "<<", "销售"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if !utf8.ValidString(value) {
			t.Skip()
		}
		text, err := yaml.Marshal(map[string]map[string]settingValue{"settings": {"x": settingValue(value)}})
		file, found := parse(string(text))
		if err != nil || found != nil {
			t.Fatal(err, found)
		}
		if items, _ := settings.decode(nil, file["settings"], &found); found != nil || string(items["x"]) != value {
			t.Errorf("%q was read as %q: %v", value, items["x"], found)
		}
	})
}

// FuzzFile: no input panics, and every item is either decoded or reported.
func FuzzFile(f *testing.F) {
	f.Add("domains: [a.test, [b]]\nwalls: {w: {side_a: [x], b: 1}}\nsecrets: {ldap: x}\nwall_groups: {g: &a [*a]}\nroles:\nredundancy_groups: {g: {}}")
	f.Add("domains: a.test\nsettings: {tls: &t {trusted_cas: [{file: a}, b]}, ldap: {<<: *t, base: [~]}}\nroles:\nwalls: {w: {side_a: x}}\nsecrets: {ldap: x}")
	f.Fuzz(func(t *testing.T, text string) {
		file, _ := parse(text)
		for _, node := range file {
			decodesAll(t, settings, node)
			decodesAll(t, secrets, node)
			decodesAll(t, roles, node)
			decodesAll(t, redundancyGroups, node)
			decodesAll(t, wallGroups, node)
			decodesAll(t, walls, node)
			decodesAll(t, domains, node)
		}
	})
}

func decodesAll[V any](t *testing.T, c section[V], node *yaml.Node) {
	var found problems
	if items, _ := c.decode(&session{}, node, &found); found == nil && len(items) < len(node.Content)/2 {
		t.Errorf("%s drops items: %v", c.name, items)
	}
}

func TestValuesAreLimited(t *testing.T) {
	for _, unit := range []string{"a,", "\n- a", "\n-\u0085", "\n a:", "\n? a"} {
		if _, err := Document("domains: " + strings.Repeat(unit, maxValues)); err == nil || !strings.Contains(err.Error(), "in parts") {
			t.Errorf("%q: %v", unit, err)
		}
	}

	file, found := parse("settings:\n a:" + strings.Repeat("\n  b: c", maxSettings+1))
	if items, _ := settings.decode(nil, file["settings"], &found); len(items) > 0 || len(found) != 1 {
		t.Errorf("nested settings: %d items, %d problems", len(items), len(found))
	}
}

// TestRepeatedKeysAreCheap: package yaml would format an error for each pair of them.
func TestRepeatedKeysAreCheap(t *testing.T) {
	const keys = 500
	mapping := "{" + strings.Repeat("reason: a, ", keys) + "}"
	for _, form := range []string{"%s", "reason: %s", "side_a: %s", "side_a: [%s]"} {
		node, err := Document(fmt.Sprintf(form, mapping))
		if err != nil {
			t.Fatal(err)
		}
		allocations := testing.AllocsPerRun(1, func() { err = Decode(node, new(wall)) })
		if err == nil || allocations > keys {
			t.Errorf("%s: %v allocations, %v", form, allocations, err)
		}
	}
}
