package main

import (
	"encoding/xml"
	"fmt"
	"strings"

	"muster/feature/transfer"
	"muster/internal/fault"
)

// pieces cuts an account into what one request may hold.
type pieces struct {
	r     *accountReader
	piece transfer.Piece
	text  strings.Builder
	open  string // the elements in which the last ones stand
	close string
}

// maxElement is more than any server lets a client store in one element, in bytes.
const maxElement = 2 << 20

// children takes the children of an element whose start and end are written as open and close.
func (p *pieces) children(d *xml.Decoder, open, close, scope string) error {
	for {
		token, err := d.Token()
		if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.EndElement:
			return nil
		case xml.StartElement:
			switch {
			case open == "" && stageOf(t.Name.Local) != p.r.stage:
				err = d.Skip()
			case t.Name.Local == "offline-messages" || open == "" && t.Name.Local == "archive" || t.Name.Local == "pubsub" || t.Name.Local == "items" || t.Name.Local == "query" && t.Name.Space == "jabber:iq:roster":
				start, end := tags(t, "")
				err = p.children(d, open+start, end+close, t.Name.Space)
			default:
				var b strings.Builder
				if err = write(&b, d, t, scope); err == nil {
					err = p.add(open, close, b.String())
				}
			}
			if err != nil {
				return err
			}
		}
	}
}

// stageOf says when an element of an account is taken.
func stageOf(element string) stage {
	switch element {
	case "scram-credentials", "vCard":
		return making
	case "offline-messages":
		return waiting
	}
	return filling
}

func (p *pieces) add(open, close, text string) error {
	if p.text.Len()+len(text) > pieceBytes && p.text.Len() > 0 {
		if err := p.flush(false); err != nil {
			return err
		}
	}
	if open != p.open {
		p.text.WriteString(p.close + open)
		p.open, p.close = open, close
	}
	p.text.WriteString(text)
	return nil
}

// flush sends what there is; always: even if that is nothing, since the account is to be made.
func (p *pieces) flush(always bool) error {
	p.text.WriteString(p.close)
	p.piece.XML, p.open, p.close = p.text.String(), "", ""
	p.text.Reset()
	if p.piece.XML == "" && !always {
		return nil
	}
	if p.r.stage != making {
		p.piece.Password = ""
	}
	return p.r.send(p.piece)
}

// tags returns an element's start and end; its namespace stands on it unless it is that of the scope.
func tags(t xml.StartElement, scope string) (start, end string) {
	var b strings.Builder
	b.WriteString("<" + t.Name.Local)
	space := t.Name.Space
	if space == nsAccountsOld {
		space = nsAccounts
	}
	if space != scope {
		b.WriteString(" xmlns='" + escaped(space) + "'")
	}
	for _, a := range t.Attr {
		switch a.Name.Space {
		case "":
			if a.Name.Local != "xmlns" {
				fmt.Fprintf(&b, " %s='%s'", a.Name.Local, escaped(a.Value))
			}
		case "xml", "http://www.w3.org/XML/1998/namespace":
			fmt.Fprintf(&b, " xml:%s='%s'", a.Name.Local, escaped(a.Value))
		}
	}
	b.WriteString(">")
	return b.String(), "</" + t.Name.Local + ">"
}

// write copies an element with all that is in it.
func write(b *strings.Builder, d *xml.Decoder, t xml.StartElement, scope string) error {
	start, end := tags(t, scope)
	b.WriteString(start)
	for {
		token, err := d.Token()
		if err != nil {
			return err
		}
		switch inner := token.(type) {
		case xml.CharData:
			_ = xml.EscapeText(b, inner) // a Builder takes all
		case xml.StartElement:
			if err := write(b, d, inner, t.Name.Space); err != nil {
				return err
			}
		case xml.EndElement:
			b.WriteString(end)
			return nil
		}
		if b.Len() > maxElement {
			return fault.New(fault.TooLarge, "user.import", t.Name.Local, "the file has an element "+t.Name.Local+" larger than 2 MB")
		}
	}
}
