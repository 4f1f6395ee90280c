// Package docs embeds the pages that the web console serves as its manual.
//
// Callers: only cmd/musterd, which hands the files down, so that an edited page recompiles no other package.
package docs

import "embed"

// Manual has the pages for administrators, with their pictures and examples. Those for developers are left out.
//
//go:embed operator reference examples/*.py examples/echobot/*.go
//go:embed bench.md chaos.md doap.xml formats.md limits.md releases.md threats.md xmpp.md
var Manual embed.FS
