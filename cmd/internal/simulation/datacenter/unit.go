package datacenter

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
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

func (u Unit) restarts(status int) bool { return !slices.Contains(u.prevent, strconv.Itoa(status)) }
