// Package migrate reads the exports of other XMPP servers and imports them through the operations of feature/operations/migration.
// Each reader converts its format into one stream: XEP-0227 elements per account, and rooms with their history.
//
// Callers: muster user import and the web console. Invariants: input is parsed and never executed; memory grows with
// the number of accounts, rooms and PEP nodes but not with the archives; every item that is read is counted in the report.
package migrate

import (
	"archive/zip"
	"bufio"
	"bytes"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"

	"muster/internal/fault"
	"muster/internal/format/text"
)

// Format is the format of an export.
type Format string

// The formats.
const (
	Auto     Format = "auto"     // detected from the content
	XEP0227  Format = "xep0227"  // a file, or a directory of files
	Ejabberd Format = "ejabberd" // the output of ejabberdctl dump
	Prosody  Format = "prosody"  // the data directory of the internal storage backend
	Openfire Format = "openfire" // the XML file of the User Import Export plugin
)

// Source is an export that can be read repeatedly, by one import at a time.
type Source struct {
	Format Format

	name       string // for messages
	files      fs.FS
	paths      []string // the files to read; for Prosody, the hosts' directories
	size       int64    // bytes that an import reads, as far as is known beforehand
	more, done atomic.Int64
	closer     io.Closer
}

// Open opens a file, a directory or a ZIP archive. It fails if that is not an export of the format.
func Open(name string, format Format) (*Source, error) {
	info, err := os.Stat(name)
	switch {
	case name == "-":
		return nil, invalid(name, "an export cannot come from standard input, because it is read several times")
	case err != nil:
		return nil, unreadable(name, err)
	case info.IsDir():
		return detect(&Source{name: name, files: os.DirFS(name)}, ".", format)
	case !info.Mode().IsRegular():
		return nil, invalid(name, name+" is not a regular file; an export is read several times")
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, unreadable(name, err)
	}
	s, root := &Source{name: name, files: os.DirFS(filepath.Dir(name)), closer: f}, filepath.Base(name)
	if archive, err := zip.NewReader(f, info.Size()); err == nil {
		s.files, root = archive, "."
	}
	if s, err = detect(s, root, format); err != nil {
		_ = f.Close() // only read
	}
	return s, err
}

// Close releases what Open opened.
func (s *Source) Close() error {
	if s.closer == nil {
		return nil
	}
	return s.closer.Close()
}

func unreadable(name string, err error) error {
	return &fault.Error{Code: fault.BadRequest, Op: "user.import", Subject: name, Text: "cannot read " + name + ": " + err.Error(), Err: err}
}

func invalid(name, text string) error { return fault.New(fault.BadRequest, "user.import", name, text) }

// maxNesting is how many single directories may wrap an export, as in an archive of var/lib/prosody.
const maxNesting = 4

// detect finds the export at or below a path.
func detect(s *Source, root string, want Format) (*Source, error) {
	for range maxNesting {
		info, err := fs.Stat(s.files, root)
		if err != nil {
			return nil, unreadable(s.name, err)
		}
		if !info.IsDir() {
			s.choose([]string{root}, want)
			break
		}
		entries, err := fs.ReadDir(s.files, root)
		if err != nil {
			return nil, unreadable(s.name, err)
		}
		var files, dirs []string
		for _, e := range entries {
			if name := path.Join(root, e.Name()); !e.IsDir() {
				files = append(files, name)
			} else if e.Name() != "__MACOSX" {
				dirs = append(dirs, name)
			}
		}
		if want == Auto || want == Prosody {
			s.findProsody(root, dirs)
		}
		if s.Format == "" {
			s.choose(files, want)
		}
		if s.Format != "" || len(dirs) != 1 {
			break
		}
		root = dirs[0]
	}
	if s.Format == "" {
		if err := checkUnpacked(s.name, s.head(root)); err != nil {
			return nil, err
		}
		return nil, invalid(s.name, s.name+" is not "+expected[want])
	}
	return s, nil
}

var expected = map[Format]string{
	Auto:     "an XEP-0227 export, an ejabberd dump, a Prosody data directory or an Openfire user export",
	XEP0227:  "an XEP-0227 export: expected XML with the root element server-data",
	Ejabberd: "an ejabberd dump: create one with `ejabberdctl dump FILE` (the binary file of `ejabberdctl backup` cannot be read)",
	Prosody:  "a Prosody data directory: expected one subdirectory per host, as in /var/lib/prosody",
	Openfire: "an Openfire user export: expected XML with the root element Openfire",
}

