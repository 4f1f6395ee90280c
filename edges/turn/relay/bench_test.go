package relay

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pion/stun/v4"
)

// BenchmarkRoundTrip relays in this process, for profiles. Each round passes two allocations.
func BenchmarkRoundTrip(b *testing.B) {
	r := newRig(b)
	from, to := connect(r.dial("UDP", "alice").allocate(), r.dial("UDP", "bob").allocate())
	packet := channelData(strings.Repeat("v", 1200))
	b.ReportAllocs()
	for b.Loop() {
		_, _ = from.Write(packet)
		if _, err := to.Read(packet); err != nil {
			b.Fatal(err)
		}
	}
}

// process is a TURN server whose CPU time is measured.
type process struct {
	name               string
	pid                int
	address            netip.AddrPort
	username, password string
}

type workload struct {
	name, transport     string
	clients, size, rate int // payload bytes; packets per second and client
}

// BenchmarkCoturn compares musterd with coturn. See docs/bench.md for the method.
func BenchmarkCoturn(b *testing.B) {
	bin := os.Getenv("MUSTER_BIN")
	if bin == "" {
		b.Skip("run make bench NAME=turn")
	}
	servers := []process{startMuster(b, filepath.Join(bin, "muster")), startCoturn(b)}
	for _, w := range []workload{{"video", "UDP", 25, 1200, 200}, {"video", "TCP", 25, 1200, 200}, {"audio", "UDP", 100, 120, 50}} {
		for _, p := range servers {
			b.Run(w.name+"/"+w.transport+"/"+p.name, func(b *testing.B) { w.measure(b, p) })
		}
	}
}

func (w workload) measure(b *testing.B, p process) {
	const seconds = 5
	var echoed atomic.Int64
	packet := channelData(strings.Repeat("v", w.size))
	clients := make([]*wireClient, w.clients)
	for i := range clients {
		time.Sleep(3 * time.Second / sourceRequests)
		c := dialWire(b, w.transport, p.address, p.username, p.password).allocate()
		c.bind(startEcho(b))
		defer c.write(c.build(stun.MethodRefresh, deletion))
		clients[i] = c
		go func() {
			for in := make([]byte, maxPacket); ; echoed.Add(1) {
				if n, err := readFrame(c.in, in); err != nil || n != len(packet) {
					return
				}
			}
		}()
	}
	total, before, start := seconds*w.rate*w.clients, p.cpu(b), time.Now()
	for i := range total {
		time.Sleep(time.Until(start.Add(seconds * time.Second * time.Duration(i) / time.Duration(total))))
		clients[i%w.clients].write(packet)
	}
	for end := time.Now().Add(time.Second); echoed.Load() < int64(total) && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	cpu, packets := p.cpu(b)-before, 2*float64(echoed.Load())
	if packets == 0 {
		b.Fatal("nothing was relayed")
	}
	mbit := packets * float64(w.size) * 8 / 1e6
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(mbit/seconds, "Mbit/s")
	b.ReportMetric(100*cpu/mbit, "%core/(Mbit/s)")
	b.ReportMetric(1e6*cpu/packets, "µs/packet")
	b.ReportMetric(100-50*packets/float64(total), "%lost")
}

func startEcho(b *testing.B) netip.AddrPort {
	conn, address := listenUDP(b)
	go func() {
		for in := make([]byte, maxPacket); ; {
			n, from, err := conn.ReadFromUDPAddrPort(in)
			if err != nil {
				return
			}
			_, _ = conn.WriteToUDPAddrPort(in[:n], from)
		}
	}()
	return address
}

// cpu returns the user and system time in seconds.
func (p process) cpu(b *testing.B) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.pid))
	must(b, err)
	fields := strings.Fields(string(stat))
	user, _ := strconv.Atoi(fields[13])
	system, _ := strconv.Atoi(fields[14])
	return float64(user+system) / 100
}

func startProcess(b *testing.B, name string, args ...string) int {
	cmd := exec.Command(name, args...)
	var output strings.Builder
	cmd.Stderr = &output
	must(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if _ = cmd.Wait(); b.Failed() {
			b.Log(output.String())
		}
	})
	return cmd.Process.Pid
}

func startCoturn(b *testing.B) process {
	dir, address := b.TempDir(), netip.AddrPortFrom(loopback, freePort(b))
	pid := startProcess(b, "turnserver", "-n", "--no-cli", "--no-tls", "--no-dtls", "--listening-ip=127.0.0.1", "--relay-ip=127.0.0.1", "--allow-loopback-peers",
		fmt.Sprint("--listening-port=", address.Port()), "--lt-cred-mech", "--realm="+realm, "--user=bench:"+testPassword,
		"--log-file=stdout", "--pidfile="+dir+"/pid", "--db="+dir+"/db")
	await(b, "coturn", func() bool {
		c, err := net.Dial("tcp", address.String())
		return err == nil && c.Close() == nil
	})
	return process{"coturn", pid, address, "bench", testPassword}
}

func startMuster(b *testing.B, muster string) process {
	dir := filepath.Join(b.TempDir(), "run")
	startProcess(b, muster, "demo", "run", "--dir", dir, "--nodes", "1", "--domain", "example.test", "--ports", "11000")
	var demo struct {
		Admin struct{ Password string }
		Nodes []struct {
			PID       int
			Data      string
			Addresses map[string]string
		}
	}
	await(b, "the demo cluster", func() bool {
		text, _ := os.ReadFile(filepath.Join(dir, "cluster.json"))
		return json.Unmarshal(text, &demo) == nil
	})
	node := demo.Nodes[0]
	for name, value := range map[string]string{"turn.allowed_peers": "127.0.0.1", "turn.user_allocations": "1000", "turn.user_bandwidth": "1000"} {
		must(b, exec.Command(muster, "--data", node.Data, "settings", "set", name, value).Run())
	}
	username, password := requestCredentials(b, node.Addresses["client_tls"], demo.Admin.Password)
	return process{"muster", node.PID, netip.MustParseAddrPort(node.Addresses["turn"]), username, password}
}

func requestCredentials(b *testing.B, address, adminPassword string) (username, password string) {
	const header = "<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='example.test' version='1.0'>"
	conn, err := tls.Dial("tcp", address, insecure)
	must(b, err)
	defer conn.Close()
	must(b, conn.SetDeadline(time.Now().Add(testTimeout)))
	exchange := func(request, pattern string) (match []string) {
		fmt.Fprint(conn, request)
		for text, in := "", make([]byte, 4096); match == nil; match = regexp.MustCompile(pattern).FindStringSubmatch(text) {
			n, err := conn.Read(in)
			must(b, err)
			text += string(in[:n])
		}
		return match
	}
	exchange(header, "</stream:features>")
	exchange("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>"+base64.StdEncoding.EncodeToString([]byte("\x00admin\x00"+adminPassword))+"</auth>", "<success")
	exchange(header+"<iq type='set' id='1'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</iq>")
	match := exchange("<iq type='get' id='2' to='example.test'><services xmlns='urn:xmpp:extdisco:2'/></iq>", `username=['"](.*?)['"] password=['"](.*?)['"]`)
	return match[1], match[2]
}
