// Package pkgname keeps public names independent of the source layout. Log components, which the setting log.level
// accepts, and OpenAPI schema names derive from package paths, and must not change when a package moves.
package pkgname

import (
	"regexp"
	"strings"
)

// renamed maps a folder to the one that gives it its public name.
var renamed = map[string]string{
	"edges/s2s":                    "edges/server",
	"feature/compliance/abuse":     "feature/reports",
	"feature/compliance/server":    "feature/policy",
	"feature/compliance/walls":     "feature/blocking",
	"feature/identity/cucm":        "feature/sync",
	"feature/identity/peers":       "feature/peering",
	"feature/records/capture":      "feature/compliance/capture",
	"feature/records/state":        "feature/compliance/state",
	"feature/operations/migration": "feature/transfer",
	"feature/telephony/cucm":       "feature/sync",
	"monitor/checklistapi":         "feature/checklist",
	"feature/telephony/turn":       "feature/calls",
}

var (
	// grouped matches a package below a folder that groups packages by subject.
	grouped = regexp.MustCompile(`^(feature/(clients|compliance|contacts|federation|filetransfer|identity|messaging|operations|presence|records|telephony)|` +
		`internal/(format|model|network|process|security|sip|storage|testutil))/`)
	// part matches the sub-packages of a feature whose folder also groups other features.
	part = regexp.MustCompile(`^feature/\w+/(state|capture|deletiontest)(/|$)`)
)

// ungrouped removes the subject folder from a path below the module root: "feature/messaging/rooms/state" becomes
// "feature/rooms/state".
func ungrouped(path string) string {
	group := grouped.FindString(path)
	if group == "" || part.MatchString(path) {
		return path
	}
	top, _, _ := strings.Cut(group, "/")
	return top + "/" + path[len(group):]
}

// Public returns the path from which the public names of a package derive. Both paths are below the module root.
func Public(path string) string {
	if leaf, ok := strings.CutPrefix(path, "internal/admin/"); ok { // the declarations of a feature's operations
		return "feature/" + strings.TrimSuffix(leaf, "api")
	}
	for folder, public := range renamed {
		if path == folder || strings.HasPrefix(path, folder+"/") {
			return public + path[len(folder):]
		}
	}
	return ungrouped(path)
}
