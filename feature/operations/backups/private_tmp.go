package backups

import (
	"os"
	"path/filepath"
	"strings"
)

// privateTmpWarning returns a sentence to append to a test's result if systemd will delete the backups; otherwise "".
func (f *Feature) privateTmpWarning() string {
	if f.destination() != "" {
		return ""
	}

	folder := filepath.Clean(f.folder())
	if target, err := filepath.EvalSymlinks(folder); err == nil {
		folder = target
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // a system without it has no systemd
	if !inPrivateTmp(string(mounts), folder) {
		return ""
	}
	return " Warning: this directory is private to the systemd service (PrivateTmp), so the backups are deleted" +
		" whenever the service stops. Set backup.folder to a directory outside /tmp and /var/tmp."
}

// inPrivateTmp reports whether a directory is in a mount of PrivateTmp. mounts has the format of proc_pid_mountinfo(5).
func inPrivateTmp(mounts, dir string) bool {
	for line := range strings.Lines(mounts) {
		fields := strings.Fields(line)
		if len(fields) > 4 && strings.Contains(fields[3], "/systemd-private-") && strings.HasPrefix(dir+"/", fields[4]+"/") {
			return true
		}
	}
	return false
}
