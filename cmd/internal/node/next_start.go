package node

import (
	"os"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/replication/pki"
)

const nextStartStep = 5 * time.Second

var textStartBlocked = phrase.New("alarm.start-blocked",
	"this node would not start again with %s: %s. Correct this before you restart the node or its host")

// watchNextStart raises an alarm while the files that only a start reads are unusable.
func (n *Node) watchNextStart() {
	if info, err := os.Stat(n.o.ConfigFile); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return
	}

	failed := false
	for n.tick(nextStartStep) {
		err := n.checkNextStart()
		if err == nil {
			n.alarms.Clear(alarmStartBlocked.ID())
		} else if failed { // a single failure may be a file that was being replaced
			reason := textStartBlocked.Text(n.o.ConfigFile, fault.Explain(err))
			n.alarms.Raise(alarmStartBlocked.Alarm(reason))
		}
		failed = err != nil
	}
}

func (n *Node) checkNextStart() error {
	conf, err := bootstrap.Load(n.o.ConfigFile)
	if err != nil {
		return err
	}
	if _, err := pki.Load(conf.Data); fault.Is(err, fault.Internal) { // its public text would not name the file
		return fault.New(fault.Unavailable, "node.open", conf.Data, err.Error())
	} else if err != nil {
		return err
	}

	_, err = openCertificate(conf, n.givenCertificate(), nil)
	return err
}
