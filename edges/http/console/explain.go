package console

import (
	"regexp"
	"strings"
)

// Server texts name CLI commands and setting keys. The console names its own pages and fields instead.

var (
	commandPattern = regexp.MustCompile(`\bmuster(?: [a-z-]+)+`)
	keyPattern     = regexp.MustCompile(`[\w/@=:-]+(?:\.[\w/@-]+)+`) // whole host names and URLs too, so that no part of one is taken for a key
)

// forConsole translates a server text and replaces the commands that the section "command" lists.
func (t *texts) forConsole(text string) string {
	text = strings.ReplaceAll(t.server(text), "--allow-unknown", t.say("form.quoted", t.say("form.allowunknown")))
	return commandPattern.ReplaceAllStringFunc(text, func(found string) string {
		words := strings.Fields(found)[1:]
		for n := len(words); n > 0; n-- {
			place, ok := t.lines["command."+strings.Join(words[:n], ".")]
			if rest := words[n:]; ok && (len(rest) == 0 || !strings.HasPrefix(rest[0], "--")) {
				return strings.Join(append([]string{place}, rest...), " ")
			}
		}
		return found
	})
}

// explain is forConsole for pages that show settings by their labels only.
func (t *texts) explain(text string) string {
	return keyPattern.ReplaceAllStringFunc(t.forConsole(text), func(key string) string {
		if label, ok := t.lines["label."+key]; ok {
			return t.say("form.quoted", label)
		}
		return key
	})
}

// Explain presents a server text in the console's terms.
func (v *view) Explain(text string) string { return v.q.texts.explain(text) }
