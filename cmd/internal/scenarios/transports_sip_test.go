package scenarios_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// startPhone is the transport row of bob's SIP phone over UDP. It keeps its Contact when it registers at another node.
func startPhone(t *testing.T, far *farEnd) transportRig {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	p := o.phone(1)
	var serving sync.WaitGroup
	serving.Go(func() { p.serveAs(far) })
	t.Cleanup(func() {
		_ = p.conn.Close()
		serving.Wait()
	})
	return transportRig{o.world, "bob@" + domain, func(node uint32) {
		p.to = o.at[node]
		p.send("REGISTER sip:"+domain, []string{"From: <sip:bob@" + domain + ">;tag=b", "To: <sip:bob@" + domain + ">",
			fmt.Sprintf("Contact: <sip:bob@%s>", p.conn.LocalAddr())}, "")
	}}
}

// serveAs answers each MESSAGE as far decides, until the socket is closed.
func (p *phone) serveAs(far *farEnd) {
	statuses := map[reaction]string{takeIt: "200 OK", refuseTooLarge: "413 Request Entity Too Large",
		refuseForNow: "503 Service Unavailable", refuseForGood: "603 Decline"}
	answers, silentTo := map[string]string{}, "" // by request, for retransmissions; the address of a node
	b := make([]byte, 64<<10)
	for {
		n, from, err := p.conn.ReadFrom(b)
		if err != nil {
			return
		}
		head, body, _ := strings.Cut(string(b[:n]), "\r\n\r\n")
		if !strings.HasPrefix(head, "MESSAGE ") || from.String() == silentTo {
			continue
		}
		if answers[head] == "" {
			reaction := far.react(body)
			if reaction == goSilent {
				silentTo = from.String()
				continue
			}
			answers[head] = "SIP/2.0 " + statuses[reaction] + "\r\n"
			for line := range strings.SplitSeq(head, "\r\n") {
				switch name, _, _ := strings.Cut(line, ":"); name {
				case "Via", "From", "To", "Call-ID", "CSeq":
					answers[head] += line + "\r\n"
				}
			}
		}
		_, _ = p.conn.WriteTo([]byte(answers[head]+"Content-Length: 0\r\n\r\n"), from) // a lost response is asked for again
	}
}
