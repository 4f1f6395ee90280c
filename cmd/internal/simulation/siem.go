package simulation

import (
	"crypto/tls"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/internal/security/certs"
)

// siemRound is ample for two rounds of the audit export, each of which takes two seconds.
const siemRound = 10 * time.Second

var siemSequence = regexp.MustCompile(`"seq":(\d+)`)

// siem is a syslog server on the workstation.
type siem struct {
	mu       sync.Mutex
	received strings.Builder
}

func (s *siem) serve(listener net.Listener, secure *tls.Config) {
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		go func() {
			c := tls.Server(conn, secure)
			defer c.Close()
			frames, _ := io.ReadAll(c) // the sender repeats what was cut off
			s.mu.Lock()
			defer s.mu.Unlock()
			s.received.Write(frames)
		}()
	}
}

func (s *siem) text() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received.String()
}

// exportAudit sends a failed login to a SIEM, turns the export off, and checks that the numbers of the events have no gap.
func (o operator) exportAudit() bool {
	const address = workstation + ":6514"
	ca, err := certs.NewCA("siem", time.Now())
	if err != nil {
		return false
	}
	source, err := ca.IssueSource(time.Now(), workstation)
	if err != nil {
		return false
	}
	listener, err := o.w.Net.Host(workstation).Listen(address)
	if err != nil {
		return false
	}
	defer listener.Close()
	var server siem
	go server.serve(listener, &tls.Config{GetCertificate: source.GetCertificate})
	if !o.set("siem.authorities", string(ca.PEM())) || !o.set("siem.server", "tls://"+address) {
		return false
	}
	stranger := o.w.unique("stranger")
	o.consoleLogin(credentials{stranger, "wrong"})
	arrived := await(siemRound, func() bool { return strings.Contains(server.text(), stranger) })
	drained := o.reset("siem.server") && await(siemRound, func() bool {
		var status struct{ Server string }
		return o.query("siem.status", nil, &status) && status.Server == ""
	})
	last := 0
	for _, match := range siemSequence.FindAllStringSubmatch(server.text(), -1) {
		n, _ := strconv.Atoi(match[1])
		if last > 0 && n > last+1 {
			o.w.violate("loss.siem", "the SIEM received event %d after event %d", n, last)
		}
		last = max(last, n)
	}
	return arrived && drained
}
