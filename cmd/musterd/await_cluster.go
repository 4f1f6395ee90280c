package main

import (
	"log/slog"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/systemd"
	"muster/internal/fault"
	"muster/replication/pki"
)

const awaitStep = 2 * time.Second

// awaitCluster lets the service be started before setup has created or joined a cluster. It returns the configuration,
// which setup may have changed.
func awaitCluster(file string, conf bootstrap.Config, manager *systemd.Notifier) bootstrap.Config {
	_, err := pki.Load(conf.Data)
	if !fault.Is(err, fault.NotFound) {
		return conf
	}
	slog.Warn("start_waits_for_cluster", "dir", conf.Data, "reason", fault.Public(err))

	// The identity is unreadable until a command that runs as root has handed all other files to the service user.
	for err != nil {
		manager.Ready("Not serving: " + fault.Public(err))
		time.Sleep(awaitStep)

		if conf, err = bootstrap.Load(file); err == nil {
			_, err = pki.Load(conf.Data)
		}
	}
	return conf
}
