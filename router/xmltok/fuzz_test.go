package xmltok

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// seeds is the corpus that every fuzz target begins with.
func seeds(f *testing.F) {
	for _, c := range rejections {
		if len(c.in) < 1000 {
			f.Add([]byte(c.in))
		}
	}
	for _, s := range []string{
		chat, `<presence/>`, `<a xmlns:p='u:1' xmlns='u:0'><p:b p:x='1' y="2"><c xmlns=''/></p:b>t&amp;x<![CDATA[<]]>]]&gt;</a>`,
		"<a b='1\n2&#10;3'>\r\n\r<é/>😀</a>", `<iq type='set' id='1'><query xmlns='jabber:iq:roster'><item jid='a@b'/></query></iq>`,
		"<a xmlns='\r' xmlns:p='\t' p:x='1'/>", `<a xmlns:p='xmlns' p:x='1'/>`, `<a xmlns='&#13;' xmlns:p='&#9;' p:x='&#10;'/>`,
	} {
		f.Add([]byte(s))
	}
}

// encoding/xml must parse every input that the decoder accepts, and its canonical form, to the same tree.
func FuzzAgainstStandardLibrary(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, in []byte) {
		item, err := Parse(in, nil)
		if err != nil {
			if !errors.As(err, new(*Error)) {
				t.Fatalf("%T %v", err, err)
			}
			return
		}
		canonical := item.AppendTo(nil, nsClient)

		want, err := standardTree(in, normalised)
		if err != nil {
			t.Fatalf("encoding/xml refuses what we take: %v", err)
		}
		got, err := standardTree(canonical, normalised)
		if err != nil || got != want {
			t.Fatalf("standard tree of %s: %v\n%s\nwant\n%s", canonical, err, got, want)
		}

		want, err = standardTree(canonical, unchanged)
		if err != nil {
			t.Fatal(err)
		}
		got, err = readerTree(canonical)
		if err != nil || got != want {
			t.Fatalf("own tree of %s: %v\n%s\nwant\n%s", canonical, err, got, want)
		}
	})
}

// Canonicalization must be idempotent.
func FuzzRoundTrip(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, in []byte) {
		first, err := Parse(in, nil)
		if err != nil {
			return
		}
		canonical := first.AppendTo(nil, nsClient)
		second, err := Parse(canonical, unlimited)
		if err != nil {
			t.Fatalf("our own form is refused: %v\n%s", err, canonical)
		}
		if again := second.AppendTo(nil, nsClient); !bytes.Equal(again, canonical) || !bytes.Equal(first.Inner, second.Inner) {
			t.Fatalf("changed:\n%s\n%s", canonical, again)
		}
		children, err := AppendChildren(nil, first.Inner, first.Space)
		if err != nil || fmt.Sprint(children) != fmt.Sprint(first.Children) {
			t.Fatalf("children %v %v, want %v", children, err, first.Children)
		}
	})
}

// The result must not depend on how the input is split into chunks.
func FuzzPieces(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, in []byte) {
		if len(in) > 2000 {
			return
		}
		in = append([]byte(header), in...)
		whole, wholeErr := feed(NewDecoder(nil), string(in), len(in))
		for _, size := range []int{1, 2, 3, 5, 11} {
			d := NewDecoder(nil)
			pieces, err := feed(d, string(in), size)
			a, b := strings.Join(dropRepeated(whole), "\n"), strings.Join(dropRepeated(pieces), "\n")
			late := err == nil && d.Pending() > 0 // an unfinished tag is looked at again only when it may be complete
			if a != b || !late && fmt.Sprint(err) != fmt.Sprint(wholeErr) {
				t.Fatalf("in pieces of %d: %v\n%s\nwhole: %v\n%s", size, err, b, wholeErr, a)
			}
		}
	})
}

// The readers of canonical XML must not panic on arbitrary input.
func FuzzReader(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, in []byte) {
		if children, err := AppendChildren(nil, in, nsClient); err == nil {
			for _, c := range children {
				if c.Start < 0 || c.End <= c.Start || c.End > len(in) {
					t.Fatalf("child %+v of %d bytes", c, len(in))
				}
			}
		}
		r := NewReader(in, nsClient)
		for n := 0; ; n++ {
			if _, err := r.Next(); err != nil {
				break
			}
			if n > 2*len(in) {
				t.Fatal("the reader does not advance")
			}
		}
	})
}

// standardTree renders what encoding/xml reads, where jabber:client is the default namespace in scope.
// It passes attribute values and namespaces through value.
func standardTree(b []byte, value func(string) string) (string, error) {
	const open, end = `<root xmlns="` + nsClient + `">`, `</root>`
	b = bytes.TrimSpace(bytes.TrimPrefix(b, []byte("\uFEFF")))
	if bytes.HasPrefix(b, []byte("<?xml")) {
		_, b, _ = bytes.Cut(b, []byte("?>"))
	}
	document := open + string(b) + end
	d := xml.NewDecoder(strings.NewReader(document))
	prefixed := xml.NewDecoder(strings.NewReader(document)) // Token confuses the prefix xmlns with a namespace of that name
	tree := &strings.Builder{}
	for {
		tok, err := d.Token()
		if err == io.EOF {
			return inRoot(tree.String()), nil
		}
		if err != nil {
			return "", err
		}
		raw, err := prefixed.RawToken()
		if err != nil {
			return "", err
		}

		switch tok := tok.(type) {
		case xml.StartElement:
			fmt.Fprintf(tree, "<{%s}%s", value(tok.Name.Space), tok.Name.Local)
			for i, a := range tok.Attr {
				name := raw.(xml.StartElement).Attr[i].Name
				if name.Space != "xmlns" && name != (xml.Name{Local: "xmlns"}) {
					fmt.Fprintf(tree, " {%s}%s=%q", value(a.Name.Space), a.Name.Local, value(a.Value))
				}
			}
			tree.WriteString(">")
		case xml.EndElement:
			tree.WriteString("</>")
		case xml.CharData:
			fmt.Fprintf(tree, "%s", quoted(string(tok)))
		}
	}
}

// quoted escapes text so that adjacent pieces can be concatenated.
func quoted(s string) string {
	q := fmt.Sprintf("%q", s)
	return strings.ReplaceAll(q[1:len(q)-1], "<", `\<`)
}

// normalised undoes the one difference: encoding/xml does not normalise white space in attribute values.
// XML 1.0 section 3.3.3 requires that for namespace declarations too.
func normalised(s string) string {
	return strings.NewReplacer("\n", " ", "\t", " ", "\r", " ").Replace(s)
}

func unchanged(s string) string { return s }

func inRoot(tree string) string {
	tree = strings.TrimSuffix(strings.TrimPrefix(tree, "<{"+nsClient+"}root>"), "</>")
	return strings.TrimSpace(tree)
}

// readerTree renders what our Reader reads.
func readerTree(b []byte) (string, error) {
	r := NewReader(b, nsClient)
	tree := &strings.Builder{}
	for {
		tok, err := r.Next()
		if err == io.EOF {
			return tree.String(), nil
		}
		if err != nil {
			return "", err
		}
		switch tok.Kind {
		case StartTag:
			fmt.Fprintf(tree, "<{%s}%s", tok.Space, tok.Local)
			for _, a := range tok.Attrs {
				fmt.Fprintf(tree, " {%s}%s=%q", a.Space, a.Local, a.Value)
			}
			tree.WriteString(">")
		case EndTag:
			tree.WriteString("</>")
		case Text:
			tree.WriteString(quoted(tok.Text))
		}
	}
}
