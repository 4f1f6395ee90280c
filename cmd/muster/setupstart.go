package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// serviceName names the systemd unit and the user that the packages create.
const serviceName = "muster"

// unattendedStart is how long an unattended setup waits for musterd if it cannot start it.
const unattendedStart = 5 * time.Minute

// hasUnit reports whether setup can start the packaged service.
func (q *questions) hasUnit() bool {
	return q.a.config == defaultConfig && os.Geteuid() == 0 && exec.CommandContext(q.a.ctx, "systemctl", "cat", serviceName).Run() == nil
}

// start starts the packaged service, or else waits until the administrator has started musterd.
func (q *questions) start() error {
	a := q.a
	answers := func() bool {
		_, err := call(a, adminapi.OpClusterStatus, operation.None{})
		return err == nil
	}
	if answers() {
		return nil
	}
	if q.hasUnit() {
		q.say("Starting the service %s and enabling it at boot.", serviceName)
		// Setup itself waits for the node, and shows the progress of a long catch-up.
		if out, err := exec.CommandContext(a.ctx, "systemctl", "enable", "--now", "--no-block", serviceName).CombinedOutput(); err != nil {
			return &fault.Error{Code: fault.Unavailable, Op: "setup", Subject: serviceName, Err: err,
				Text: fmt.Sprintf("the service failed to start: %s; see journalctl -u %s", strings.TrimSpace(string(out)), serviceName)}
		}
		return nil
	}
	q.say("\nStart the server in another terminal or as a service; setup continues once it is running:\n\n    musterd --config %s\n", a.config)
	for begun := time.Now(); !answers(); {
		if q.unattended() && time.Since(begun) > unattendedStart {
			return fault.New(fault.Timeout, "setup", "", "musterd is not running: start it, and run muster setup again to continue")
		}
		select {
		case <-time.After(waitStep):
		case <-a.ctx.Done():
			return errInterrupted
		}
	}
	return nil
}
