package xmpp

import (
	"io"
	"net"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// reportCPU reports the CPU time of client and server per iteration, from its call until the end of the benchmark's loop.
func reportCPU(b *testing.B) (done func()) {
	used := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	return func() { b.ReportMetric(float64((used()-before).Microseconds())/float64(b.N), "cpu-µs/op") }
}

// connectUntilClosed makes connections that the server closes.
func connectUntilClosed(b *testing.B, address net.Addr) {
	defer reportCPU(b)()
	for b.Loop() {
		c, err := net.Dial("tcp", address.String())
		if err != nil {
			b.Fatal(err)
		}
		if n, _ := io.Copy(io.Discard, c); n > 0 {
			b.Fatal("the server answered")
		}
		c.Close()
	}
}

// BenchmarkAdmission compares a refused connection with the least that a TCP server can do, and with a login.
func BenchmarkAdmission(b *testing.B) {
	b.Run("accept and close", func(b *testing.B) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				c.Close()
			}
		}()
		connectUntilClosed(b, l.Addr())
	})
	b.Run("refusal", func(b *testing.B) {
		f := start(b, "c2s.unauthenticated", "1")
		waiting := f.dial()
		waiting.Send(openStream)
		waiting.Expect(`</stream:features>`)
		connectUntilClosed(b, f.srv.Addresses()[0])
	})
	b.Run("login", func(b *testing.B) {
		f := start(b, "c2s.connection_rate_per_address", "1000000")
		defer reportCPU(b)()
		for i := 0; b.Loop(); i++ {
			f.online("alice", strconv.Itoa(i)).Conn.Close()
		}
	})
}
