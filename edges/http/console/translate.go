package console

import (
	"fmt"
	"strings"
	"sync"

	"muster/fsm/config"
	"muster/internal/phrase"
)

// The server's own texts are English where they are declared, in logs and in the CLI. The console translates them by key:
// texts/declared.*.txt has setting.NAME, operation.NAME, field.OPERATION.FIELD and the keys of package phrase.

// sentence is a declared text with its translation.
type sentence struct {
	phrase.Pattern
	translation string
}

// registerSettings runs on first use, when every package has declared its settings.
var registerSettings = sync.OnceFunc(func() {
	for _, d := range config.All() {
		phrase.Register("setting."+d.Name, d.Doc)
	}
})

// readSentences reads the language's translations of server texts; English has none.
func (t *texts) readSentences() {
	t.declared = map[string]string{}
	b, _ := textFiles.ReadFile("texts/declared." + t.code + ".txt")
	for line := range strings.Lines(string(b)) {
		if key, text, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " = "); ok && line[0] != '#' {
			t.declared[key] = text
		}
	}
}

// maxInside is how deeply texts may be nested in one another.
const maxInside = 6

// server translates a text of the server, or returns it unchanged if there is no translation.
func (t *texts) server(text string) string {
	if len(t.declared) == 0 {
		return text
	}
	registerSettings()
	out, _ := t.translate(text, maxInside)
	return out
}

// candidates returns the translated patterns that match text, the most specific first.
func (t *texts) candidates(text string) (all []sentence) {
	for _, p := range phrase.Find(text) {
		if translation, ok := t.declared[p.Key]; ok {
			all = append(all, sentence{p.Pattern, translation})
		}
	}
	return all
}

func (t *texts) translate(text string, depth int) (out string, ok bool) {
	if depth == 0 {
		return text, false
	}
	if all := t.candidates(text); len(all) > 0 {
		args, _ := all[0].Match(text)
		if len(args) == 0 {
			return all[0].translation, true
		}
		for i, arg := range args {
			args[i], _ = t.translate(arg.(string), depth-1)
		}
		return fmt.Sprintf(all[0].translation, args...), true
	}
	for _, between := range []string{". It ", "; "} { // several sentences in one
		list := strings.Split(text, between)
		if len(list) == 1 {
			continue
		}
		for i, part := range list {
			one, known := t.translate(part, depth-1)
			list[i], ok = one, ok || known
		}
		if ok {
			return strings.Join(list, "；"), true
		}
	}
	return text, false
}

// Translations returns a language's translations by key, for checking them against phrase.All.
// The caller must not change the map.
func Translations(code string) map[string]string {
	registerSettings()
	return languages()[code].declared
}
