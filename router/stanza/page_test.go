package stanza

import (
	"slices"
	"testing"
)

func TestReadPage(t *testing.T) {
	for inner, want := range map[string]Page{
		"":                                        {Requested: true, Max: Absent, Index: Absent},
		"<max> 7\n</max><after> a </after>":       {Requested: true, Max: 7, Index: Absent, After: " a "},
		"<max>0</max><before/>":                   {Requested: true, Index: Absent, Backward: true},
		"<max>ten</max><before>b</before>":        {Requested: true, Max: Absent, Index: Absent, Before: "b", Backward: true},
		"<max>-1</max><index>3</index>":           {Requested: true, Max: Absent, Index: 3},
		"<max>99999999999999999999</max><index/>": {Requested: true, Max: Absent},
	} {
		el, err := ParseElement([]byte("<query xmlns='q'><set xmlns='" + NSRSM + "'>" + inner + "</set></query>"))
		if err != nil {
			t.Fatal(err)
		}
		if got := ReadPage(el); got != want {
			t.Errorf("%s: got %+v, want %+v", inner, got, want)
		}
	}
	if p := ReadPage(nil); p.Requested || !p.ForwardOnly() || p.Size(20, 50) != 20 {
		t.Errorf("without a result set: %+v", p)
	}
	if p := (Page{Max: 70, After: " a "}).Trimmed(); p.After != "a" || p.Size(20, 50) != 50 {
		t.Errorf("trimmed and limited: %+v", p)
	}
}

func TestResultSet(t *testing.T) {
	for want, s := range map[string]ResultSet{
		`><first index="0">a</first><last>b</last><count>2</count></set>`: {"a", "b", 0, 2},
		`><first>a</first><last>a</last></set>`:                           {"a", "a", Absent, Absent},
		`><count>0</count></set>`:                                         {},
		`/>`:                                                              {Count: Absent},
	} {
		if got := string(NewBuilder("").ResultSet(s).Bytes()); got != `<set xmlns="`+NSRSM+`"`+want {
			t.Errorf("%+v: %s", s, got)
		}
	}
}

func TestReadForm(t *testing.T) {
	x, err := ParseElement([]byte(`<x xmlns='jabber:x:data'><field var='a'><value> 1 </value></field><field var='empty'/>` +
		`<field var='a'><value>2</value><value>3</value></field></x>`))
	if err != nil {
		t.Fatal(err)
	}
	form := ReadForm(x)
	if form.Value("a") != "2" || !slices.Equal(form.Values("a"), []string{" 1 ", "2", "3"}) || form.Trim().Values("a")[0] != "1" {
		t.Errorf("a repeated field: %q", form)
	}
	if !form.Has("empty") || form.Value("empty") != "" || form.Has("other") || ReadForm(nil).Has("a") {
		t.Errorf("empty and missing fields: %q", form)
	}
}
