//go:build compat

package compattest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// workVariable names the working directory of a chapter. It is set only inside a sandbox.
const workVariable = "MUSTER_COMPAT_WORK"

// originVariable names the directory of the release from which functions.sh upgrades each cluster. Empty: none.
const originVariable = "ORIGIN"

// rerunInSandbox runs the calling test again in new network, mount and process namespaces. There, the manual's host
// names and ports can be used as they are, and neither an example nor a DNS lookup can leave the machine.
func rerunInSandbox(t *testing.T, bin, origin string) {
	work, err := os.MkdirTemp("", "compat") // t.TempDir is closed to the user postgres
	must(t, err)
	must(t, os.Chmod(work, 0o755))
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-record="+strconv.FormatBool(*record),
		"-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	cmd.Env = []string{workVariable + "=" + work, originVariable + "=" + origin, "MUSTER_BIN=" + bin, "PATH=" + os.Getenv("PATH")}
	attr := &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC}
	if uid, gid := os.Getuid(), os.Getgid(); uid != 0 {
		attr.Cloneflags |= unix.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		attr.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN, unix.CAP_NET_BIND_SERVICE}
	}
	attr.Pdeathsig = syscall.SIGKILL
	cmd.SysProcAttr = attr
	out, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		t.Errorf("cannot create namespaces: %v; run as root, or allow unprivileged user namespaces", err)
	} else if err != nil {
		t.Fatalf("%v; the nodes' logs are in %s\n%s", err, work, out)
	}
	must(t, os.RemoveAll(work))
}

// prepareSandbox starts the loopback interface and replaces name resolution.
func prepareSandbox(t *testing.T, work string) {
	if os.Getpid() != 1 {
		t.Fatalf("%s is set outside a sandbox; unset it", workVariable)
	}
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	// A busy disk would raise latency alarms and withdraw nodes from service.
	must(t, os.Mkdir(work+"/run", 0o755))
	must(t, unix.Mount("tmpfs", work+"/run", "tmpfs", 0, "size=64g,mode=755"))
	for name, text := range map[string]string{
		"hosts":         read(t, transcripts+"/hosts"),
		"resolv.conf":   "nameserver 127.0.0.1\n",
		"nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
	} {
		must(t, os.WriteFile(filepath.Join(work, name), []byte(text), 0o644))
		must(t, unix.Mount(filepath.Join(work, name), "/etc/"+name, "", unix.MS_BIND, ""))
	}
	if _, err := os.Stat("/run/systemd"); err == nil { // muster setup must not find the host's service manager
		must(t, unix.Mount("tmpfs", "/run/systemd", "tmpfs", 0, ""))
	}
	must(t, unix.Sethostname([]byte("node1.example.com")))
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	must(t, err)
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	must(t, err)
	loopback.SetUint16(unix.IFF_UP)
	must(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback))
}
