// Package yamlerror explains YAML syntax errors, whose causes are often invisible in an editor.
//
// Callers: the readers of musterd.yaml, the cluster configuration file and the setup file. It never quotes the file.
package yamlerror

import (
	"fmt"
	"regexp"
	"strings"
)

var causes = []struct {
	pattern *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile("(?m)^```"), "is a Markdown code fence: remove it"},
	{regexp.MustCompile(`(?m)^ *\t[ \t]*[^\s#]`), "is indented with a tab: use spaces"},
	{regexp.MustCompile(`(?m)^ *(-|[\w.@-]+:)? *\x{a0}`), "has a no-break space, as in text copied from a web page: type an ordinary space"},
}

// Explain returns the parser's error for a text, followed by its likely cause and remedy.
func Explain(text string, err error) string {
	message := strings.TrimPrefix(err.Error(), "yaml: ")
	for _, c := range causes {
		if at := c.pattern.FindStringIndex(text); at != nil {
			return fmt.Sprintf("%s; line %d %s", message, 1+strings.Count(text[:at[0]], "\n"), c.advice)
		}
	}
	return message + "; check the indentation, and put a value in quotes if it starts with {, [, * or @, or contains a colon and a space"
}
