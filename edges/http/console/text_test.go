package console

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestTexts: every language has every text with the same values, and each text that the pages name.
func TestTexts(t *testing.T) {
	values := regexp.MustCompile(`%(\[\d\])?s`)
	en := languages()["en"]
	for code, other := range languages() {
		for key, text := range en.lines {
			translated, ok := other.lines[key]
			if !ok {
				t.Errorf("%s lacks %s", code, key)
				continue
			}
			last := func(text string) int { return len(values.FindAllString(text[strings.LastIndex(text, "|")+1:], -1)) }
			if last(translated) > last(text) {
				t.Errorf("%s: %s has more values than in English", code, key)
			}
		}
		for key := range other.lines {
			if _, ok := en.lines[key]; !ok {
				t.Errorf("%s has %s, which English lacks", code, key)
			}
		}
	}
	for _, key := range named(t) {
		if _, ok := en.lines[key]; !ok {
			t.Errorf("there is no text %s", key)
		}
	}
}

// named returns the texts that templates and sources name as a whole.
func named(t *testing.T) (keys []string) {
	inPages := regexp.MustCompile(`\.[TN] "([a-z]+\.[a-z0-9]+)"`)
	inSources := regexp.MustCompile(`(?:(?:say|count)\(|done\([^"\n]+, )"([a-z]+\.[a-z0-9]+)"[,)]`)
	for pattern, files := range map[*regexp.Regexp][]string{inPages: glob(t, "pages/*.html"), inSources: glob(t, "*.go")} {
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range pattern.FindAllStringSubmatch(string(b), -1) {
				keys = append(keys, m[1])
			}
		}
	}
	if len(keys) < 50 {
		t.Fatalf("only %d texts are named: is the pattern right?", len(keys))
	}
	return keys
}

func glob(t *testing.T, pattern string) []string {
	files, err := fs.Glob(os.DirFS("."), pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files, %v", pattern, len(files), err)
	}
	return files
}
