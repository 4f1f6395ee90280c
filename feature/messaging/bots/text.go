package bots

import (
	"fmt"
	"strings"
	"unicode"

	"muster/internal/fault"
	"muster/internal/format/styling"
	"muster/internal/jid"
)

// Size limits, in bytes.
const (
	MaxText    = 40_000  // Slack's limit; with every character escaped, the stanza stays below 256 KiB
	maxPayload = 1 << 20 // of a request's body
	maxName    = 80
	maxKey     = 255
)

// ErrTooLong refuses a bot's text above MaxText.
var ErrTooLong = refusal(fault.TooLarge, fmt.Sprintf("the text exceeds %d bytes; shorten or split it", MaxText))

// plainText cleans a message's text, and refuses an empty one.
func plainText(text string) (string, error) {
	if text = strings.TrimRightFunc(styling.Clean(text), unicode.IsSpace); text == "" {
		return "", refusal(fault.BadRequest, "the message has no text")
	}
	return text, nil
}

// truncate shortens a text to MaxText and says so in it. Monitoring systems neither shorten nor retry a refused payload.
func truncate(text string) string {
	if len(text) <= MaxText {
		return text
	}
	note := fmt.Sprintf("\n[Truncated: the message had %d bytes. See the sending system for the rest.]", len(text))
	return strings.ToValidUTF8(text[:MaxText-len(note)], "") + note
}

// checkName accepts the names that can be part of a nickname.
func checkName(name string) error {
	_, err := jid.Parse("room@example.com/" + name)
	if err != nil || name == "" || len(name) > maxName || strings.TrimSpace(name) != name || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return refusal(fault.BadRequest, fmt.Sprintf("the name must have 1 to %d bytes of printable characters, without leading or trailing spaces", maxName))
	}
	return nil
}

func refusal(code fault.Code, text string) error { return fault.New(code, "bots", "", text) }
