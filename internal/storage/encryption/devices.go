package encryption

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxLayers bounds the depth of stacked block devices, such as LVM on LUKS on RAID on partitions.
const maxLayers = 16

// encrypting are the prefixes that cryptsetup gives to the UUIDs of dm-crypt devices. Its VERITY, INTEGRITY and SUBDEV
// devices do not encrypt.
var encrypting = []string{"CRYPT-LUKS1-", "CRYPT-LUKS2-", "CRYPT-PLAIN-"}

// unprovenDevices takes the sysfs directories of block devices, and names the disks that their data reaches without
// passing dm-crypt.
func unprovenDevices(devices []string, layers int) (names []string) {
	for _, link := range devices {
		dir, err := filepath.EvalSymlinks(link)
		if err != nil {
			names = append(names, filepath.Base(link))
			continue
		}
		if uuid := attribute(dir, "dm/uuid"); slices.ContainsFunc(encrypting, func(p string) bool { return strings.HasPrefix(uuid, p) }) || inMemory(dir) {
			continue
		}
		lower := entries(dir, "slaves")
		if exists(filepath.Join(dir, "partition")) { // such as of a RAID array
			lower = entries(filepath.Dir(dir), "slaves")
		}
		if len(lower) == 0 || layers == 0 {
			names = append(names, filepath.Base(dir))
		} else {
			names = append(names, unprovenDevices(lower, layers-1)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// inMemory reports whether a device is a zram device that writes to no disk.
func inMemory(dir string) bool {
	return strings.HasPrefix(filepath.Base(dir), "zram") && slices.Contains([]string{"", "none"}, attribute(dir, "backing_dev"))
}

// deviceNamed returns the sysfs directory of a path in /dev, which the service's sandbox hides. It need not exist.
func (k Kernel) deviceNamed(path string) string {
	if name, ok := strings.CutPrefix(path, "/dev/mapper/"); ok {
		for _, dir := range entries(k.sys, "class/block") {
			if attribute(dir, "dm/name") == name {
				return dir
			}
		}
	}
	return filepath.Join(k.sys, "class/block", filepath.Base(path))
}

// btrfsDevices returns all devices of a Btrfs file system, which reports a device number of its own; otherwise nil.
func (k Kernel) btrfsDevices(m mount) []string {
	if m.kind != "btrfs" {
		return nil
	}
	member := filepath.Base(k.deviceNamed(m.source))
	for _, dir := range entries(k.sys, "fs/btrfs") {
		if exists(filepath.Join(dir, "devices", member)) {
			return entries(dir, "devices")
		}
	}
	return nil
}

// attribute returns "" for one that cannot be read.
func attribute(dir, name string) string {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(text))
}

// entries returns the paths in a directory; none if it cannot be read completely.
func entries(dir, name string) (paths []string) {
	list, err := os.ReadDir(filepath.Join(dir, name))
	if err != nil {
		return nil
	}
	for _, e := range list {
		paths = append(paths, filepath.Join(dir, name, e.Name()))
	}
	return paths
}
