//go:build chaos && linux

package crashtest

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// wanRoundTrip is the round-trip time between two sites.
const wanRoundTrip = 80 * time.Millisecond

// insideNamespace is set in the environment of a test that runs in a network namespace of its own.
const insideNamespace = "CHAOS_NAMESPACE"

// isolated reports whether the test runs in a network namespace of its own, which has no route to any real network.
// If not, it runs the test again in one, and the caller returns.
func isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv(insideNamespace) != "" {
		return true
	}
	if os.Getuid() != 0 {
		t.Fatal("network namespaces require root")
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), insideNamespace+"=1", "MUSTER_BIN="+bin)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		t.Fatalf("in the network namespace: %v", err)
	}
	return false
}

// wan routes IP packets between sites, each a network namespace with a TUN device and the address 10.77.N.1.
// The test's own namespace is number 0: the clients' network, which reaches every site without delay.
type wan struct{ sites []*wanSite }

type wanSite struct {
	name    string
	address string
	enter   []string // command prefix that runs a program in the site
	tun     *os.File
	delayed chan packet

	cut            atomic.Bool  // packets to and from other sites are dropped
	sent, received atomic.Int64 // IP bytes to and from other sites
}

type packet struct {
	due  time.Time
	data []byte
}

func newWAN(t *testing.T, names ...string) *wan {
	t.Helper()
	w := &wan{}
	for i, name := range append([]string{"clients"}, names...) {
		s := &wanSite{name: name, address: fmt.Sprintf("10.77.%d.1", i), delayed: make(chan packet, 1<<16)}
		device := fmt.Sprint("site", i)
		s.tun = openTUN(t, device)
		if i > 0 {
			pid := newNamespace(t)
			mustRun(t, "ip", "link", "set", device, "netns", pid)
			s.enter = []string{"nsenter", "--target", pid, "--net"}
		}
		for _, line := range []string{"link set lo up", "address add " + s.address + "/16 dev " + device, "link set " + device + " txqueuelen 10000 up"} {
			mustRun(t, append(append(s.enter[:len(s.enter):len(s.enter)], "ip"), strings.Fields(line)...)...)
		}
		w.sites = append(w.sites, s)
	}
	for _, s := range w.sites {
		go w.route(s)
		go s.deliver(t)
	}
	return w
}

func (w *wan) site(name string) *wanSite {
	for _, s := range w.sites {
		if s.name == name {
			return s
		}
	}
	return nil
}

// route forwards the IPv4 packets that leave a site, until its device is closed.
func (w *wan) route(from *wanSite) {
	const header, destinationSite = 20, 18 // bytes; offset of the destination's third octet
	for {
		data := make([]byte, 1500)
		n, err := from.tun.Read(data)
		if err != nil {
			return
		}
		if n < header || data[0]>>4 != 4 || int(data[destinationSite]) >= len(w.sites) {
			continue
		}
		switch to := w.sites[data[destinationSite]]; {
		case from == w.sites[0] || to == w.sites[0]:
			_, _ = to.tun.Write(data[:n]) // a lost packet is TCP's to repeat
		case !from.cut.Load() && !to.cut.Load():
			from.sent.Add(int64(n))
			to.received.Add(int64(n))
			select {
			case to.delayed <- packet{time.Now().Add(wanRoundTrip / 2), data[:n]}:
			default: // the queue is full
			}
		}
	}
}

func (s *wanSite) deliver(t *testing.T) {
	for {
		select {
		case p := <-s.delayed:
			time.Sleep(time.Until(p.due))
			_, _ = s.tun.Write(p.data)
		case <-t.Context().Done():
			return
		}
	}
}

func openTUN(t *testing.T, name string) *os.File {
	t.Helper()
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatalf("/dev/net/tun: %v", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		t.Fatalf("TUN device %s: %v", name, err)
	}
	f := os.NewFile(uintptr(fd), name)
	t.Cleanup(func() { f.Close() })
	return f
}

// newNamespace starts a process that holds a new network namespace until the test ends, and returns its PID.
func newNamespace(t *testing.T) string {
	t.Helper()
	holder := exec.Command("sleep", "infinity")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	})
	return strconv.Itoa(holder.Process.Pid)
}

func mustRun(t *testing.T, command ...string) {
	t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s (from iproute2 or util-linux): %v\n%s", strings.Join(command, " "), err, out)
	}
}
