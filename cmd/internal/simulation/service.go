package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/cmd/internal/simulation/overlay"
)

// Unit holds the restart rules of a systemd service.
type Unit struct {
	delay   time.Duration
	prevent []string
}

// ParseUnit reads a unit file. It refuses restart rules that the simulation does not implement.
func ParseUnit(text string) (Unit, error) {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	seconds, err := strconv.Atoi(values["RestartSec"])
	if err != nil || values["Restart"] != "on-failure" || values["StartLimitBurst"]+values["WatchdogSec"] != "" {
		return Unit{}, errors.New("the simulation implements Restart=on-failure with RestartSec in seconds, and neither StartLimitBurst nor WatchdogSec")
	}
	return Unit{time.Duration(seconds) * time.Second, strings.Fields(values["RestartPreventExitStatus"])}, nil
}

// start is systemctl start, unless the service is enabled: the administrator does not notice a failed service.
func (s *server) start() {
	if !s.enabled {
		s.enabled = true
		s.launch()
	}
}

func (s *server) launch() {
	if s.enabled && s.Process() == nil {
		s.failure = ""
		s.Launch()
	}
}

func (s *server) exited(status int, reason string) {
	overlay.Clock(0).Run(func() { s.d.logger.Warn("process_exited", "node", s.Name, "status", status, "reason", reason) })
	if slices.Contains(s.d.unit.prevent, strconv.Itoa(status)) {
		s.failure = fmt.Sprintf("exited with status %d: %s", status, reason)
		return
	}
	time.AfterFunc(s.d.unit.delay, s.launch)
}

// kill is kill -9, after which systemd restarts the node.
func (s *server) kill() { s.Process().Exit(137, "SIGKILL") }

// powerOff takes the percentage of unsynchronized writes that survive.
func (s *server) powerOff(keep int) {
	s.enabled = false
	s.Kill(keep)
}

// stop is systemctl stop.
func (s *server) stop() {
	const drainTime = 5 * time.Second // as in cmd/musterd
	s.enabled = false
	p := s.Process()
	if p == nil {
		return
	}
	if p == s.stopping { // systemd lets the second command wait for the first one's job
		p.Wait()
		return
	}

	s.stopping = p
	_ = s.Call(drainTime, func(ctx context.Context, n nodetest.Node) error { n.Drain(ctx); return nil })
	_ = p.Terminate()
	s.launch() // if start was called meanwhile
}
