package demo

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"

	"muster/feature/operations/notify"
	"muster/monitor/checklistapi"
)

// install takes the steps of the installation checklist that an administrator would. The certificate is complete already.
func (c *Cluster) install(ctx context.Context) error {
	first := c.Nodes[0]
	// The first backup starts at once.
	if err := first.Admin.Operate(ctx, "backup.passphrase", map[string]string{"passphrase": c.BackupPassphrase}, nil); err != nil {
		return err
	}

	err := first.Set(ctx,
		"files.address", "https://"+first.Addresses.HTTPS,
		"notify.syslog", "udp://"+c.syslogAddress(),
		"compliance.enabled", "true",
		"archive.max_age", "0s",
		"presence.auto_approve", "true", // the choices for employees without a mail server
		"presence.end_times", "true",
		"presence.meeting_alone", "true",
		"push.web", "true",
		"search.groups", visibleGroups)
	if err != nil {
		return err
	}

	var tested notify.Tested
	if err := first.Admin.Operate(ctx, "alarm.test", notify.Which{}, &tested); err != nil {
		return err
	}
	if tested.Failed {
		return errors.New(tested.Text)
	}
	return nil
}

// checkInstalled fails while an item of the checklist is not done. A cluster that is too small for failover keeps that item.
func (c *Cluster) checkInstalled(ctx context.Context) error {
	var list checklistapi.List
	if err := c.Nodes[0].Admin.Operate(ctx, "checklist.list", struct{}{}, &list); err != nil {
		return err
	}

	for _, item := range list.Items {
		unattainable := item.Name == "voters" && !c.survivesFailure()
		if item.Pending() && !unattainable {
			return errors.New(item.Name + ": " + item.Problem)
		}
	}
	return nil
}

// survivesFailure reports whether the cluster keeps its quorum without one node.
func (c *Cluster) survivesFailure() bool { return len(c.Nodes) >= 3 }

// syslogAddress is where the demo receives alarms. The first node uses this port only for TCP.
func (c *Cluster) syslogAddress() string { return c.Nodes[0].Addresses.Cluster }

func (c *Cluster) alarmLog() string { return filepath.Join(c.Dir, "alarms.log") }

// receiveAlarms starts the cluster's alarm destination: a syslog server that appends to alarmLog until ctx ends.
func (c *Cluster) receiveAlarms(ctx context.Context, busy *sync.WaitGroup) error {
	conn, err := net.ListenPacket("udp", c.syslogAddress())
	if err != nil {
		return err
	}

	out, err := os.OpenFile(c.alarmLog(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		conn.Close()
		return err
	}

	context.AfterFunc(ctx, func() { conn.Close() })
	busy.Go(func() {
		defer out.Close()
		datagram := make([]byte, 1<<16)
		for {
			n, _, err := conn.ReadFrom(datagram)
			if err != nil {
				return
			}
			_, _ = out.Write(append(bytes.TrimSpace(datagram[:n]), '\n')) // the console shows the alarm in any case
		}
	})
	return nil
}
