package encryption

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree is a host with sysfs and procfs. Its devices are numbered by their names.
type tree struct {
	t    *testing.T
	root string
}

func (h tree) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h tree) write(path, text string) {
	h.check(os.MkdirAll(filepath.Dir(h.root+path), 0o700))
	h.check(os.WriteFile(h.root+path, []byte(text+"\n"), 0o600))
}

func (h tree) link(path, target string) {
	h.check(os.MkdirAll(filepath.Dir(h.root+path), 0o700))
	h.check(os.Symlink(h.root+target, h.root+path))
}

// device adds a disk, DISK/PARTITION, or a device on top of others.
func (h tree) device(path, uuid string, lower ...string) {
	dir, name := "/sys/devices/"+path, filepath.Base(path)
	h.write(dir+"/size", "1")
	h.link("/sys/dev/block/"+name, dir)
	h.link("/sys/class/block/"+name, dir)
	if name != path {
		h.write(dir+"/partition", "1")
	}
	if uuid != "" {
		h.write(dir+"/dm/uuid", uuid)
		h.write(dir+"/dm/name", "mapped-"+name)
	}
	for _, l := range lower {
		h.link(dir+"/slaves/"+l, "/sys/class/block/"+l)
	}
}

func newTree(t *testing.T) tree {
	root, err := filepath.EvalSymlinks(t.TempDir())
	h := tree{t, root}
	h.check(err)
	for _, name := range []string{"sda", "sda/sda1", "sdb", "zram0", "zram1"} {
		h.device(name, "")
	}
	h.write("/sys/devices/zram1/backing_dev", "/dev/sdb")
	h.device("luks", "CRYPT-LUKS2-1-a", "sda1")
	h.device("luks1", "CRYPT-LUKS1-2-b", "sdb")
	h.device("plain", "CRYPT-PLAIN-swap", "sdb")
	h.device("integrity", "CRYPT-INTEGRITY-c", "sdb")
	h.device("lvm", "LVM-1", "sda1", "sdb")
	h.device("luks-on-lvm", "CRYPT-LUKS2-3-d", "lvm")
	h.device("lvm-on-luks", "LVM-2", "luks", "luks1")
	h.device("lvm-extended", "LVM-3", "luks", "sdb")
	h.device("md0", "", "luks", "luks1")
	h.device("md0/md0p1", "")
	h.device("lvm-on-raid", "LVM-4", "md0p1")
	h.device("md1", "", "luks", "sdb")
	h.device("cycle", "LVM-5", "cycle")
	h.device("detached", "LVM-6", "luks", "missing")
	for uuid, members := range map[string][]string{"a": {"luks", "luks1"}, "b": {"plain", "sda1"}} {
		for _, name := range members {
			h.link("/sys/fs/btrfs/"+uuid+"/devices/"+name, "/sys/class/block/"+name)
		}
	}
	for _, dir := range []string{"/data/control", "/data/files/a b", "/elsewhere"} {
		h.write(dir+"/file", "")
	}
	h.link("/data/message", "/elsewhere")
	h.link("/data/dangling", "/missing")
	return h
}

func TestUnproven(t *testing.T) {
	h := newTree(t)
	for _, c := range []struct {
		name, data        string
		other             map[string]file
		mount, swap, want string
	}{
		{name: "partition", data: "sda1", want: "/data (sda1)"},
		{name: "LUKS", data: "luks"},
		{name: "dm-integrity", data: "integrity", want: "/data (sdb)"},
		{name: "LVM", data: "lvm", want: "/data (sda1, sdb)"},
		{name: "LUKS on LVM", data: "luks-on-lvm"},
		{name: "LVM on LUKS", data: "lvm-on-luks"},
		{name: "LVM with a plain disk", data: "lvm-extended", want: "/data (sdb)"},
		{name: "LVM on a RAID partition on LUKS", data: "lvm-on-raid"},
		{name: "RAID with a plain mirror", data: "md1", want: "/data (sdb)"},
		{name: "cycle", data: "cycle", want: "/data (cycle)"},
		{name: "unreadable member", data: "detached", want: "/data (missing)"},
		{name: "fscrypt", data: "sda1", other: map[string]file{"/data": {"sda1", true}, "/elsewhere": {"sdb", true}}},
		{name: "fscrypt with a link", data: "sda1", other: map[string]file{"/data": {"sda1", true}}, want: "/elsewhere (sda1)"},
		{name: "link to a plain disk", data: "luks", other: map[string]file{"/elsewhere": {device: "sdb"}}, want: "/elsewhere (sdb)"},
		{name: "deep mount", data: "luks", other: map[string]file{"/data/files/a b": {device: "0:50"}}, mount: `/data/files/a\040b rw shared:1 - nfs4 nas:/x rw`, want: "/data/files/a b (nfs4)"},
		{name: "no block device", data: "0:50", want: "/data (overlay)"},
		{name: "Btrfs on LUKS", data: "0:50", mount: "/ rw - btrfs /dev/mapper/mapped-luks rw"},
		{name: "Btrfs with a plain disk", data: "0:50", mount: "/ rw - btrfs /dev/mapper/mapped-plain rw", want: "/data (sda1)"},
		{name: "plain swap", data: "luks", swap: "/dev/sdb partition 1 0 -2", want: "swap (sdb)"},
		{name: "safe swap", data: "luks", swap: "/dev/plain partition 1 0 -2\n/dev/zram0 partition 1 0 1\n" + h.root + "/elsewhere/file file 1 0 -3"},
		{name: "zram with writeback", data: "luks", swap: "/dev/zram1 partition 1 0 1", want: "swap (zram1)"},
		{name: "hidden swap file", data: "luks", swap: "/swap.img file 1 0 -2", want: "swap (/swap.img)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := tree{t, h.root}
			h.write("/proc/self/mountinfo", "1 0 0:1 / / rw - overlay overlay rw\n2 1 0:2 / "+h.root+c.mount)
			h.write("/proc/swaps", "Filename Type Size Used Priority\n"+c.swap)
			k := Kernel{h.root + "/sys", h.root + "/proc", func(path string) (file, error) {
				for prefix, f := range c.other {
					if strings.HasPrefix(path, h.root+prefix) {
						return f, nil
					}
				}
				if !strings.HasPrefix(path, h.root) {
					return file{}, fs.ErrNotExist
				}
				return file{device: c.data}, nil
			}}
			found, err := k.Unproven(h.root + "/data")
			if got := strings.ReplaceAll(strings.Join(found, "; "), h.root, ""); err != nil || got != c.want {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestFailuresAreNoProof(t *testing.T) {
	h := newTree(t)
	k := Kernel{h.root + "/sys", h.root + "/proc", func(string) (file, error) { return file{}, fs.ErrPermission }}
	if _, err := k.Unproven(h.root + "/data"); err == nil {
		t.Error("no error without procfs")
	}
	h.write("/proc/self/mountinfo", "")
	for _, dir := range []string{"/data", "/missing"} {
		if _, err := k.Unproven(h.root + dir); err == nil {
			t.Errorf("no error for %s", dir)
		}
	}
}

func FuzzMounts(f *testing.F) {
	f.Add("1 0 8:1 / /a\\040b rw shared:1 - ext4 /dev/sda1 rw\n- -", "/a b/c")
	f.Fuzz(func(t *testing.T, table, path string) {
		if mountOf(path, parseMounts(table)).kind == "" {
			t.Error("an empty kind would count as encrypted")
		}
	})
}
