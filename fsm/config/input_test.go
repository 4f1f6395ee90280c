package config_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/log"
)

func checkURLs(text string) error {
	for word := range strings.FieldsSeq(text) {
		if !strings.Contains(word, ":") {
			return errors.New("must be URLs")
		}
	}
	return nil
}

var (
	_ = config.String("test.words", "", nil, config.Cluster, "A list.").List(config.Spaces)
	_ = config.String("test.urls", "", checkURLs, config.Cluster, "A list.").List(config.Spaces)
	_ = config.String("test.commas", "", nil, config.Cluster, "A list.").List(config.Commas)
	_ = config.String("test.prose", "", nil, config.Cluster, "A text.")
	_ = config.Duration("test.age", 0, 0, 1000*24*time.Hour, config.Cluster, "A duration.")
	_ = config.Int("test.bytes", 0, 0, 1<<50, config.Cluster, "A size.").Size(config.Bytes)
	_ = config.Int("test.mebibytes", 0, 0, 1<<30, config.Cluster, "A size.").Size(config.MiB)
	_ = config.Int("test.count", 0, 0, 1<<50, config.Cluster, "A number.")
	_ = config.Enum("test.mode", "off", []string{"off", "open"}, config.Cluster, "A mode.")
	_ = config.String("test.bases", "", nil, config.Cluster, "A list.").Items(";")
)

func TestNormalize(t *testing.T) {
	for _, c := range []struct{ name, typed, want string }{
		{"test.words", "a, b,c\nd,", "a b c d"},
		{"test.words", "a\nb", "a\nb"},
		{"test.urls", "xmpp:a,mailto:b", "xmpp:a mailto:b"},
		{"test.urls", "https://x/a,b, xmpp:c", "https://x/a,b xmpp:c"},
		{"test.commas", "a b\nc, d", "a,b,c,d"},
		{"test.commas", "a, b", "a, b"},
		{"test.commas", "", ""},
		{"test.prose", "a, b 3d", "a, b 3d"},
		{"test.age", "90d", "2160h0m0s"},
		{"test.age", "1d12h", "36h0m0s"},
		{"test.age", "0.5d", "12h0m0s"},
		{"test.age", "90s", "90s"},
		{"test.age", "d", "d"},
		{"test.age", "1d-2h", "1d-2h"},
		{"test.age", "999999d", "999999d"},
		{"test.age", "6m", "6m"},
		{"test.age", "6M", "6m"},
		{"test.age", "6mo", "4416h0m0s"},
		{"test.age", "2w", "336h0m0s"},
		{"test.age", "1 Year 2 days", "8832h0m0s"},
		{"test.age", "1.5y", "13200h0m0s"},
		{"test.age", "0.5mo", "372h0m0s"},
		{"test.age", "300y", "300y"},
		{"test.age", "1y2", "1y2"},
		{"test.age", "-1y", "-1y"},
		{"test.bytes", "2GB", "2000000000"},
		{"test.bytes", "2 gib", "2147483648"},
		{"test.bytes", "1.5KiB", "1536"},
		{"test.bytes", "1e3", "1000"},
		{"test.bytes", "2G", "2G"},
		{"test.bytes", "99999PiB", "99999PiB"},
		{"test.mebibytes", "2048", "2048"},
		{"test.mebibytes", "2GiB", "2048"},
		{"test.mebibytes", "2GB", "1908"},
		{"test.mebibytes", "1kB", "1"},
		{"test.mebibytes", "0GB", "0"},
		{"test.count", "2GB", "2GB"},
		{"test.count", "10_000", "10000"},
		{"test.count", "10,000", "10,000"},
		{"test.count", " 7\n", "7"},
		{"test.prose", " a\n", " a\n"},
		{"test.flag", "True", "true"},
		{"test.flag", "yes", "true"},
		{"test.flag", "OFF ", "false"},
		{"test.flag", "", ""},
		{"test.flag", "maybe", "maybe"},
		{"test.choice", "Green", "green"},
		{"test.choice", "false", "false"},
		{"test.mode", "False", "off"},
		{"test.mode", "true", "true"},
	} {
		if got := config.Normalize(c.name, c.typed); got != c.want {
			t.Errorf("%s: %q became %q, want %q", c.name, c.typed, got, c.want)
		}
	}
}

