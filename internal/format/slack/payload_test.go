package slack

import (
	"strings"
	"testing"
	"unicode/utf8"

	"muster/internal/fault"
)

var payloads = map[string]struct{ body, want string }{
	"escapes":        {`{"text":"a &lt;!here&gt; &amp;lt; <nil> <b>"}`, "a <!here> &lt; <nil> <b>"},
	"links":          {`{"text":"<https://a.test/?x=1&amp;y=2|see> <https://b.test>"}`, "see (https://a.test/?x=1&y=2) https://b.test"},
	"mentions":       {`{"text":"<!channel> <!here|here> @channel <@ann> <#C1|ops> <!date^1^{date}|today>"}`, "@all @here @all @ann #ops today"},
	"form":           {`x=1&payload=%7B%22text%22%3A%22a+%26+b%22%7D`, "a & b"},
	"unencoded form": {`payload={"text":"95% & C++; up"}`, "95% & C++; up"},
	"raw line break": {"{\"text\":\"a\\\"\n\tb\xff\"}\n", "a\"\n\tb\uFFFD"},
	"attachment": {`{"text":"top","attachments":[null,{"pretext":"pre","title":"Disk","title_link":"https://a.test","text":"full","fallback":"no","ts":1,
		"fields":[{"title":"Free","value":0},{"value":true}],"actions":[{"text":"Mute","url":"https://m.test"}],"footer":"v1"},{"fallback":"only"}]}`,
		"top\n\npre\n*Disk* (https://a.test)\nfull\nFree: 0\ntrue\nMute (https://m.test)\nv1\n\nonly"},
	"blocks": {`{"text":"fallback","blocks":[{"type":"header","text":{"type":"plain_text","text":"Build"}},{"type":"divider"},
		{"type":"section","text":{"type":"mrkdwn","text":"failed"},"fields":[{"type":"mrkdwn","text":"*a*"}],
		"accessory":{"type":"button","text":{"type":"plain_text","text":"Log"},"url":"https://l.test"}}]}`, "*Build*\nfailed\n*a*\nLog (https://l.test)"},
	"rich text": {`{"blocks":[{"type":"rich_text","elements":[{"type":"rich_text_list","elements":[{"type":"rich_text_section",
		"elements":[{"type":"text","text":"a "},{"type":"link","url":"https://a.test"}]}]}]}]}`, "• a https://a.test"},
	"nested blocks": {`{"blocks":[{"text":"a"}],"attachments":[{"blocks":[{"text":"b"}]}]}`, "a\n\nb"},
	"top level":     {`{"pretext":"pre","text":"t","fields":[{"title":"k","value":"v"}]}`, "pre\nt\nk: v"},
	"JSON string":   {`{"text":"t","attachments":"[{\"text\":\"a\"}]"}`, "t\n\na"},
	"props":         {`{"text":"t","props":{"card":"c","attachments":[{"text":"a"}]}}`, "t\n\na\n\nc"},
	"table":         {`{"blocks":[{"type":"table","rows":[[{"type":"raw_text","text":"a"},{"type":"raw_text","text":"b"}]]}]}`, "a | b"},
	"unknown block": {`{"text":"fallback","blocks":[{"type":"call"}]}`, "fallback"},
	"colors": {`{"attachments":[{"color":"good","pretext":"pre","text":"a"},{"color":"#D63232","title":"b"},{"color":"fc0","text":"c"},
		{"color":"#439FE0","text":"d"},{"color":"#ccc","text":"e"},{"color":"<b>","text":"f"},{"color":"danger"}]}`, "pre\n🟢 a\n\n🔴 *b*\n\n🟡 c\n\n🔵 d\n\n⚪ e\n\nf"},
	"code in a field": {"{\"fields\":[{\"title\":\"Log\",\"value\":\"```a```\"},{\"value\":\"b\"}]}", "Log:\n```\na\n```\nb"},
	"plain text":      {"{\"blocks\":[{\"text\":{\"type\":\"plain_text\",\"text\":\"```<!here> @all :fire:\"}}]}", "\u2060```<!here> @\u2060all 🔥"},
	"rich styles": {`{"blocks":[{"type":"rich_text_section","elements":[{"type":"text","text":"a ","style":{"bold":true}},{"type":"emoji","name":"x"},
		{"type":"text","text":" b","style":{"code":true}},{"type":"broadcast","range":"here"}]}]}`, "*a* ❌ `b`@here"},
	"Markdown block": {`{"blocks":[{"type":"markdown","text":"# T\n*a*"}]}`, "*T*\n_a_"},
}

func TestParse(t *testing.T) {
	for name, c := range payloads {
		if got, err := Parse([]byte(c.body)); err != nil || got.Text != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got.Text, err, c.want)
		}
	}
	for _, body := range []string{"", "text=a", "[]", `{"text":"a"`, `{"text":"a"}{"text":"b"}`} {
		if _, err := Parse([]byte(body)); err == nil {
			t.Errorf("%q was accepted", body)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range payloads {
		f.Add([]byte(c.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if m, _ := Parse(body); !utf8.ValidString(m.Text) || len(m.Text) > 32*len(body) || endsInCode(m.Text) {
			t.Errorf("%q yields %q", body, m.Text)
		}
	})
}

func TestValuesAreLimited(t *testing.T) {
	list := "[" + strings.Repeat("{},", maxValues) + "{}]"
	for _, body := range []string{`{"attachments":` + list + `}`, `{"blocks":"` + list + `"}`} {
		if _, err := Parse([]byte(body)); !fault.Is(err, fault.TooLarge) {
			t.Errorf("%.20s: %v", body, err)
		}
	}
	if _, err := Parse([]byte(`{"text":"a","unused":"\"` + list + `"}`)); err != nil {
		t.Errorf("text counts as values: %v", err)
	}
}
