package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/edges/http/console/manual"
)

// headingOrName finds a heading's anchor, or a name in code font that could be an alarm's. It skips single words such
// as certificate, which have other meanings too.
var headingOrName = regexp.MustCompile(`<h\d id="([^"]+)"|<code>([a-z0-9]+-[a-z0-9-]+)[/@<]`)

// guideLinks returns, for each name that the operator guide has in code font, Markdown links to its first mention on
// each page.
func guideLinks(t *testing.T) map[string][]string {
	pages, err := manual.New(os.DirFS("../../docs")).Pages()
	if err != nil {
		t.Fatal(err)
	}

	links := map[string][]string{}
	for _, page := range pages {
		if !strings.HasPrefix(page.Path, "operator/") {
			continue
		}

		anchor, linked := "", map[string]bool{}
		for _, match := range headingOrName.FindAllStringSubmatch(string(page.HTML), -1) {
			switch heading, name := match[1], match[2]; {
			case heading != "":
				anchor = "#" + heading
			case !linked[name]:
				linked[name] = true
				links[name] = append(links[name], fmt.Sprintf("[%s](../%s%s)", page.Title, page.Path, anchor))
			}
		}
	}
	return links
}
