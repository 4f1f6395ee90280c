package yamlerror

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestExplain(t *testing.T) {
	for text, want := range map[string]string{
		"```yaml\na: b\n```":     "line 1 is a Markdown code fence",
		"a:\n\tb: c":             "line 2 is indented with a tab",
		"a: b\nc:\u00a0d\ne: f":  "line 2 has a no-break space",
		"a: {user}@example.test": "in quotes",
	} {
		if got := Explain(text, yaml.Unmarshal([]byte(text), new(yaml.Node))); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}
