package console

import (
	nethttp "net/http"
	"net/url"
	"path"
	"strings"
	"sync"
)

// A refused form is shown under the URL that it was posted to, which need not be that of a page.

var routePatterns = sync.OnceValue(func() *nethttp.ServeMux {
	mux := nethttp.NewServeMux()
	for _, r := range all {
		mux.Handle(r.pattern, nethttp.NotFoundHandler())
	}
	return mux
})

func hasRoute(method, escapedPath string) bool {
	target, err := url.Parse(escapedPath)
	if err != nil {
		return false
	}

	_, pattern := routePatterns().Handler(&nethttp.Request{Method: method, URL: target})
	return pattern != ""
}

// pageOfForm returns the nearest page at or above the URL to which a form is posted.
func pageOfForm(action *url.URL) string {
	for page := action.EscapedPath(); strings.HasPrefix(page, Root); page = path.Dir(page) {
		if hasRoute(nethttp.MethodGet, page) {
			return page
		}
	}
	return Root
}
