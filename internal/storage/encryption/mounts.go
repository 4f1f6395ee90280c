package encryption

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mount is a line of /proc/self/mountinfo.
type mount struct{ point, kind, source string }

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

func (k Kernel) mounts() ([]mount, error) {
	table, err := os.ReadFile(filepath.Join(k.proc, "self/mountinfo"))
	return parseMounts(string(table)), err
}

func parseMounts(table string) (all []mount) {
	const point = 4 // the index of that field
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if end := slices.Index(fields, "-"); end > point && end+2 < len(fields) {
			all = append(all, mount{unescape(fields[point]), fields[end+1], unescape(fields[end+2])})
		}
	}
	return all
}

func (m mount) isBelow(dir string) bool { return strings.HasPrefix(m.point, dir+"/") }

// mountOf returns the mount that contains a path. Its kind is never empty.
func mountOf(path string, mounts []mount) mount {
	found := mount{kind: "?"}
	for _, m := range mounts {
		if strings.HasPrefix(path+"/", strings.TrimSuffix(m.point, "/")+"/") && len(m.point) >= len(found.point) {
			found = m
		}
	}
	return found
}
