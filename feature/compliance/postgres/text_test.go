package postgres

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

// FuzzText checks that any stanza yields valid text columns, and that a block's filter has the bits of each substring.
func FuzzText(f *testing.F) {
	f.Add(`<message to="a id='x'" id="m1"><body>Quarterly 合同</body></message>`, uint8(3), uint8(9))
	f.Add("<message id='\xff'><subject>\x00</subject></message>", uint8(0), uint8(200))
	f.Add(`<message id="`, uint8(0), uint8(0))
	f.Fuzz(func(t *testing.T, xml string, from, length uint8) {
		r := row{XML: []byte(xml)}
		r.prepare()
		for _, text := range r.texts() {
			if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
				t.Errorf("PostgreSQL would reject %q", text)
			}
		}
		b := newBlock(time.Time{}, time.Time{})
		b.add(time.Time{}, r.folded)
		word := r.folded[min(int(from), len(r.folded)):]
		eachBit(word[:min(int(length), len(word))], func(bit uint32) {
			if b.filter[bit/8]&(1<<(bit%8)) == 0 {
				t.Errorf("the filter of %q lacks bit %d", r.folded, bit)
			}
		})
	})
}

func TestServerList(t *testing.T) {
	for list, valid := range map[string]bool{
		"": true, "db1.example.com db2:5433": true, "::1 [::1] [::1]:5433 127.0.0.1": true,
		"db:0": false, "db:65536": false, "db:": false, ":5432": false, "/var/run/postgresql": false, "postgres://db/muster": false,
		strings.Repeat("db ", maxServers+1): false,
	} {
		if err := checkServers(list); (err == nil) != valid {
			t.Errorf("%q: %v", list, err)
		}
	}
}
