package console

import (
	"testing"

	"muster/internal/phrase"
)

var (
	outerPhrase = phrase.New("test.outer", "test of %s failed at %d: %s")
	innerPhrase = phrase.New("test.inner", "test server is silent")
)

// TestServerTexts: translations are found by key, with their arguments, also when one text is inside another.
func TestServerTexts(t *testing.T) {
	other := &texts{
		declared: map[string]string{"test.outer": "%[3]s <%[1]s, %[2]s>", "test.inner": "silent", "setting.ha.fallback_rate": "rate"},
	}
	registerSettings()
	cases := map[string]string{
		outerPhrase.Text("a", 2, innerPhrase.Text()): "silent <a, 2>",
		"no key; " + innerPhrase.Text():              "no key；silent",
		"not translated":                             "not translated",
	}
	for _, p := range phrase.All() {
		if p.Key == "setting.ha.fallback_rate" {
			cases[p.Text()] = "rate"
		}
	}
	if len(cases) != 4 {
		t.Error("settings have no keys")
	}
	for text, want := range cases {
		if got := other.server(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
		if got := languages()["en"].server(text); got != text {
			t.Errorf("English becomes %s", got)
		}
	}
}
