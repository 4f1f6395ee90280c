package manual

import (
	"bytes"
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tables "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// referenceFolder has the generated tables, in which each alarm, setting and metric is a section of its own.
const referenceFolder = "reference"

// Page is a rendered Markdown file.
type Page struct {
	Path     string
	Title    string
	HTML     template.HTML
	Sections []Section
	Links    []string // targets of its relative links and pictures, from the manual's root; also those outside of it

	anchors map[string]bool
}

// Section is the text from one heading to the next, or a named row of a reference table.
type Section struct {
	Title  string
	Anchor string
	Level  int // of the heading; 0 for a row

	text  string   // without markup
	lower string   // text in lower case
	words []string // see stemsOf
}

func render(files fs.FS, name string, source []byte) (*Page, error) {
	document := parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)

	page := &Page{Path: name, Title: name, anchors: map[string]bool{}}
	for _, node := range descendants(document) {
		page.adapt(files, node, source)
	}
	page.divide(document, source)

	// The default alignment is an inline style, which the console's Content-Security-Policy forbids.
	table := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))
	var out bytes.Buffer
	if err := html.New(html.WithExtensions(table)).Render(&out, source, document); err != nil {
		return nil, err
	}
	page.HTML = template.HTML(out.String())
	return page, nil
}

// adapt prepares a node for the console.
func (p *Page) adapt(files fs.FS, node ast.Node, source []byte) {
	switch node := node.(type) {
	case *ast.Image:
		p.addLink(node.Destination.Value(source))
	case *ast.Link:
		file := p.addLink(node.Destination.Value(source))
		if file != "" && !exists(files, file) { // such as a page for developers
			unwrap(node)
		}
	case *ast.RawHTML: // an XML element in a sentence
		element := text.NewSingleLineValue(node.Value.Str(source), text.IdentityDecoder)
		node.Parent().ReplaceChild(node, ast.NewText(element))
	case *tables.Table: // a wide one must scroll by keyboard
		setAttribute(node, "tabindex", "0")
	}
}

// addLink records a relative link and returns the path of its file. For a URL, it returns "".
func (p *Page) addLink(destination string) string {
	if strings.Contains(destination, ":") {
		return ""
	}

	relative, _, _ := strings.Cut(destination, "#")
	file := p.Path
	if relative != "" {
		file = path.Join(path.Dir(p.Path), relative)
	}

	p.Links = append(p.Links, file+destination[len(relative):])
	return file
}

// divide finds the page's title and sections, and gives each section an anchor.
func (p *Page) divide(document ast.Node, source []byte) {
	heading := -1 // index of the last heading's section
	for _, node := range descendants(document) {
		switch node := node.(type) {
		case *ast.Heading:
			title := plain(node, source)
			heading = len(p.Sections)
			p.Sections = append(p.Sections, Section{Title: title, Anchor: p.addAnchor(node, slug(title)), Level: node.Level})
		case *ast.Paragraph, *ast.CodeBlock, *tables.TableRow:
			content := plain(node, source)
			if name := p.rowName(node, source); name != "" {
				kind, _, _ := strings.Cut(name, "/") // node-down/NODE
				p.Sections = append(p.Sections, Section{Title: name, Anchor: p.addAnchor(node, kind), text: content})
				labelCells(node, source)
			} else if heading >= 0 {
				p.Sections[heading].text += content + " "
			}
		}
	}

	for i, section := range p.Sections {
		p.Sections[i].lower = strings.ToLower(section.text)
		p.Sections[i].words = stemsOf(section.text)
	}
	if len(p.Sections) > 0 {
		p.Title = p.Sections[0].Title
	}
}

// rowName returns the name that a row of a reference table defines. For a flag's row or any other node, it returns "".
func (p *Page) rowName(node ast.Node, source []byte) string {
	if path.Dir(p.Path) != referenceFolder || node.Kind() != tables.KindTableRow {
		return ""
	}
	code, ok := node.FirstChild().FirstChild().(*ast.CodeSpan)
	if !ok {
		return ""
	}

	name := plain(code, source)
	if strings.IndexFunc(name, unicode.IsLower) != 0 || strings.Contains(name, " ") {
		return ""
	}
	return name
}

// labelCells gives a row's cells the names of their columns, which a narrow screen shows beside them.
func labelCells(row ast.Node, source []byte) {
	header := row.Parent().PreviousSibling()
	column := header.FirstChild()
	for cell := row.FirstChild(); cell != nil && column != nil; cell = cell.NextSibling() {
		setAttribute(cell, "data-name", plain(column, source))
		column = column.NextSibling()
	}
}

// addAnchor gives a node an ID, with a number if the page already has that name.
func (p *Page) addAnchor(node ast.Node, name string) string {
	anchor := name
	for n := 1; p.anchors[anchor]; n++ {
		anchor = fmt.Sprintf("%s-%d", name, n)
	}

	p.anchors[anchor] = true
	setAttribute(node, "id", anchor)
	return anchor
}

func setAttribute(node ast.Node, name, value string) {
	node.SetAttribute(name, text.NewMultiLineValue(value, text.IdentityDecoder))
}

func slug(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', isWordRune(r):
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

// plain returns a node's text without markup, on one line.
func plain(root ast.Node, source []byte) string {
	var b strings.Builder
	for _, node := range descendants(root) {
		switch node := node.(type) {
		case *ast.Text:
			b.WriteString(node.Value.Value(source))
			if node.SoftLineBreak() || node.HardLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(node.Value.Value(source))
		case *ast.CodeBlock:
			b.Write(node.Value.Bytes(source))
		case *tables.TableCell:
			if node != root && node.PreviousSibling() != nil {
				b.WriteString(" · ")
			}
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// descendants returns a node and all below it in document order, so that the caller may change the tree.
func descendants(root ast.Node) []ast.Node {
	all := []ast.Node{root}
	for child := root.FirstChild(); child != nil; child = child.NextSibling() {
		all = append(all, descendants(child)...)
	}
	return all
}

// unwrap replaces a node with its children.
func unwrap(node ast.Node) {
	parent := node.Parent()
	for node.HasChildren() {
		parent.InsertBefore(node, node.FirstChild())
	}
	parent.RemoveChild(node)
}
