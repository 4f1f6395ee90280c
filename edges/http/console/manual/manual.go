// Package manual renders a tree of Markdown files as HTML pages, and searches them.
//
// Callers: the web console. Invariants: a page is rendered at its first use, and only once; its HTML has no scripts,
// inline styles or markup from the source; headings have the anchors that GitHub gives them, so a link works in both.
package manual

import (
	"io/fs"
	"path"
	"strings"
	"sync"

	"muster/internal/fault"
)

// Manual is a tree of pages and the files that they link to. It is safe for concurrent use.
type Manual struct {
	files fs.FS

	mu    sync.Mutex
	pages map[string]*Page
}

// New returns the manual in files, which must not change. It reads nothing yet.
func New(files fs.FS) *Manual {
	return &Manual{files: files, pages: map[string]*Page{}}
}

// IsPage reports whether a file is rendered, unlike a picture or an example.
func IsPage(name string) bool { return path.Ext(name) == ".md" }

// File returns a file's contents, or an error with the code fault.NotFound.
func (m *Manual) File(name string) ([]byte, error) {
	b, err := fs.ReadFile(m.files, name)
	if err != nil {
		return nil, &fault.Error{Code: fault.NotFound, Op: "manual.read", Subject: name, Err: err}
	}
	return b, nil
}

// Page returns a rendered page, which the caller must not change. An unknown name has the code fault.NotFound.
func (m *Manual) Page(name string) (*Page, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if page, ok := m.pages[name]; ok {
		return page, nil
	}

	source, err := m.File(name)
	if err != nil {
		return nil, err
	}
	page, err := render(m.files, name, source)
	if err != nil {
		return nil, &fault.Error{Code: fault.Internal, Op: "manual.render", Subject: name, Err: err}
	}

	m.pages[name] = page
	return page, nil
}

// Pages returns all pages, ordered by path.
func (m *Manual) Pages() ([]*Page, error) {
	var all []*Page
	err := fs.WalkDir(m.files, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !IsPage(name) {
			return err
		}

		page, err := m.Page(name)
		if err != nil {
			return err
		}
		all = append(all, page)
		return nil
	})
	return all, err
}

// Has reports whether a target exists. A target is a file's path, optionally with # and an anchor.
func (m *Manual) Has(target string) bool {
	name, anchor, _ := strings.Cut(target, "#")
	if anchor == "" {
		return exists(m.files, name)
	}

	page, err := m.Page(name)
	return err == nil && page.anchors[anchor]
}

func exists(files fs.FS, name string) bool {
	_, err := fs.Stat(files, name)
	return err == nil
}
