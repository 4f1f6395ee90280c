package media

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/testutil/freeport"
)

const benchSeconds = 5

// benchPorts are below the ephemeral range.
var benchPorts = Ports{31000, 32599}

// benchServer is a bridge in its own process. call negotiates an outgoing call with PCMU.
type benchServer struct {
	pid  int
	call func(*browser, *party)
}

// BenchmarkCalls compares the bridge with rtpengine. See docs/bench.md for the method.
func BenchmarkCalls(b *testing.B) {
	if os.Getenv("MUSTER_BENCH_SOFTPHONE") == "" {
		b.Skip("run make bench NAME=softphone")
	}
	for _, calls := range []int{20, 200} {
		b.Run(fmt.Sprint(calls, "/muster"), func(b *testing.B) { measure(b, startBridge(b), calls) })
		b.Run(fmt.Sprint(calls, "/rtpengine"), func(b *testing.B) { measure(b, startRtpengine(b), calls) })
	}
}

func measure(b *testing.B, s benchServer, calls int) {
	const frame = 160 // bytes of G.711 in 20 ms
	var parties []*party
	var received atomic.Int64
	connect := func() (*party, *party) {
		client, phone := newBrowser(b), newParty(b)
		s.call(client, phone)
		must(b, client.connect(true))
		return client.party, phone
	}
	connect() // so that the baseline includes what is initialized once
	idle := s.resident(b)
	for range calls {
		client, phone := connect()
		parties = append(parties, client, phone)
	}
	for _, p := range parties {
		go func() {
			for in := make([]byte, maxDatagram); ; {
				n, _, err := p.conn.ReadFromUDPAddrPort(in)
				if err != nil {
					return
				}
				if n >= rtpHeaderSize+frame && isRTP(in[:n]) {
					received.Add(1)
				}
			}
		}()
	}
	total, payload := benchSeconds*50*len(parties), strings.Repeat("a", frame)
	before, start := s.cpu(b), time.Now()
	for i := range total {
		time.Sleep(time.Until(start.Add(benchSeconds * time.Second * time.Duration(i) / time.Duration(total))))
		parties[i%len(parties)].send(0, payload)
	}
	for end := time.Now().Add(time.Second); received.Load() < int64(total) && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	cpu, share := (s.cpu(b) - before).Seconds(), float64(received.Load())/float64(total)
	if share < 0.9 {
		b.Fatalf("only %d of %d packets arrived", received.Load(), total)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(100*cpu/share/benchSeconds, "%core")
	b.ReportMetric(100*cpu/share/benchSeconds/float64(calls), "%core/call")
	b.ReportMetric(float64(s.resident(b)-idle)/float64(calls), "KiB/call")
	b.ReportMetric(100-100*share, "%lost")
}

// cpu returns the time for which the process's threads have run.
func (s benchServer) cpu(b *testing.B) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", s.pid))
	for _, path := range threads {
		stat, err := os.ReadFile(path)
		must(b, err)
		ns, _ := strconv.Atoi(find(b, stat, `(\d+)`))
		total += time.Duration(ns)
	}
	if total == 0 {
		b.Fatal("the kernel reports no CPU time in /proc/PID/task/TID/schedstat")
	}
	return total
}

// resident returns the process's memory in KiB.
func (s benchServer) resident(b *testing.B) int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	must(b, err)
	size, _ := strconv.Atoi(find(b, status, `VmRSS:\s*(\d+)`))
	return size
}

func startProcess(b *testing.B, cmd *exec.Cmd) int {
	must(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd.Process.Pid
}

// descriptions go to the bridge's process, and come back.
type descriptions struct{ Jingle, SDP []byte }

func TestMain(m *testing.M) {
	if os.Getenv("MUSTER_BENCH_SOFTPHONE") != "bridge" {
		os.Exit(m.Run())
	}
	if err := serveBridge(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

func serveBridge() error {
	bridge := NewBridge(slog.Default())
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); ; {
		var d descriptions
		if err := in.Decode(&d); err != nil {
			return err
		}
		c, err := bridge.Open(Options{Ports: benchPorts, Local: localhost})
		if err != nil {
			return err
		}
		if err := c.SetClient(d.Jingle); err != nil {
			return err
		}
		offer := c.OfferTrunk()
		if err := c.SetTrunkAnswer(d.SDP, true); err != nil {
			return err
		}
		if err := out.Encode(descriptions{c.ClientContent(), offer}); err != nil {
			return err
		}
	}
}

func startBridge(b *testing.B) benchServer {
	cmd := exec.Command(os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), "MUSTER_BENCH_SOFTPHONE=bridge"), os.Stderr
	stdin, err := cmd.StdinPipe()
	must(b, err)
	stdout, err := cmd.StdoutPipe()
	must(b, err)
	requests, responses := json.NewEncoder(stdin), json.NewDecoder(bufio.NewReader(stdout))
	return benchServer{startProcess(b, cmd), func(client *browser, phone *party) {
		d := descriptions{client.jingle(setupEither, browserCodecs), phone.sdp("RTP/AVP 0")}
		must(b, requests.Encode(d))
		must(b, responses.Decode(&d))
		client.reads(d.Jingle)
		phone.reads(d.SDP)
	}}
}

// startRtpengine runs it without its kernel module, and drives it with the JSON form of its control protocol.
func startRtpengine(b *testing.B) benchServer {
	address := freeport.Address(b)
	pid := startProcess(b, exec.Command("rtpengine", "--config-file=none", "--foreground", "--log-stderr", "--log-level=3", "--table=-1", "--interface=127.0.0.1",
		"--listen-ng="+address, fmt.Sprint("--port-min=", benchPorts.First), fmt.Sprint("--port-max=", benchPorts.Last)))
	control, err := net.Dial("udp", address)
	must(b, err)
	b.Cleanup(func() { control.Close() })
	cookie := 0
	request := func(command map[string]any) (sdp []byte) {
		cookie++
		text, _ := json.Marshal(command)
		for in, end := make([]byte, maxDescription), time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			fmt.Fprintf(control, "%d %s", cookie, text)
			must(b, control.SetReadDeadline(end))
			if n, err := control.Read(in); err == nil { // refused until it has started
				var response struct{ SDP string }
				must(b, json.Unmarshal([]byte(find(b, in[:n], `(?s)(\{.*"sdp".*)`)), &response))
				return []byte(response.SDP)
			}
		}
		b.Fatal("rtpengine does not respond")
		return nil
	}
	return benchServer{pid, func(client *browser, phone *party) {
		id := fmt.Sprint(client.port())
		offer := client.sdp("UDP/TLS/RTP/SAVPF 0", "a=rtcp-mux", "a=ice-ufrag:user", "a=ice-pwd:0123456789012345678901", "a=setup:active",
			"a=fingerprint:sha-256 "+client.fingerprint(), fmt.Sprintf("a=candidate:1 1 udp 1 127.0.0.1 %d typ host", client.port()))
		phone.reads(request(map[string]any{"command": "offer", "call-id": id, "from-tag": "a", "sdp": string(offer),
			"ICE": "remove", "ICE-lite": "backward", "transport-protocol": "RTP/AVP", "rtcp-mux": []string{"demux"}}))
		answer := client.party.reads(request(map[string]any{"command": "answer", "call-id": id, "from-tag": "a", "to-tag": "b", "sdp": string(phone.sdp("RTP/AVP 0"))}))
		client.ufrag, client.password = find(b, answer, `ice-ufrag:(\S+)`), find(b, answer, `ice-pwd:(\S+)`)
	}}
}
