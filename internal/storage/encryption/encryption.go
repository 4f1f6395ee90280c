// Package encryption asks the Linux kernel whether files are encrypted at rest, with dm-crypt (LUKS) or fscrypt.
//
// Caller: the hardening check. Invariant: whatever the kernel does not prove to be encrypted is reported, including
// network file systems and disks that a hypervisor or SAN may encrypt. It needs no privileges and opens no device.
package encryption

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Kernel is a source of facts about storage.
type Kernel struct {
	sys, proc string
	stat      func(path string) (file, error)
}

// file is where a file is stored.
type file struct {
	device  string // MAJOR:MINOR of its file system
	fscrypt bool
}

// Local returns the kernel that runs this process.
func Local() Kernel { return Kernel{"/sys", "/proc", stat} }

// Unproven lists the storage of a directory, and the swap space, that is not known to be encrypted, as "PATH (DEVICE)".
// It covers the directories and links in dir, and everything that is mounted below it.
func (k Kernel) Unproven(dir string) (all []string, err error) {
	mounts, err := k.mounts()
	if err != nil {
		return nil, err
	}
	paths, err := places(dir, mounts)
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, path := range paths {
		devices, err := k.unprovenFile(path, mounts)
		if errors.Is(err, fs.ErrNotExist) && path != paths[0] { // deleted meanwhile
			continue
		} else if err != nil {
			return nil, err
		}
		if devices != "" && !seen[devices] {
			seen[devices], all = true, append(all, path+" ("+devices+")")
		}
	}
	swap, err := k.unprovenSwap(mounts)
	return append(all, swap...), err
}

// places returns dir, followed by the paths at which its contents may be on other storage, without symbolic links.
func places(dir string, mounts []mount) ([]string, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	paths := []string{dir}
	for _, e := range entries {
		if !e.IsDir() && e.Type() != fs.ModeSymlink {
			continue
		}
		if path, err := filepath.EvalSymlinks(filepath.Join(dir, e.Name())); err == nil {
			paths = append(paths, path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	for _, m := range mounts {
		if slices.ContainsFunc(paths, m.isBelow) {
			paths = append(paths, m.point)
		}
	}
	return paths, nil
}

// unprovenFile names the devices or the file system that may store a file as plain text; "" if there are none.
func (k Kernel) unprovenFile(path string, mounts []mount) (string, error) {
	f, err := k.stat(path)
	if err != nil || f.fscrypt {
		return "", err
	}
	devices := []string{filepath.Join(k.sys, "dev/block", f.device)}
	if !exists(devices[0]) {
		m := mountOf(path, mounts)
		if devices = k.btrfsDevices(m); len(devices) == 0 {
			return m.kind, nil
		}
	}
	return strings.Join(unprovenDevices(devices, maxLayers), ", "), nil
}

// unprovenSwap matters because messages in memory can be swapped out.
func (k Kernel) unprovenSwap(mounts []mount) (all []string, err error) {
	table, err := os.ReadFile(filepath.Join(k.proc, "swaps"))
	if errors.Is(err, fs.ErrNotExist) { // a kernel without swap support
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, line := range strings.Split(string(table), "\n")[1:] {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		path := unescape(fields[0])
		devices := path
		if fields[1] == "partition" {
			devices = strings.Join(unprovenDevices([]string{k.deviceNamed(path)}, maxLayers), ", ")
		} else if found, err := k.unprovenFile(path, mounts); err == nil { // a container cannot see its host's swap file
			devices = found
		}
		if devices != "" {
			all = append(all, "swap ("+devices+")")
		}
	}
	return all, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
