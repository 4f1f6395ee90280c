// Package systemd reports a service's state (sd_notify(3)) and its log priorities (sd-daemon(3)) to systemd.
//
// Callers: cmd/musterd. Invariants: outside systemd, nothing is sent and the log is unchanged; a lost notification is
// repeated; the environment stays as it is, because a node may re-execute itself.
package systemd

import (
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	sendTimeout = time.Second
	maxStatus   = 1000 // bytes; systemd discards a datagram above 4096

	// A start outlasts even a TimeoutStartSec from a drop-in, because its extension is repeated.
	repeatStep = 5 * time.Second
	extension  = "EXTEND_TIMEOUT_USEC=300000000"
)

// Notifier sends the service's state. Its methods do nothing on nil, and may be called from any goroutine.
type Notifier struct {
	socket string

	mu       sync.Mutex
	state    string
	status   string
	failing  bool
	repeater *time.Timer
}

// The states after the start.
const (
	ready    = "READY=1"
	stopping = "STOPPING=1"
)

// NewNotifier takes the value of NOTIFY_SOCKET, and returns nil if that is empty.
func NewNotifier(socket string) *Notifier {
	if socket == "" {
		return nil
	}
	return &Notifier{socket: socket, state: extension}
}

// Status sets the status line of systemctl status.
func (n *Notifier) Status(status string) { n.change("", status) }

// Ready also ends the start, so that systemctl start returns.
func (n *Notifier) Ready(status string) { n.change(ready, status) }

// Stopping reports the shutdown. Later calls have no effect.
func (n *Notifier) Stopping(status string) { n.change(stopping, status) }

func (n *Notifier) change(state, status string) {
	if n == nil {
		return
	}
	status = strings.Join(strings.Fields(status), " ") // a line break would begin another variable
	status = strings.ToValidUTF8(status[:min(len(status), maxStatus)], "")

	n.mu.Lock()
	defer n.mu.Unlock()
	if state == "" {
		state = n.state
	}
	if n.state == stopping || state == n.state && status == n.status {
		return
	}

	n.state, n.status = state, status
	n.send()
}

// send requires n.mu.
func (n *Notifier) send() {
	err := n.write(n.state + "\nSTATUS=" + n.status)
	if err != nil && !n.failing {
		slog.Warn("systemd_not_notified", "error", err, "effect", "systemctl start may keep waiting")
	}
	n.failing = err != nil

	if n.repeater != nil {
		n.repeater.Stop()
	}
	if n.failing || n.state == extension {
		n.repeater = time.AfterFunc(repeatStep, func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.send()
		})
	}
}

// write connects each time, because systemd may have re-created its socket.
func (n *Notifier) write(message string) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	defer conn.Close()

	if err := conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
