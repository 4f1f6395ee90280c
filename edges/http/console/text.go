package console

import (
	"embed"
	"fmt"
	"math"
	nethttp "net/http"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // times are shown in the reader's zone, also where the system has no list of them

	bcp47 "golang.org/x/text/language"
)

//go:embed texts/*.txt
var textFiles embed.FS

// texts are what the pages say in one language: a section and a name for each text. Places for values are as
// package fmt has them. Where a number decides, the form for one stands before " | ".
type texts struct {
	code  string // as HTML names the language
	lines map[string]string

	declared map[string]string // translations of server texts, by key
}

var languages = sync.OnceValue(func() map[string]*texts {
	return map[string]*texts{"en": readTexts("en"), "zh": readTexts("zh")}
})

func readTexts(code string) *texts {
	b, err := textFiles.ReadFile("texts/" + code + ".txt")
	if err != nil {
		panic(err)
	}
	t, section := &texts{code: code, lines: map[string]string{}}, ""
	t.readSentences()
	for line := range strings.SplitSeq(string(b), "\n") {
		key, text, ok := strings.Cut(line, " = ")
		switch {
		case strings.HasPrefix(line, "["):
			section = strings.Trim(line, "[]") + "."
		case ok && t.lines[section+key] == "":
			t.lines[section+key] = text
		case line != "" && line[0] != '#':
			panic("texts/" + code + ".txt: " + line)
		}
	}
	return t
}

// language returns the texts that a browser asks for: those that were chosen, or the first that it knows.
func language(r *nethttp.Request) *texts {
	if c, err := r.Cookie("lang"); err == nil && languages()[c.Value] != nil {
		return languages()[c.Value]
	}

	wanted, _, _ := bcp47.ParseAcceptLanguage(r.Header.Get("Accept-Language")) // none for a malformed header
	for _, tag := range wanted {
		base, _ := tag.Base()
		if t := languages()[base.String()]; t != nil {
			return t
		}
	}
	return languages()["en"]
}

// say returns a text.
func (t *texts) say(key string, args ...any) string {
	text, ok := t.lines[key]
	if !ok {
		return key
	}
	if len(args) == 0 || !strings.Contains(text, "%") {
		return text
	}
	groupDigits(args)
	return fmt.Sprintf(text, args...)
}

// count returns a text about so many things; n is its first value.
func (t *texts) count(key string, n int, args ...any) string {
	one, many, ok := strings.Cut(t.lines[key], " | ")
	if !ok || n != 1 {
		one = many
	}
	if !ok {
		one = t.say(key)
	}
	args = append([]any{number(n)}, args...)
	groupDigits(args)
	if !strings.Contains(one, "%") {
		return one
	}
	return fmt.Sprintf(one, args...)
}

// word translates a word of the server's own, such as a state; it is itself where there is no translation.
func (t *texts) word(section, word string) string {
	if text, ok := t.lines[section+"."+strings.ReplaceAll(word, " ", "-")]; ok {
		return text
	}
	return word
}

// number writes a number with commas.
func number[T int | int64 | uint64](n T) string {
	s := strconv.FormatInt(int64(n), 10)
	digits := strings.TrimPrefix(s, "-")
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n < 0 {
		return "-" + digits
	}
	return digits
}

// zone is that of the reader, as the browser says; UTC until it has.
func zone(r *nethttp.Request) *time.Location {
	if c, err := r.Cookie("zone"); err == nil && len(c.Value) < 64 && c.Value != "Local" {
		if l, err := time.LoadLocation(strings.ReplaceAll(c.Value, "%2F", "/")); err == nil {
			return l
		}
	}
	return time.UTC
}

// moment says when something was: the time of today, or the day.
func (t *texts) moment(at, now time.Time) string {
	days := int(math.Round(midnight(now).Sub(midnight(at)).Hours() / 24))
	clock := clockTime(at)
	switch {
	case at.IsZero():
		return "–"
	case days == 0:
		return clock
	case days == 1:
		return t.say("time.yesterday", clock)
	case days > 1 && days < 7:
		return t.say("time.day"+strconv.Itoa(int(at.Weekday()))) + " " + clock
	case at.Year() == now.Year():
		return at.Format(t.say("time.date")) + " " + clock
	}
	return at.Format(t.say("time.dateyear"))
}

// clockTime returns the time of day with its zone: "09:15 CET", or "09:15 UTC+04" for a zone without an abbreviation.
func clockTime(at time.Time) string {
	name := at.Format("MST")
	if name[0] == '+' || name[0] == '-' {
		name = "UTC" + name
	}
	return at.Format("15:04 ") + name
}

func midnight(t time.Time) time.Time {
	y, m, d := t.Date()
	return time.Date(y, m, d, 0, 0, 0, 0, t.Location())
}

// span says how long something takes, in its largest unit.
func (t *texts) span(d time.Duration) string {
	switch {
	case d < time.Minute:
		return t.count("time.seconds", int(d/time.Second))
	case d < time.Hour:
		return t.count("time.minutes", int(d/time.Minute))
	case d < 48*time.Hour:
		return t.count("time.hours", int(d/time.Hour))
	}
	return t.count("time.days", int(d/(24*time.Hour)))
}

// groupDigits replaces the numbers among a text's values with their written form.
func groupDigits(args []any) {
	for i, a := range args {
		switch n := a.(type) {
		case int:
			args[i] = number(n)
		case int64:
			args[i] = number(n)
		}
	}
}
