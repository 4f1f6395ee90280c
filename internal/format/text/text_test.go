package text

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

func utf16(t testing.TB, s string, e unicode.Endianness, b unicode.BOMPolicy) string {
	t.Helper()
	out, err := unicode.UTF16(e, b).NewEncoder().String(s)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestDecode(t *testing.T) {
	const want = "Jörg;Weiß\n張偉;x\n"
	for _, tc := range []struct{ name, raw, page, encoding string }{
		{"plain", want, "", "UTF-8"},
		{"byte-order mark", "\ufeff" + want, "", "UTF-8"},
		{"Windows' line ends", strings.ReplaceAll(want, "\n", "\r\n"), "", "UTF-8"},
		{"line ends of old Macs", strings.ReplaceAll(want, "\n", "\r"), "", "UTF-8"},
		{"UTF-16, little-endian", utf16(t, want, unicode.LittleEndian, unicode.UseBOM), "", "UTF-16"},
		{"UTF-16, big-endian", utf16(t, want, unicode.BigEndian, unicode.UseBOM), "", "UTF-16"},
		{"UTF-16 by name", utf16(t, want, unicode.BigEndian, unicode.IgnoreBOM), "utf-16be", "utf-16be"},
		{"a mark beats the name", "\ufeff" + want, "windows-1252", "UTF-8"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := Decode([]byte(tc.raw), tc.page)
			if name := EncodingOf([]byte(tc.raw), tc.page); got != want || name != tc.encoding || err != nil {
				t.Errorf("got %q, %s, %v", got, name, err)
			}
		})
	}
}

func TestDecodeCodePages(t *testing.T) {
	old, err := charmap.Windows1252.NewEncoder().String("a\nJörg")
	if err != nil {
		t.Fatal(err)
	}
	_, err = Decode([]byte(old), "")
	var page *EncodingError
	if !errors.As(err, &page) || page.Line != 2 {
		t.Errorf("without a name: %v", err)
	}
	for _, name := range []string{"windows-1252", "cp1252", "ISO-8859-1"} {
		if got, err := Decode([]byte(old), name); got != "a\nJörg" || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	if got, err := Decode([]byte("J\x94rg"), "cp850"); got != "Jörg" || err != nil {
		t.Errorf("cp850: %q, %v", got, err)
	}
}

func TestDecodeRefuses(t *testing.T) {
	for _, tc := range []struct{ raw, page, want string }{
		{"a", "klingon", "unknown encoding"},
		{"a", "utf-7", "unknown encoding"},
		{"a\x00,\x00b\x00", "", "line 1 is not in UTF-8"},
		{"\ufeffa\rJ\xf6rg", "windows-1252", "line 2 is not in UTF-8"},
		{"J\xf6rg", "utf-8", "line 1 is not in utf-8"},
	} {
		if _, err := Decode([]byte(tc.raw), tc.page); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: %v", tc.raw, err)
		}
	}
}

func TestFirstLine(t *testing.T) {
	for _, raw := range []string{"pass wörd", "pass wörd\n", "\ufeffpass wörd\r\nmore", utf16(t, "pass wörd\r\n", unicode.LittleEndian, unicode.UseBOM)} {
		if got, err := FirstLine([]byte(raw)); got != "pass wörd" || err != nil {
			t.Errorf("%q: %q, %v", raw, got, err)
		}
	}
	if _, err := FirstLine([]byte("w\xf6rd")); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("got %v", err)
	}
}

func TestXMLDecoder(t *testing.T) {
	document := func(encoding, name string) string {
		return `<?xml version="1.0" encoding="` + encoding + `"?><a>` + name + `</a>`
	}
	for name, raw := range map[string]string{
		"declared":                     document("ISO-8859-1", "J\xf6rg"),
		"marked":                       utf16(t, document("UTF-16", "Jörg"), unicode.BigEndian, unicode.UseBOM),
		"the mark beats a declaration": "\ufeff" + document("ISO-8859-1", "Jörg"),
		"saved again as UTF-8":         document("utf-16", "Jörg"),
	} {
		var got string
		if err := NewXMLDecoder(strings.NewReader(raw)).Decode(&got); got != "Jörg" || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("a,b\r\n"), "")
	f.Add([]byte("\xff\xfea\x00"), "")
	f.Add([]byte("J\xf6rg"), "windows-1252")
	f.Add([]byte("\x83e"), "shift_jis")
	f.Fuzz(func(t *testing.T, raw []byte, page string) {
		s, err := Decode(raw, page)
		if err != nil {
			return
		}
		if !utf8.ValidString(s) || strings.ContainsAny(s, "\r\x00") {
			t.Errorf("%q became %q", raw, s)
		}
		if again, err := Decode([]byte(s), ""); strings.HasPrefix(s, "\ufeff") || again == s && err == nil {
			return
		}
		t.Errorf("%q is not stable", s)
	})
}
