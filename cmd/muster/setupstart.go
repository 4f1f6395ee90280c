package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// serviceName is the unit, and the user, that packages bring.
const serviceName = "muster"

// start has the server running: by the service that a package brought, else somebody has to start it.
func (q *questions) start() error {
	a := q.a
	answers := func() bool { return a.node.Call(a.ctx, http.MethodGet, "/status", nil, new(adminapi.Status)) == nil }
	if answers() {
		return nil
	}
	if a.config == defaultConfig && os.Geteuid() == 0 && exec.CommandContext(a.ctx, "systemctl", "cat", serviceName).Run() == nil {
		q.say("Starting the service %s and enabling it at boot.", serviceName)
		if out, err := exec.CommandContext(a.ctx, "systemctl", "enable", "--now", serviceName).CombinedOutput(); err != nil {
			return &fault.Error{Code: fault.Unavailable, Op: "setup", Subject: serviceName, Err: err,
				Text: fmt.Sprintf("the service failed to start: %s; see journalctl -u %s", strings.TrimSpace(string(out)), serviceName)}
		}
		return nil
	}
	q.say("\nStart the server in another terminal or as a service; setup continues once it is running:\n\n    musterd --config %s\n", a.config)
	for !answers() {
		select {
		case <-time.After(waitStep):
		case <-a.ctx.Done():
			return fault.New(fault.Timeout, "setup", "", "interrupted: run muster setup again to continue")
		}
	}
	return nil
}
