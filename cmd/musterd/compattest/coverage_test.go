//go:build compat

package compattest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	continuation = regexp.MustCompile(`\\\n\s*`)
	blockExample = regexp.MustCompile(`(?m)^ *(?:\$ )?((?:\w[^|\n]* \| |xargs .*|bin/)?(?:muster|curl|SELECT) .*)$`)
	codeSpan     = regexp.MustCompile("`((?:muster |curl |SELECT |(?:GET|POST|PUT|PATCH|DELETE) /|/health/|/api/\\w)[^`\n]*)`")
	remarks      = regexp.MustCompile(` +# .*| \[[^]"]*\]`) // comments and optional arguments
	placeholders = regexp.MustCompile(`\b[A-Z][A-Z-]+\b…?|…|\\\{user\\\}`)
)

// localized replaces the manual's IP addresses, paths, names, keys and dates with those of the chapters.
var localized = strings.NewReplacer(
	"192.0.2.", "127.0.2.", "10.2.0.", "127.2.0.", "10.0.0.11,2001:db8::11", "127.0.0.11,::1",
	"ldap1.example.com", "127.0.0.1", "ldap2.example.com", "localhost",
	"ldaps://dc1.example.com,ldaps://dc2.example.com --bind-dn muster@corp.example.com", "ldap://127.0.0.1,ldap://localhost --bind-dn DN",
	"/etc/muster/musterd.yaml", "FILE", "bin/muster --data run/node1/data peer", "muster peer", "bin/muster", "muster",
	" /backup", " backup", " /mnt/", " $HOME/", " /media/", " $HOME/media/", "/srv/", "$HOME/srv/",
	"run2/node1", "run/node3", "example.test", "example.com", "--node im1", "--node node1", "apac", "amer", "reader@", "muster@",
	"warn --node node2", "warn --node node1",
	"--lost node1,", "--lost ", "ssh-ed25519 AAAA...", "KEY", "ssh-ed25519 AAAA…", "KEY", "settings-20270104-091500", "ID",
	"2027-01-18T18:00:00+01:00", "TIME",
	"2027-01-18", "DATE", "2026-03-01", "DATE", "2026-03-02", "DATE", "2026-03-31", "DATE", "2027-03-05T14:29:59", "TIME",
)

// examplesFile starts with the name of the release whose manual it quotes.
const examplesFile = transcripts + "/examples.txt"

// recordExamples lists the commands and requests in the code blocks and code spans of a release's manual.
func recordExamples(t *testing.T, r release) {
	manual := continuation.ReplaceAllString(output(t, "git", "grep", "-h", "", r.commit, "--", "README.md", "docs/operator/*.md"), "")
	var examples []string
	for _, pattern := range []*regexp.Regexp{blockExample, codeSpan} {
		for _, match := range pattern.FindAllStringSubmatch(manual, -1) {
			examples = append(examples, strings.Join(strings.Fields(remarks.ReplaceAllString(match[1], "")), " "))
		}
	}
	slices.Sort(examples)
	write(t, examplesFile, r.name+"\n"+strings.Join(slices.Compact(examples), "\n")+"\n")
}

// examplePattern matches the commands that contain an example. An uppercase word stands for any value.
func examplePattern(example string) *regexp.Regexp {
	first, rest, _ := strings.Cut(regexp.QuoteMeta(localized.Replace(example)), " ")
	if strings.HasPrefix(rest, "/") {
		rest = "(/api)?" + rest
	}
	return regexp.MustCompile(`(?m)` + strings.TrimSpace(first+" "+placeholders.ReplaceAllString(rest, `\S+`)) + `($|[ "'?;)])`)
}

func TestCoverage(t *testing.T) {
	if *record {
		t.Skip("the transcripts are being recorded")
	}
	needed := map[string]bool{} // by example that is left out
	for paragraph := range strings.SplitSeq(read(t, transcripts+"/left-out.txt"), "\n\n") {
		if !strings.HasPrefix(paragraph, "# ") {
			t.Errorf("left-out.txt gives no reason for %s", paragraph)
		}
		for _, example := range lines(paragraph)[1:] {
			needed[example] = false
		}
	}

	examples := lines(read(t, examplesFile))
	if latest := latestRelease(t).name; examples[0] != latest {
		t.Fatalf("release %s has no transcript; run go test -tags compat ./cmd/musterd/compattest -record", latest)
	}
	commands := recordedCommands(t)
	for _, example := range examples[1:] {
		if examplePattern(example).MatchString(commands) {
			continue
		}
		if _, listed := needed[example]; !listed {
			t.Errorf("neither in a chapter nor in left-out.txt: %s", example)
		}
		needed[example] = true
	}

	for example, is := range needed {
		if !is {
			t.Errorf("stale entry in left-out.txt: %s", example)
		}
	}
}

// recordedCommands returns the recorded steps, one on each line, and checks that each has a usable result.
func recordedCommands(t *testing.T) string {
	var commands []string
	for _, file := range chapters(t) {
		for _, s := range readChapter(t, file) {
			if s.prompt == setup {
				continue
			}
			expectedFailure := s.fails && s.result != ""
			if !succeeded(s.result) && !expectedFailure {
				t.Errorf("%s:%d: no successful result; record it with -record", file, s.line)
			}
			commands = append(commands, s.command)
		}
	}
	return strings.Join(commands, "\n")
}
