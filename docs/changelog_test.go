package docs

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const actionRequired = "Action required"

// maxSteps bounds "Action required" from release 2.1 on, so that administrators read it.
const maxSteps = 10

// changelogHeadings returns the headings that a release may have, in their order.
func changelogHeadings(version string) []string {
	if strings.HasPrefix(version, "1.") {
		return []string{"Security fixes", "Data safety fixes", actionRequired, "Added", "Other fixes"}
	}
	return []string{actionRequired, "Security fixes", "Data safety fixes", "Added", "Other fixes"}
}

// unsortedReleases predate the headings.
var unsortedReleases = []string{"1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0"}

var (
	releaseTitle = regexp.MustCompile(`^(\d+\.\d+\.\d+)( \(unreleased\))?$`)
	listItem     = regexp.MustCompile(`(?m)^ *(-|\d+\.) `)
	releaseRow   = regexp.MustCompile(`(?m)^\| \d+ \| [0-9a-f]{7,40} \| (\d+\.\d+\.\d+) \|`)
)

// TestChangelog: the upgrade page sends administrators to "Action required" of each release, so it must be there.
func TestChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	releases, err := os.ReadFile("releases.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, problem := range changelogProblems(string(changelog), string(releases)) {
		t.Errorf("CHANGELOG.md: %s", problem)
	}
}

func TestChangelogProblems(t *testing.T) {
	const (
		releases = "| 8 | 91f552d1 | 1.8.0 | 1 to 8 |\n"
		released = "## 1.8.0\n"
		actions  = "### Action required\n- Act.\n"
		added    = "### Added\n- A feature.\n"
	)
	for _, tc := range []struct{ name, changelog, want string }{
		{"sorted", released + actions + added, ""},
		{"empty unreleased version", "## 1.9.0 (unreleased)\n\n" + released + actions, ""},
		{"unreleased version without actions", "## 1.9.0 (unreleased)\n" + added + released + actions, ""},
		{"release before the headings", released + actions + "## 1.5.0\n- A feature.\n", ""},
		{"bullet outside a heading", released + "- A fix.\n" + actions, "text outside a heading"},
		{"unknown heading", released + actions + "### Changed\n- A fix.\n", `unknown heading "Changed"`},
		{"wrong order", released + added + actions, `"Action required" is repeated or out of order`},
		{"repeated heading", released + actions + actions, `"Action required" is repeated or out of order`},
		{"empty heading", released + actions + "### Added\n", `"Added" has no bullet`},
		{"numbered steps", "## 2.1.0\n### Action required\n1. Act.\n" + released + actions, ""},
		{"too many steps", "## 2.1.0\n" + actions + strings.Repeat("- Act.\n", maxSteps) + released + actions, "has 11 steps"},
		{"release without actions", released + added, `lacks "Action required"`},
		{"malformed title", "## 1.9\n" + released + actions, `"1.9" must be`},
		{"release still called unreleased", "## 1.8.0 (unreleased)\n" + actions, `"1.8.0" is missing`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			problems := changelogProblems("# Changelog\n"+tc.changelog, releases)

			if tc.want == "" && len(problems) > 0 {
				t.Errorf("got %q, want no problem", problems)
			}
			if tc.want != "" && (len(problems) != 1 || !strings.Contains(problems[0], tc.want)) {
				t.Errorf("got %q, want one problem with %q", problems, tc.want)
			}
		})
	}
}

// changelogProblems checks the sections of a changelog, and that each release in the table of releases.md has one.
func changelogProblems(changelog, releases string) []string {
	var problems, titles []string
	for _, section := range strings.Split(changelog, "\n## ")[1:] {
		title, _, _ := strings.Cut(section, "\n")
		titles = append(titles, title)

		match := releaseTitle.FindStringSubmatch(title)
		if match == nil {
			problems = append(problems, fmt.Sprintf("the title %q must be VERSION or VERSION (unreleased)", title))
			continue
		}

		version, released := match[1], match[2] == ""
		if slices.Contains(unsortedReleases, version) {
			continue
		}
		for _, problem := range headingProblems(strings.TrimPrefix(section, title), changelogHeadings(version), released) {
			problems = append(problems, version+": "+problem)
		}

		limited := !strings.HasPrefix(version, "1.") && version != "2.0.0"
		if steps := countSteps(section); limited && steps > maxSteps {
			problems = append(problems, fmt.Sprintf("%s: %q has %d steps, but may have %d", version, actionRequired, steps, maxSteps))
		}
	}

	rows := releaseRow.FindAllStringSubmatch(releases, -1)
	if len(rows) == 0 {
		problems = append(problems, "releases.md lists no release")
	}
	for _, row := range rows {
		if title := row[1]; !slices.Contains(titles, title) {
			problems = append(problems, fmt.Sprintf("the section %q is missing, although releases.md lists it", title))
		}
	}
	return problems
}

func countSteps(section string) int {
	_, actions, _ := strings.Cut(section, "\n### "+actionRequired+"\n")
	actions, _, _ = strings.Cut(actions, "\n### ")
	return len(listItem.FindAllString(actions, -1))
}

// headingProblems checks the text that follows the title of one release.
func headingProblems(text string, headings []string, released bool) []string {
	var problems []string
	parts := strings.Split(text, "\n### ")
	if strings.TrimSpace(parts[0]) != "" {
		problems = append(problems, "there is text outside a heading")
	}

	previous, hasActions := -1, false
	for _, part := range parts[1:] {
		heading, _, _ := strings.Cut(part, "\n")
		position := slices.Index(headings, heading)
		switch {
		case position < 0:
			problems = append(problems, fmt.Sprintf("unknown heading %q: use one of %q", heading, headings))
		case position <= previous:
			problems = append(problems, fmt.Sprintf("%q is repeated or out of order: follow %q", heading, headings))
		case !listItem.MatchString(part):
			problems = append(problems, fmt.Sprintf("%q has no bullet", heading))
		}

		previous = max(previous, position)
		hasActions = hasActions || heading == actionRequired
	}

	if released && !hasActions {
		problems = append(problems, fmt.Sprintf("the release lacks %q", actionRequired))
	}
	return problems
}
