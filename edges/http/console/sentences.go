package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"muster/fsm/config"
	"muster/internal/phrase"
)

// The server's own texts are English where they are declared, in logs and in the CLI. The console translates them by key:
// texts/declared.*.txt has setting.NAME, operation.NAME, field.OPERATION.FIELD, label.JSON_NAME and the keys of package phrase.
// texts/sentences.*.txt has texts without a declaration, by their English; `make reference` moves those that have one.

// sentence is the translation of a text without a declaration.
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
	t.declared, t.sentences = map[string]string{}, map[string]string{}
	b, _ := textFiles.ReadFile("texts/declared." + t.code + ".txt")
	for line := range strings.Lines(string(b)) {
		if key, text, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " = "); ok && line[0] != '#' {
			t.declared[key] = text
		}
	}
	b, _ = textFiles.ReadFile("texts/sentences." + t.code + ".txt")
	var english string
	for _, line := range strings.Split(string(b), "\n") {
		switch {
		case english == "" && (line == "" || line[0] == '#'):
		case english == "":
			english = line
		case line == "":
			panic("texts: no translation of " + english)
		default:
			t.sentences[english] = line
			if strings.Contains(english, "%s") {
				t.patterns = append(t.patterns, sentence{phrase.Compile(english), line})
			}
			english = ""
		}
	}
}

// label translates the name of a JSON field; "" if there is no translation.
func (t *texts) label(name string) string {
	return cmp.Or(t.declared["label."+name], t.sentences["field:"+name])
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
	for _, s := range t.patterns {
		if _, ok := s.Match(text); ok {
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b sentence) int { return b.Weight() - a.Weight() })
	return all
}

func (t *texts) translate(text string, depth int) (out string, ok bool) {
	if one, ok := t.sentences[text]; ok {
		return one, true
	}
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

// Translations returns a language's translations by key and by English sentence, for checking them
// against phrase.All. The caller must not change the maps.
func Translations(code string) (declared, sentences map[string]string) {
	registerSettings()
	return languages[code].declared, languages[code].sentences
}
