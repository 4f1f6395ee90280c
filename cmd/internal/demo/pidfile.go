package demo

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"muster/cmd/internal/localcluster"
	"muster/internal/fault"
)

// pidFile holds the process ID of a running node, so that one kill command works across restarts. Only a cluster with
// People has these files.
func pidFile(dir string, node int) string { return filepath.Join(dir, nodeName(node), "musterd.pid") }

func (c *Cluster) writePIDFile(node, pid int) error {
	if !c.People {
		return nil
	}

	name := pidFile(c.Dir, node)
	return fault.Wrap(os.WriteFile(name, []byte(strconv.Itoa(pid)+"\n"), 0o600), fault.Forbidden, "demo.start", name)
}

// removeStalePIDFiles keeps the kill command from hitting another process that gets the ID of an ended node.
func (c *Cluster) removeStalePIDFiles() {
	for node := range c.Nodes {
		name := pidFile(c.Dir, node)
		text, _ := os.ReadFile(name) // without a file, there is no number
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil && !localcluster.Alive(pid) {
			_ = os.Remove(name) // the next call tries again
		}
	}
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// shellWord quotes a path for a POSIX shell if it needs that.
func shellWord(path string) string {
	if plainWord.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
