package migrate

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"muster/internal/fault"
)

// maxIncludes is how many included files one XEP-0227 file may lead to, and maxIncludeDepth how deeply they may nest.
const (
	maxIncludes     = 1_000_000
	maxIncludeDepth = 5
)

func isPIE(space string) bool { return space == nsPIE || space == nsPIEOld }

// pie reads XEP-0227 files.
type pie struct {
	source   *Source
	out      *stream
	host     string
	included int
	users    int
}

func (s *Source) readPIE(out *stream) error {
	for _, name := range s.paths {
		if err := (&pie{source: s, out: out}).file(name, 0); err != nil {
			return err
		}
	}
	return nil
}

// readXML calls visit for the root element of a file.
func (s *Source) readXML(name string, visit func(*xmlFile, *xml.StartElement) error) error {
	return s.with(name, func(r io.Reader) error {
		f := newXMLFile(r)
		err := f.each(func(root *xml.StartElement) error { return visit(f, root) })
		if known := new(fault.Error); err != nil && !errors.As(err, &known) {
			return &fault.Error{Code: fault.BadRequest, Op: "user.import", Subject: name, Text: name + " is not valid XML: " + err.Error(), Err: err}
		}
		return err
	})
}

func (p *pie) file(name string, depth int) error {
	var visit func(*xmlFile, *xml.StartElement) error
	visit = func(f *xmlFile, el *xml.StartElement) error {
		children := func() error { return f.each(func(child *xml.StartElement) error { return visit(f, child) }) }
		switch {
		case p.out.ctx.Err() != nil:
			return p.out.ctx.Err()
		case el.Name.Local == "include" && el.Name.Space == nsInclude:
			return p.include(name, attr(el, "href"), depth+1)
		case !isPIE(el.Name.Space):
		case el.Name.Local == "user":
			p.users++
			return p.user(f, el)
		case el.Name.Local == "host":
			defer func(outer string) { p.host = outer }(p.host)
			p.host = attr(el, "jid")
			return children()
		case el.Name.Local == "server-data":
			return children()
		case !holdsAccounts(el): // it may wrap users
			before := p.users
			if err := children(); err != nil || p.users > before {
				return err
			}
		}
		p.out.unknown(name, el, "<host> and <user> in the namespace "+nsPIE)
		return nil
	}
	return p.source.readXML(name, visit)
}

// holdsAccounts reports whether an element is a user or a host, apart from its letter case and namespace.
func holdsAccounts(el *xml.StartElement) bool {
	return strings.EqualFold(el.Name.Local, "user") || strings.EqualFold(el.Name.Local, "host")
}

// unknown reports an element of a file that is outside any account. It counts as a skipped account if it resembles one.
func (s *stream) unknown(file string, el *xml.StartElement, expected string) {
	in := inOther
	if holdsAccounts(el) || isPIE(el.Name.Space) && attr(el, "name") != "" {
		in.kind = Accounts
	}
	s.skip(in, fmt.Sprintf("<%s xmlns='%s'> in %s", el.Name.Local, el.Name.Space, file), "unknown element; expected "+expected+" (names are case-sensitive)")
}

func (p *pie) include(from, href string, depth int) error {
	if p.included++; depth > maxIncludeDepth || p.included > maxIncludes {
		return invalid(from, "the files include each other")
	}
	if !fs.ValidPath(path.Clean(href)) {
		return invalid(from, "the file includes "+href+", which is not in the same directory")
	}
	name := path.Join(path.Dir(from), href)
	info, err := fs.Stat(p.source.files, name)
	if err != nil {
		return invalid(from, "the file includes "+href+", which is missing: import the whole directory, or a ZIP archive of it")
	}
	if p.out.stage == accountStage {
		p.source.more.Add(info.Size() * int64(len(stages)))
	}
	return p.file(name, depth)
}

// Where the children of a user element belong, by their name or that of their namespace and name.
var (
	pieElements = map[string]section{"scram-credentials": inCredentials, "vCard": inVCard, "presence": inRequests, "prefs": inPreferences, "jabber:iq:privacy query": inPrivacy,
		NSAccount + " account": inAccount, NSAccount + " data": inData}
	pieLists = map[string]section{"offline-messages": inOffline, "archive": inArchive, "blocklist": inBlocklist, "jabber:iq:roster query": inRoster, "jabber:iq:private query": inPrivate}
)

func sectionOf(table map[string]section, name xml.Name) (section, bool) {
	if in, ok := table[name.Local]; ok {
		return in, true
	}
	in, ok := table[name.Space+" "+name.Local]
	return in, ok
}

func (p *pie) user(f *xmlFile, user *xml.StartElement) error {
	owner := attr(user, "name") + "@" + p.host
	p.out.asOf = ""
	p.out.account(owner, attr(user, "password"))
	add := func(in section, el *xml.StartElement) error {
		if in.stage != p.out.stage {
			return nil
		}
		element, refusal, err := f.copy(el)
		if err == nil {
			p.out.add(owner, in, element, refusal)
			err = p.out.ctx.Err()
		}
		return err
	}
	err := f.each(func(el *xml.StartElement) error {
		if in, ok := sectionOf(pieLists, el.Name); ok {
			return f.each(func(item *xml.StartElement) error { return add(in, item) })
		}
		if in, ok := sectionOf(pieElements, el.Name); ok {
			if in == inAccount {
				p.out.asOf = attr(el, "as-of")
			}
			return add(in, el)
		}
		if el.Name.Local != "pubsub" {
			return add(inOther, el)
		}
		return f.each(func(child *xml.StartElement) error {
			switch child.Name.Local {
			case "items":
				in := inItems(attr(child, "node"))
				return f.each(func(item *xml.StartElement) error { return add(in, item) })
			case "configure":
				return add(inNodes, child)
			}
			return add(inNodeAccess, child)
		})
	})
	if err == nil {
		p.out.flush(owner)
	} else {
		delete(p.out.pieces, owner)
	}
	return err
}
