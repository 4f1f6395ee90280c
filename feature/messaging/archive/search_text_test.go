package archive

import (
	"testing"

	message "muster/feature/messaging/message/state"
)

func TestSearchFindsFileNames(t *testing.T) {
	const link = "https://example.com/files/k/%E6%8A%A5%E4%BB%B7%20Caf%C3%A9.txt"
	const metadata = "<file-sharing xmlns='" + nsFileSharing + "'><file xmlns='" + nsFileMetadata + "'>" +
		"<name>Forecast.xlsx</name></file></file-sharing>"

	for _, c := range []struct {
		name, inner, words string
		found              bool
	}{
		{"URL in the body", "<body>" + link + "</body>", "报价 cafe", true},
		{"URL as it was sent", "<body>" + link + "</body>", "%E6%8A", true},
		{"attachment without a body", "<x xmlns='jabber:x:oob'><url>" + link + "</url></x>", "报价", true},
		{"metadata and body", "<body>new</body>" + metadata, "forecast new", true},
		{"another name", metadata, "budget", false},
		{"invalid encoding", "<body>https://example.com/100%</body>", "100%", true},
		{"text is not decoded", "<body>%41%42</body>", "ab", false},
		{"empty elements", "<x xmlns='jabber:x:oob'/><file-sharing xmlns='" + nsFileSharing + "'/>", "file", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var req request
			if refusal := req.setText(c.words); refusal != nil {
				t.Fatal(refusal)
			}

			if found := req.Match(&message.Message{XML: []byte("<message>" + c.inner + "</message>")}); found != c.found {
				t.Errorf("found: %v", found)
			}
		})
	}
}

func TestSearchIgnoresCaseAndInvisibleCharacters(t *testing.T) {
	for _, c := range []struct{ body, words string }{
		{"Straßenbahn", "STRASSENBAHN"},
		{"GRÜSSE", "grüße"},
		{"ΟΔΥΣΣΕΥΣ", "Οδυσσεύς"},
		{"κόσμος", "ΚΟΣΜΟΣ"},
		{"ᾠδή", "ωδη"},
		{"İstanbul", "istanbul"},
		{"ᏣᎳᎩ", "ꮳꮃꭹ"},
		{"Ver\u00adtrags\u200bwerk", "vertragswerk"},
	} {
		var req request
		if refusal := req.setText(c.words); refusal != nil {
			t.Fatal(refusal)
		}

		if !req.Match(&message.Message{XML: []byte("<message><body>" + c.body + "</body></message>")}) {
			t.Errorf("%q does not find %q", c.words, c.body)
		}
	}
}
