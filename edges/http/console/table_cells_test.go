package console

import (
	"strings"
	"testing"
)

func TestCellsAreEscaped(t *testing.T) {
	const bad, escaped = `"><b>`, "&#34;&gt;&lt;b&gt;"
	v := &view{}

	result := block{Columns: []string{bad, bad, bad}}.Cells(v, []cell{{Text: bad}, {Text: bad, URL: bad}, {Text: bad, Icon: "ok"}})
	report := reportPage{Kind: "settings"}.Cells(v, []string{bad, bad})
	if html := string(result + report); strings.Contains(html, "<b>") || strings.Count(html, escaped) != 8 {
		t.Error(html)
	}
}
