package dialplan

import (
	"strings"
	"testing"

	"muster/internal/sip/csta"
)

func TestRuleSyntax(t *testing.T) {
	for text, valid := range map[string]bool{
		"": true,
		"8xxx = \\+14085558xxx,\r\n0=+14085550100,":        true,
		"XXXX/San Jose@us=+14085550100;EXT=XXXX, XX/=81XX": true,
		"8XXX=+1408555XXXX":                                false,
		"8X1=+1408X1":                                      false,
		"=+1408":                                           false,
		"0=+1408;ext=":                                     false,
		"8XXX=+14088XXX 7XXX=+14087XXX":                    false,
		"8XXX/a=+14088XXX, XXXX/b=+1408XXXX":               false,
	} {
		if err := checkRules(text); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// FuzzRules checks that every accepted rule is reversible and yields numbers that are safe in a SIP URI.
func FuzzRules(f *testing.F) {
	f.Add("8XXX/a@b=+14085550100;ext=8XXX, XX=81XX")
	f.Fuzz(func(t *testing.T, text string) {
		rules, _ := parseRules(text)
		for _, r := range rules {
			extension := r.short + strings.Repeat("7", r.digits)
			full, _ := r.expand(extension)
			back, _, _ := Plan{rules: rules}.shorten(full)
			if _, _, ok := csta.SplitNumber("tel:" + full); !ok || back != extension {
				t.Fatalf("%q: %s became %s, then %s", text, extension, full, back)
			}
		}
	})
}
