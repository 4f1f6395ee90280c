package console

import (
	"html/template"
	"strings"
)

// Reports and the results of operations have thousands of cells, for which a template takes ten times as long.

// Cells renders a row of an operation's result.
func (b block) Cells(v *view, row []cell) template.HTML {
	var html strings.Builder
	for i, c := range row {
		content := template.HTMLEscapeString(c.Text)
		if c.Icon != "" && i > 0 {
			content = string(v.State(c.Icon, c.Text))
		} else if c.URL != "" { // a path of the console, with its parts escaped
			content = `<a href="` + template.HTMLEscapeString(c.URL) + `">` + content + "</a>"
		}
		writeCell(&html, i, v.Wrap(c.Text), ` data-name="`+template.HTMLEscapeString(b.Columns[i])+`"`, content)
	}
	return template.HTML(html.String())
}

// Cells renders a row of a report.
func (p reportPage) Cells(v *view, row []string) template.HTML {
	var html strings.Builder
	for i, text := range row {
		content := template.HTMLEscapeString(text)
		if p.Kind == "settings" && i > 0 {
			content = `<span class="anywhere">` + template.HTMLEscapeString(v.Short(text)) + "</span>"
		}
		writeCell(&html, i, v.Wrap(text), "", content)
	}
	return template.HTML(html.String())
}

// writeCell makes the first column the row's heading, without the attributes. Its arguments are HTML.
func writeCell(html *strings.Builder, column int, class, attributes, content string) {
	if column == 0 {
		html.WriteString(`<th scope="row" class="` + class + `">` + content + "</th>")
		return
	}
	html.WriteString(`<td class="` + class + `"` + attributes + ">" + content + "</td>")
}