func TestJoin(t *testing.T) {
	for _, c := range []struct{ name, first, want string }{
		{"test.words", "a", "a b"},
		{"test.commas", "a", "a,b"},
		{"test.bases", "ou=New York,dc=x", "ou=New York,dc=x;b"},
		{"test.bases", "a;c", ""},
		{"test.prose", "a", ""},
	} {
		if got, err := config.Join(c.name, []string{c.first, "b"}); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestMonthsAreNeverShorterThanInTheCalendar(t *testing.T) {
	for months := 1; months <= 120; months++ {
		span, err := time.ParseDuration(config.Normalize("test.age", strconv.Itoa(months)+"mo"))
		var longest time.Duration
		for i := range 48 {
			start := time.Date(2026, time.Month(1+i), 1, 0, 0, 0, 0, time.UTC)
			longest = max(longest, start.AddDate(0, months, 0).Sub(start))
		}
		if err != nil || span < longest || span > longest+24*time.Hour {
			t.Errorf("%d months are %v, %v; in the calendar up to %v", months, span, err, longest)
		}
	}
}

func TestWords(t *testing.T) {
	duration, size, large := config.Declaration{Type: "duration"}, config.Declaration{Type: "int", Unit: config.Bytes}, config.Declaration{Type: "int", Unit: config.MiB}
	for _, c := range []struct {
		d           config.Declaration
		value, want string
	}{
		{duration, "6m", "6 minutes"}, {duration, "6mo", "184 days"}, {duration, "2557d", "7 years"}, {duration, "2555d", "6 years 363 days"}, {duration, "365d", "365 days"},
		{duration, "1.5s", "1 second 500 milliseconds"}, {duration, "0s", ""}, {duration, "soon", ""},
		{size, "2000000000", "2 GB"}, {size, "2GiB", "2 GiB"}, {size, "1536", "1.5 KiB"}, {size, "500", "500 bytes"}, {size, "0", ""},
		{large, "4096", "4 GiB"}, {large, "1099511627776", "1024 PiB"},
		{config.Declaration{Type: "int"}, "4096", ""}, {config.Declaration{Type: "string"}, "6m", ""},
	} {
		if got := c.d.Words(c.value); got != c.want {
			t.Errorf("%s %q reads %q, want %q", c.d.Type, c.value, got, c.want)
		}
	}
}

// FuzzNormalize checks that valid input stays valid after Normalize, and that a displayed duration parses to the same
// value.
func FuzzNormalize(f *testing.F) {
	for _, seed := range []string{"90d", "1d12h", "2160h", "1m30s", "a:b,c:d", "a:b,c", "1y 6mo", "2.GiB", ".5w", "010d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, typed string) {
		for _, name := range []string{"test.words", "test.urls", "test.commas", "test.age", "test.bytes", "test.mebibytes", "test.flag", "test.mode"} {
			if stored := config.Normalize(name, typed); config.ValidateSetting(name, typed) == nil && config.ValidateSetting(name, stored) != nil {
				t.Errorf("%s: %q became the invalid %q", name, typed, stored)
			}
		}
		if want, err := time.ParseDuration(typed); err == nil {
			shown := config.Declaration{Type: "duration"}.Display(typed)
			if got, _ := time.ParseDuration(config.Normalize("test.age", shown)); got != want {
				t.Errorf("%q is shown as %q, which reads as %v", typed, shown, got)
			}
		}
	})
}

func TestHistory(t *testing.T) {
	at := func(version log.ClusterVersion) *fsmtest.Rig {
		r := clusterAt(t, version)
		r.Must(config.SetEntry("test.prose", "first", 0), config.SetEntry("test.prose", "first", 0), config.ResetEntry("test.prose", 0))
		return r
	}
	if got := config.History(at(4).M); len(got) != 0 {
		t.Errorf("version 4 stores %+v", got)
	}
	r := at(5)
	if got := config.History(r.M); len(got) != 2 || got[0].After != nil || *got[0].Before != "first" || got[1].Before != nil {
		t.Errorf("history %+v", got)
	}
	for i := range config.MaxHistory + 5 {
		r.Must(config.SetEntry("test.prose", strconv.Itoa(i), 0))
	}
	if got := config.History(r.M); len(got) != config.MaxHistory || *got[0].After != strconv.Itoa(config.MaxHistory+4) {
		t.Errorf("%d changes, the latest %+v", len(got), got[0])
	}
}
