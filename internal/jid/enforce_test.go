package jid

import "testing"

// TestStoredJIDsDoNotChange pins the results of release 1.9, which are keys of stored rows and decide what log handlers
// accept. If a new version of a library fails it, the table is right.
func TestStoredJIDsDoNotChange(t *testing.T) {
	for _, tt := range []struct{ in, want string }{ // want "": refused
		{"Alice@x.test", "alice@x.test"},
		{"ＡLICE@x.test", "alice@x.test"},
		{"jürgen@x.test", "jürgen@x.test"},
		{"ju\u0308rgen@x.test", "jürgen@x.test"},
		{"fußball@x.test", "fußball@x.test"},
		{"ẞ@x.test", "ß@x.test"},
		{"ΟΔΟΣ@x.test", "οδοσ@x.test"},
		{"İstanbul@x.test", "i̇stanbul@x.test"},
		{"\u212a@x.test", "k@x.test"},
		{"ǅ@x.test", ""},
		{"ﬁ@x.test", ""},
		{"Ⅳ@x.test", ""},
		{"张伟@x.test", "张伟@x.test"},
		{"ｶﾞ@x.test", "ガ@x.test"},
		{"\u05e9\u05dc\u05d5\u05dd@x.test", "\u05e9\u05dc\u05d5\u05dd@x.test"},
		{"a\u05e9\u05dc\u05d5\u05dd@x.test", ""},
		{"1\u05d0@x.test", ""},
		{"a\u200db@x.test", ""},
		{"a\u00adb@x.test", ""},
		{"a·b@x.test", ""},
		{"l·l@x.test", "l·l@x.test"},
		{"a+b@x.test", "a+b@x.test"},
		{"a\\20b@x.test", "a\\20b@x.test"},
		{"a b@x.test", ""},
		{"a＠b@x.test", ""},
		{"a'b@x.test", ""},
		{"😀@x.test", ""},
		{"\xff@x.test", ""},
		{"a@EXAMPLE.com", "a@example.com"},
		{"a@example.com.", "a@example.com"},
		{"a@example.com..", "a@example.com"},
		{"a@example.com...", ""},
		{"a@example。com", "a@example.com"},
		{"a@example.com。", ""},
		{"a@a..b", "a@a..b"},
		{"a@.a", "a@.a"},
		{"a@.", ""},
		{"a@bücher.example", "a@bücher.example"},
		{"a@XN--BCHER-KVA.example", "a@bücher.example"},
		{"a@xn--a.example", ""},
		{"a@xn--", ""},
		{"a@faß.de", "a@faß.de"},
		{"a@ς.gr", "a@ς.gr"},
		{"a@例え.テスト", "a@例え.テスト"},
		{"a@a\u00adb.example", "a@ab.example"},
		{"a@\u00ad", ""},
		{"a@a_b.example", ""},
		{"a@-a.example", ""},
		{"a@ab--c.example", ""},
		{"a@a b", ""},
		{"a@192.0.2.1", "a@192.0.2.1"},
		{"a@192.0.2.01", "a@192.0.2.01"},
		{"a@192.0.2.1..", "a@192.0.2.1"},
		{"a@::ffff:192.0.2.1", "a@::ffff:192.0.2.1"},
		{"a@[::ffff:192.0.2.1]", ""},
		{"a@[2001:DB8::1]", "a@[2001:DB8::1]"},
		{"a@[2001:db8::1].", "a@[2001:db8::1]"},
		{"a@[2001:db8::1]..", ""},
		{"a@[fe80::1%eth0]", ""},
		{"a@[]", ""},
		{"a@\xff", ""},
		{"a@x.test/Phone 1", "a@x.test/Phone 1"},
		{"a@x.test/ a ", "a@x.test/ a "},
		{"a@x.test/a\u00a0b", "a@x.test/a b"},
		{"a@x.test/a\u3000b", "a@x.test/a b"},
		{"a@x.test/e\u0301", "a@x.test/é"},
		{"a@x.test/\u0301a", "a@x.test/\u0301a"},
		{"a@x.test/Ａ", "a@x.test/Ａ"},
		{"a@x.test/\u212b", "a@x.test/Å"},
		{"a@x.test/😀", "a@x.test/😀"},
		{"a@x.test/👩\u200d💻", ""},
		{"a@x.test/\u2764\ufe0f", ""},
		{"a@x.test/a\tb", ""},
		{"a@x.test/a\u200bb", ""},
		{"a@x.test/\u05e9\u05dc\u05d5\u05dd a", "a@x.test/\u05e9\u05dc\u05d5\u05dd a"},
		{"a@x.test/\u0378", ""},
		{"a@x.test/\xff", ""},
	} {
		if j, err := Parse(tt.in); j.String() != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+q: got %+q, %v; want %+q", tt.in, j, err, tt.want)
		}
	}
}

func TestRefusalTextDoesNotChange(t *testing.T) {
	const want = "jid.parse a b@x.test/: bad-request: malformed address"
	if _, err := Parse("a b@x.test"); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}
