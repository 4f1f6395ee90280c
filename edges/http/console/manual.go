package console

import (
	"cmp"
	"path"
	"strings"

	"muster/edges/http/console/manual"
)

const (
	manualRoot     = Root + "manual/" // files keep their paths below it, so that their relative links work
	manualContents = "operator/README.md"
)

// pictureTypes are the media types of the manual's pictures. Its other files are examples, and are sent as text.
var pictureTypes = map[string]string{".png": "image/png", ".svg": "image/svg+xml"}

// manualPage has either a page or the results of a search.
type manualPage struct {
	Page    *manual.Page
	Search  string
	Results manual.Results
	Pages   []navLink // of the console that match the search
}

func searchManual(q *request) error {
	if q.c.manual == nil {
		return notFound(q)
	}
	search := strings.TrimSpace(q.URL.Query().Get("search"))
	if search == "" {
		return q.leave(manualRoot + manualContents)
	}

	results, err := q.c.manual.Search(search)
	if err != nil {
		return err
	}
	return q.page("manual", manualPage{Search: search, Results: results, Pages: q.findPages(search)})
}

func showManual(q *request) error {
	name := q.PathValue("file")
	if q.c.manual == nil || name == "" {
		return searchManual(q)
	}

	contents, err := q.c.manual.File(name)
	if err != nil {
		return notFound(q)
	}
	if !manual.IsPage(name) {
		q.w.Header().Set("Content-Type", cmp.Or(pictureTypes[path.Ext(name)], "text/plain; charset=utf-8"))
		_, _ = q.w.Write(contents) // fails only if the browser has disconnected
		return nil
	}

	page, err := q.c.manual.Page(name)
	if err != nil {
		return err
	}
	return q.page("manual", manualPage{Page: page})
}
