package cisco

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/internal/format/text"
	"muster/internal/migrate"
)

// headBytes is how much of a file is searched for its header.
const headBytes = 64 << 10

var errUnknownFile = errors.New("no header row of tc_rooms, tc_users, tc_msgarchive, jm or aft_log, and no contacts")

// maxUploads bounds the open files of one import.
const maxUploads = 100

// file is an export, which is read several times.
type file struct {
	name string
	open func() (io.ReadCloser, error)
}

func fileAt(path string) file {
	return file{path, func() (io.ReadCloser, error) { return os.Open(path) }}
}

// AddUpload adds an export, which it stores below dir until Close.
func (s *Sources) AddUpload(content io.Reader, dir, name string) error {
	f, err := migrate.NamelessFile(dir)
	if err != nil {
		return err
	}
	s.uploads = append(s.uploads, f)
	size, err := io.Copy(f, io.LimitReader(content, migrate.MaxUpload-s.uploaded+1))
	if err != nil {
		return invalid("the upload of %s was interrupted, or the node's disk is full", name)
	}
	if s.uploaded += size; s.uploaded > migrate.MaxUpload || len(s.uploads) > maxUploads {
		return invalid("the exports exceed 1 GiB or %d files: copy them to a node and run `muster cisco import`", maxUploads)
	}
	return s.addFile(file{name, func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(f, 0, size)), nil }})
}

// Close deletes the uploads.
func (s *Sources) Close() {
	for _, f := range s.uploads {
		_ = f.Close() // its content is not needed
	}
	s.uploads = nil
}

// AddFiles adds a CSV file, or those of a directory. Files are recognized by their content.
func (s *Sources) AddFiles(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return invalid("cannot read the source: %v", err)
	case info.Mode().IsRegular():
		return s.addFile(fileAt(path))
	case !info.IsDir():
		return invalid("%s is not a regular file; an export is read several times", path)
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return invalid("cannot read the source: %v", err)
	}
	found := false
	for _, e := range entries {
		name := filepath.Join(path, e.Name())
		if e.IsDir() || e.Name()[0] == '.' || !slices.Contains([]string{".csv", ".tsv", ".dsv", ".txt"}, strings.ToLower(filepath.Ext(name))) {
			s.Found = append(s.Found, name+": ignored")
			continue
		}
		if err := s.addFile(fileAt(name)); err != nil {
			return err
		}
		found = true
	}
	if !found {
		return invalid("%s contains no CSV file", path)
	}
	return nil
}

func (s *Sources) addFile(f file) error {
	return s.read(f, func(in *bufio.Reader) error {
		head, _ := in.Peek(headBytes) // an error shows when the file is read
		h, err := findHeader(string(head), append(slices.Clip(tables), reportTable)...)
		switch {
		case err == nil && h.table == reportTable:
			s.Found = append(s.Found, f.name+": ignored")
			return nil
		case err == nil:
			s.add(f.name, h.table, s.csvScanner(f, h))
		case errors.Is(err, errUnknownFile) && isContactExport(head):
			s.contacts, s.Found = append(s.contacts, f), append(s.Found, f.name+": non-presence contacts")
		case errors.Is(err, errUnknownFile) && rosterExport.Match(head):
			s.rosters, s.Found = append(s.rosters, f), append(s.Found, f.name+": contact lists")
		case errors.Is(err, errUnknownFile) && bytes.Contains(head, []byte{0}):
			return invalid("%s is compressed or not in UTF-8: export it as uncompressed CSV in UTF-8, or name its encoding, such as --encoding utf-16le", f.name)
		default:
			return invalid("%s has %v: export the table as uncompressed CSV with all columns and their names, or leave out this file", f.name, err)
		}
		s.Paths = append(s.Paths, f.name)
		return nil
	})
}

// read streams a file as UTF-8. Invalid UTF-8 is passed on, so that readers can name its line.
func (s *Sources) read(f file, use func(*bufio.Reader) error) error {
	content, err := f.open()
	if err != nil {
		return invalid("cannot read the source: %v", err)
	}
	defer content.Close()

	converted, err := text.NewReader(content, s.Encoding)
	if err != nil {
		return invalid("%v", err)
	}
	in := bufio.NewReaderSize(converted, headBytes)
	head, err := in.Peek(headBytes)
	if err != nil && err != io.EOF {
		return invalid("cannot read %s: %v", f.name, err)
	}

	first, _, _ := bytes.Cut(head, []byte("\n"))
	if !bytes.Contains(first, []byte{0}) && bytes.Contains(bytes.TrimSpace(first), []byte("\r")) {
		in = bufio.NewReaderSize(crToLF{in}, headBytes)
	}
	return use(in)
}

// crToLF converts the line endings of classic Mac OS.
type crToLF struct{ io.Reader }

func (r crToLF) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	for i, b := range p[:n] {
		if b == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

func unknownEncoding(where string) error {
	return invalid("%s is not in UTF-8: export it as UTF-8, or name its encoding, such as --encoding windows-1252", where)
}
