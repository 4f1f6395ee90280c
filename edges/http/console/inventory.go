package console

import (
	"net/url"
	"slices"
	"strings"

	"muster/internal/operation"
)

// Operations returns the operations that the console itself declares.
func Operations() []operation.Operation { return backupOperations(nil) }

// Pages returns every page below Root of a node with the given operations, for benchmarks. Each list appears a second
// time with a search. A path may contain wildcards such as {user}.
func Pages(operations []operation.Operation, search string) []string {
	enumerated := []string{"integrations/{integration}", "features/{name}", "do/{name}"}

	var pages []string
	for _, r := range all {
		if path, ok := strings.CutPrefix(r.pattern, "GET "+Root); ok && !slices.Contains(enumerated, path) {
			pages = append(pages, strings.TrimSuffix(path, "{$}"))
		}
	}
	for _, in := range integrations {
		pages = append(pages, in.path())
	}
	for _, o := range operations {
		if o.Custom {
			continue
		}

		pages = append(pages, "do/"+o.Name)
		if name, ok := featureOf(o); ok {
			pages = append(pages, "features/"+name)
		}
	}

	for _, l := range lists { // order: sorted below
		pages = append(pages, l.path+"?"+l.searchParameter()+"="+url.QueryEscape(search))
	}
	for _, l := range operationLists {
		tab := l.path + "?tab=" + l.field
		pages = append(pages, tab, tab+"&search="+url.QueryEscape(search))
	}

	slices.Sort(pages)
	return slices.Compact(pages)
}
