package site

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/edges/http/console"
	"muster/internal/operation"
)

// noMatch is a search that has to look at everything.
const noMatch = "qzxq"

// pageSamples has the URLs of the pages with wildcards, and further queries of the others.
var pageSamples = map[string][]string{
	"users":                 {"users?which=online", "users?which=online&search=" + noMatch, "users?which=disabled", "users?which=roles", "users?search=anna"},
	"users/{user}":          {"users/heavy@corp.test"},
	"users/{user}/password": {"users/heavy@corp.test/password"},
	"users/{user}/edit":     {"users/heavy@corp.test/edit"},
	"users/{user}/rename":   {"users/heavy@corp.test/rename"},
	"users/{user}/delete":   {"users/heavy@corp.test/delete"},
	"usergroups/{group}":    {"usergroups/dept-all", "usergroups/dept-all?search=" + noMatch},
	"rooms/{room}":          {"rooms/" + bigRoom},
	"rooms/{room}/delete":   {"rooms/" + bigRoom + "/delete"},
	"nodes/{node}":          {"nodes/node1"},
	"suggestions":           {"suggestions?kinds=user+room+group&search=" + noMatch},
	"compliance":            {"compliance?text=" + rareWord, "compliance?participant=heavy@corp.test"},
	"messages/trace":        {"messages/trace?user=heavy"},
	"presence/trace":        {"presence/trace?watcher=heavy&contact=u1"},
	"manual":                {"manual?search=backup"},
	"settings":              {"settings?search=" + noMatch, "settings?which=all"},
	"manual/{file...}":      {"manual/bench.md"},
	"reports/{name}": {
		"reports/overview", "reports/nodes", "reports/tables", "reports/settings", "reports/usage",
		"reports/limits", "reports/users", "reports/sessions", "reports/files",
	},
}

// skippedPages has the reason why a page is not measured.
var skippedPages = map[string]string{
	"live":                       "is an event stream without an end",
	"import/{id}":                needsUpload,
	"rosters/import/job/{id}":    needsUpload,
	"rooms/import/job/{id}":      needsUpload,
	"migration/{id}":             needsUpload,
	"certificates/new/{id}":      needsUpload,
	"cisco/report":               needsUpload,
	"reports/saved/{id}":         "is measured as the operation report.get",
	"compliance/records/{id}":    "is measured as the operation compliance.context",
	"reports/compare":            "is measured as the operation report.compare",
	"backups/{node}/{name}":      inGrowthBenchmark,
	"backups/{node}/{name}/file": inGrowthBenchmark,
}

const needsUpload = "shows an upload in progress"

// pageURLs returns what is requested for a page of console.Pages; nothing if it is skipped or lacks a sample.
func pageURLs(page string) []string {
	_, isSkippedForm := skipped[strings.TrimPrefix(page, "do/")]
	if skippedPages[page] != "" || isSkippedForm {
		return nil
	}
	if strings.Contains(page, "{") {
		return pageSamples[page]
	}
	return slices.Concat([]string{page}, pageSamples[page])
}

func declaredPages(operations []operation.Operation) []string {
	return console.Pages(operations, noMatch)
}

func (n *node) measurePages(ctx context.Context) error {
	form := url.Values{"name": {n.operator.JID}, "password": {n.operator.Password}}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	if _, err := n.request(ctx, http.MethodPost, console.Root+"login", header, []byte(form.Encode())); err != nil {
		return fmt.Errorf("logging in to the console: %w", err)
	}

	for _, page := range declaredPages(declared()) {
		for _, path := range pageURLs(page) {
			n.record(ctx, "page /"+path, func() (time.Duration, error) {
				return n.cpuOfRead(func() error {
					status, err := n.request(ctx, http.MethodGet, console.Root+path, nil, nil)
					if status == http.StatusUnprocessableEntity && path == page {
						return unavailable{err} // its operation needs an integration that is off
					}
					return err
				})
			})
		}
	}
	return nil
}

// request reads a whole response of the node's HTTPS port. An error status is an error, and so is the login page.
func (n *node) request(ctx context.Context, method, path string, header http.Header, body []byte) (status int, err error) {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+n.Addresses.HTTPS+path, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	if header != nil {
		request.Header = header
	}

	response, err := n.web.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	_, err = io.Copy(io.Discard, response.Body)
	if response.StatusCode >= http.StatusBadRequest || response.Request.URL.Path == console.Root+"login" {
		err = fmt.Errorf("%s answered %s", response.Request.URL.Path, response.Status)
	}
	return response.StatusCode, err
}
