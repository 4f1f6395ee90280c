package scenarios_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// discoRows is the content of testdata/disco.txt of all features and edges. A line is one of:
//
//	spec PREFIX XEP                 advertised namespaces with this prefix are specified in that XEP (0191), or "none"; the longest prefix applies
//	request NAMESPACE get|set XML   an IQ that must be answered wherever the namespace is advertised, and only there
//	account-only NAMESPACE          only accounts answer it, but the domain advertises it too, because some clients look only there
//	tested NAMESPACE WHERE          the advertised namespace is not an IQ; WHERE names its test
//	unadvertised XEP WHERE          docs/doap.xml lists the XEP, which has nothing in service discovery; WHERE names its test
//	# comment
type discoRows struct {
	specs        map[string]string // "" for none
	requests     map[string]discoRequest
	accountOnly  map[string]bool
	tested       map[string]string
	unadvertised map[string]string
}

type discoRequest struct{ typ, payload string }

func readDiscoRows(t *testing.T) discoRows {
	t.Helper()
	r := discoRows{map[string]string{}, map[string]discoRequest{}, map[string]bool{}, map[string]string{}, map[string]string{}}
	seen := map[string]string{}
	for name, text := range readFiles(t, "../../../[a-z]*/**/testdata/disco.txt") {
		for _, line := range lines(text) {
			word, rest, _ := strings.Cut(line, " ")
			key, value, _ := strings.Cut(rest, " ")
			if other := seen[word+" "+key]; other != "" {
				t.Fatalf("%s and %s both have %s %s", name, other, word, key)
			}
			seen[word+" "+key] = name
			typ, payload, _ := strings.Cut(value, " ")
			switch {
			case word == "spec" && value != "":
				r.specs[key] = strings.TrimPrefix(value, "none")
			case word == "request" && payload != "":
				r.requests[key] = discoRequest{typ, payload}
			case word == "account-only" && key != "":
				r.accountOnly[key] = true
			case word == "tested" && value != "":
				r.tested[key] = value
			case word == "unadvertised" && value != "":
				r.unadvertised[key] = value
			default:
				t.Fatalf("%s: invalid line %q; see discoRows", name, line)
			}
		}
	}
	return r
}

// stanzaNamespaces returns the values of the constants stanza.NS*, by name.
func stanzaNamespaces(t *testing.T) map[string]string {
	t.Helper()
	all, constant := map[string]string{}, regexp.MustCompile(`(NS\w+) += "([^"]+)"`)
	for _, source := range readFiles(t, "../../../router/stanza/*.go") {
		for _, m := range constant.FindAllStringSubmatch(source, -1) {
			all[m[1]] = m[2]
		}
	}
	return all
}

// readFiles returns the contents of the files that match a pattern, by name.
func readFiles(t *testing.T, pattern string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, name := range glob(t, pattern) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all[name] = string(text)
	}
	return all
}

// glob returns the files that match a pattern, in which "**" stands for one to four folders.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	names, err := filepath.Glob(strings.Replace(pattern, "**", "*", 1))
	for depth := 1; depth < 4 && strings.Contains(pattern, "**"); depth++ {
		deeper, _ := filepath.Glob(strings.Replace(pattern, "**", "*"+strings.Repeat("/*", depth), 1))
		names = append(names, deeper...)
	}
	if err != nil || len(names) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return names
}
