package notify

import (
	"context"
	"time"

	"muster/fsm/cluster"
	"muster/internal/draft"
	"muster/internal/phrase"
)

const recordTime = 3 * time.Second // a test must also end without a quorum

var (
	textNoDestination = phrase.New("checklist.alarms.none", "Alarms are not sent anywhere, so a failure can go unnoticed. Set notify.mail_server and notify.mail_to, or a webhook, syslog or SNMP destination.")
	textUntested      = phrase.New("checklist.alarms.untested", "The saved %s destination has not accepted a test alarm. Send one with muster test alarm.")
)

// testedName is the cluster variable that holds the destination of a channel's last successful test.
func testedName(channel string) string { return secretName(channel) + ".tested" }

func (f *Feature) tested(channel string) (string, error) {
	return cluster.Variable(f.r.State(), testedName(channel), f.vault.Open)
}

// target identifies where a channel delivers; "" if it is off.
func (f *Feature) target(channel string) string {
	address := addressOf(f.r.Live(), channel)
	if address != "" && channel == mail {
		address += " " + f.r.Live().String(setMailTo)
	}
	return address
}

// recordTest stores the outcome of a test of the saved settings.
func (f *Feature) recordTest(ctx context.Context, channel, target string, passed bool) {
	if !passed {
		target = ""
	}
	if before, _ := f.tested(channel); before == target || draft.In(ctx) { // an unreadable one is replaced
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	entry, err := cluster.VariableEntry(f.r.State(), testedName(channel), target, f.vault.Seal)
	if err == nil {
		err = f.r.Propose(ctx, entry)
	}
	if err != nil {
		f.r.Logger().Warn("alarm_test_not_recorded", "channel", channel, "error", err)
	}
}

// Unfinished returns what the installation checklist lacks: "" if there are destinations, and each has passed its last
// test.
func (f *Feature) Unfinished(context.Context) (problem string, err error) {
	problem = textNoDestination.Text()
	for _, channel := range channels {
		target := f.target(channel)
		if target == "" {
			continue
		}
		tested, err := f.tested(channel)
		switch {
		case err != nil:
			return "", err
		case tested != target:
			return textUntested.Text(channel), nil
		}
		problem = ""
	}
	return problem, nil
}