// choose selects the files that have the wanted format, or the format of the first one that has any.
func (s *Source) choose(files []string, want Format) {
	var whole, parts []string
	for _, name := range files {
		format, part := sniff(s.head(name))
		if format == "" || want != Auto && format != want {
			continue
		}
		s.Format, want = format, format
		if part {
			parts = append(parts, name)
		} else {
			whole = append(whole, name)
		}
	}
	if s.paths = whole; len(whole) == 0 { // else the others include them
		s.paths = parts
	}
	for _, name := range s.paths {
		if info, err := fs.Stat(s.files, name); err == nil {
			s.size += info.Size() * int64(len(stages))
		}
	}
}

// sniffBytes is how much of a file is searched for its root element.
const sniffBytes = 64 << 10

// head returns the start of a file.
func (s *Source) head(name string) []byte {
	f, err := s.files.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	head, _ := io.ReadAll(io.LimitReader(f, sniffBytes)) // an error shows when the file is read
	return head
}

// checkUnpacked refuses a compressed file or tar archive by its start.
func checkUnpacked(name string, head []byte) error {
	for _, p := range []struct {
		offset      int
		magic, what string
	}{
		{0, "\x1f\x8b", "compressed with gzip"}, {4, "1AY&SY", "compressed with bzip2"}, {0, "\xfd7zXZ\x00", "compressed with xz"},
		{0, "\x28\xb5\x2f\xfd", "compressed with zstd"}, {257, "ustar\x00", "a tar archive"}, {257, "ustar  \x00", "a tar archive"},
	} {
		if bytes.HasPrefix(head[min(p.offset, len(head)):], []byte(p.magic)) {
			return invalid(name, name+" is "+p.what+" and cannot be imported: unpack it first")
		}
	}
	return nil
}

// CheckTable refuses input that is about to be read as a CSV or Excel file but is packed, or is a server's export.
// It returns a reader of the whole input.
func CheckTable(name string, in io.Reader) (io.Reader, error) {
	buffered := bufio.NewReaderSize(in, sniffBytes)
	head, err := buffered.Peek(sniffBytes)
	if err != nil && err != io.EOF {
		return nil, unreadable(name, err)
	}
	if format, _ := sniff(head); format != "" {
		return nil, invalid(name, name+" is a server's export ("+string(format)+"), not a CSV or Excel file: run `muster user import PATH` on a regular file; "+
			"an export is read several times, so it cannot come from standard input or a pipe")
	}
	if err == io.EOF { // a terminal would wait for a second end of file
		return bytes.NewReader(head), checkUnpacked(name, head)
	}
	return buffered, checkUnpacked(name, head)
}

// sniff returns the format of a file by its start; part is true for a fragment that another XEP-0227 file may include.
func sniff(head []byte) (format Format, part bool) {
	converted, _ := text.Convert(head, "") // UTF-8 is always known
	if bytes.HasPrefix(bytes.TrimLeft(converted, " \r\n"), []byte("{tables,")) {
		return Ejabberd, false
	}
	root, _ := newXMLFile(bytes.NewReader(head)).child()
	switch {
	case root == nil:
	case root.Name.Local == "Openfire" || root.Name.Local == "Wildfire":
		return Openfire, false
	case isPIE(root.Name.Space):
		return XEP0227, root.Name.Local != "server-data"
	}
	return "", false
}

// with reads one of the source's files and counts its bytes as progress.
func (s *Source) with(name string, read func(io.Reader) error) error {
	f, err := s.files.Open(name)
	if err != nil {
		return unreadable(name, err)
	}
	defer f.Close()
	return read(metered{f, &s.done})
}

// percent returns how much of the source the import has read.
func (s *Source) percent() int { return int(min(99, 100*s.done.Load()/max(1, s.size+s.more.Load()))) }

type metered struct {
	io.Reader
	done *atomic.Int64
}

// Read implements io.Reader.
func (m metered) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	m.done.Add(int64(n))
	return n, err
}
