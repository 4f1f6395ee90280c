package chat

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"testing"
)

// A scriptText is an English text in a call of tr or trn.
type scriptText struct {
	file   string
	plural bool
}

// scriptTexts returns the texts of the scripts by their catalog key.
func scriptTexts(t *testing.T) map[string]scriptText {
	t.Helper()
	comment := regexp.MustCompile(`(?m)^\s*(//|/\*\*).*`)
	call := regexp.MustCompile("\\btr`|[^.\\w]trn\\(")
	plain := regexp.MustCompile("\\btr`((?:[^`$]|\\$\\{[^`}]*\\})*)`")
	plural := regexp.MustCompile(`\btrn\([^']+, '[^']*',\s+'([^']*)'`)
	value := regexp.MustCompile(`\$\{[^}]*\}`)
	texts := map[string]scriptText{}
	for file, code := range scripts(t) {
		code = comment.ReplaceAllString(code, "")
		plains, plurals := plain.FindAllStringSubmatch(code, -1), plural.FindAllStringSubmatch(code, -1)
		if calls := len(call.FindAllString(code, -1)); calls != len(plains)+len(plurals) {
			t.Errorf("%s has %d calls of tr and trn, but %d texts were found; use literals, and do not nest templates", file, calls, len(plains)+len(plurals))
		}
		for _, m := range plains {
			texts[value.ReplaceAllString(m[1], "{}")] = scriptText{file: file}
		}
		for _, m := range plurals {
			texts[m[1]] = scriptText{file: file, plural: true}
		}
	}
	if len(texts) < 200 {
		t.Errorf("only %d texts were found", len(texts))
	}
	return texts
}

var placeholder = regexp.MustCompile(`\{(\d?)\}`)

// placeholders returns the sorted positions of the values that a text uses.
func placeholders(text string) []int {
	var positions []int
	next := 0
	for _, m := range placeholder.FindAllStringSubmatch(text, -1) {
		position, err := strconv.Atoi(m[1])
		if err != nil {
			position = next
			next++
		}
		positions = append(positions, position)
	}
	slices.Sort(positions)
	return positions
}

// TestTexts: each catalog translates exactly the texts of the scripts, with the same placeholders.
func TestTexts(t *testing.T) {
	texts := scriptTexts(t)
	for _, file := range glob("static/locales/*.json") {
		var catalog map[string]json.RawMessage
		if err := json.Unmarshal(source(file), &catalog); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for key := range catalog {
			if _, used := texts[key]; !used {
				t.Errorf("%s has the unused text %q", file, key)
			}
		}
		for key, text := range texts {
			if catalog[key] == nil {
				t.Errorf("%s lacks %q of %s", file, key, text.file)
				continue
			}
			forms, err := translations(catalog[key], text.plural)
			if err != nil || forms["other"] == "" {
				t.Errorf(`%s: %q is %s; tr needs a text, and trn an object with the plural form "other"`, file, key, catalog[key])
				continue
			}
			for _, form := range forms {
				if !slices.Equal(placeholders(form), placeholders(key)) {
					t.Errorf("%s: %q does not have the placeholders of %q", file, form, key)
				}
			}
		}
	}
}

// translations decodes a catalog entry into its plural forms. A text without a count has only the form "other".
func translations(entry json.RawMessage, plural bool) (map[string]string, error) {
	if plural {
		var forms map[string]string
		err := json.Unmarshal(entry, &forms)
		return forms, err
	}
	var text string
	err := json.Unmarshal(entry, &text)
	return map[string]string{"other": text}, err
}
