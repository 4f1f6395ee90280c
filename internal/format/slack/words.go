package slack

import (
	"regexp"
	"strings"

	"github.com/yuin/goldmark-emoji/v2/definition"

	"muster/internal/format/styling"
)

var (
	// A run of emoji codes or a mention, together with the adjacent characters that make it a part of something else,
	// such as a URL, a MAC address or an email address.
	word         = regexp.MustCompile(`[a-zA-Z]+://\S+|[\w:+-]*:[\w:+-]*|[\w./-]*@[\w-]+(?:\.\w+)*`)
	emojiCodes   = regexp.MustCompile(`^([_-]*)((?::[a-z\d_+-]+:)+)([_:-]*)$`)
	emojiOfSlack = map[string]string{ // frequent names that GitHub's list lacks
		"large_green_circle": "🟢", "large_yellow_circle": "🟡", "large_orange_circle": "🟠", "large_purple_circle": "🟣", "large_brown_circle": "🟤",
		"large_red_square": "🟥", "large_green_square": "🟩", "large_yellow_square": "🟨", "large_orange_square": "🟧", "large_blue_square": "🟦",
		"simple_smile": "🙂", "robot_face": "🤖", "thinking_face": "🤔", "octagonal_sign": "🛑", "white_frowning_face": "☹️",
		"skin-tone-2": "🏻", "skin-tone-3": "🏼", "skin-tone-4": "🏽", "skin-tone-5": "🏾", "skin-tone-6": "🏿",
	}
)

// words converts the emoji codes in text and, if mentions is set, Mattermost's @channel, @all and @here.
func words(text string, mentions bool) (out spans) {
	var plain strings.Builder
	from := 0
	for _, at := range word.FindAllStringIndex(text, -1) {
		match := text[at[0]:at[1]]
		plain.WriteString(text[from:at[0]])
		from = at[1]
		if name, ok := strings.CutPrefix(strings.ToLower(match), "@"); ok && mentions && name != "everyone" && broadcasts[name] != "" {
			out = append(append(out, styling.Plain(plain.String())...), styling.Span{Kind: styling.Mention, Text: broadcasts[name]})
			plain.Reset()
		} else if m := emojiCodes.FindStringSubmatch(match); m != nil {
			plain.WriteString(m[1])
			for name := range strings.SplitSeq(strings.Trim(m[2], ":"), "::") {
				plain.WriteString(emoji(name))
			}
			plain.WriteString(m[3])
		} else {
			plain.WriteString(match)
		}
	}
	return append(out, styling.Plain(plain.String()+text[from:])...)
}

// emoji returns an emoji's characters, or its code if it is unknown.
func emoji(name string) string {
	if known := emojiOfSlack[name]; known != "" {
		return known
	}
	if e, ok := definition.Github().Get(name); ok && e.IsUnicode() {
		return string(e.Unicode)
	}
	return ":" + name + ":"
}
