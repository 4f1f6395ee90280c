package notify

import (
	"context"
	"time"

	"muster/feature/operations/notify/state"
	"muster/internal/draft"
	"muster/internal/phrase"
)

const recordTime = 3 * time.Second // a test must also end without a quorum

var (
	textNoDestination = phrase.New("checklist.alarms.none", "Alarms are not sent anywhere, so a failure can go unnoticed. Set notify.mail_server and notify.mail_to, or a webhook, syslog or SNMP destination.")
	textUntested      = phrase.New("checklist.alarms.untested", "The saved %s destination has not accepted a test alarm. Send one with muster test alarm.")
)

// testedName is the secret that holds the destination of a channel's last successful test. A webhook's URL may contain a token.
func testedName(channel string) string { return secretName(channel) + ".tested" }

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
	if before, _ := f.vault.Open(testedName(channel)); before == target || draft.In(ctx) { // an unreadable one is replaced
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTime)
	defer cancel()
	if err := f.r.StoreSecret(ctx, testedName(channel), target); err != nil {
		f.r.Logger().Warn("alarm_test_not_recorded", "channel", channel, "error", err)
	}
}

// Unfinished returns what the installation checklist lacks: "" if there are destinations, and each has passed its last
// test and is not failing.
func (f *Feature) Unfinished(context.Context) (problem string, err error) {
	problem, active := textNoDestination.Text(), state.Open(f.r.State())
	for _, channel := range channels {
		target := f.target(channel)
		if target == "" {
			continue
		}
		tested, err := f.vault.Open(testedName(channel))
		switch failure, failing := active[alarmFailed+channel]; {
		case err != nil:
			return "", err
		case failing:
			return failure.Reason, nil
		case tested != target:
			return textUntested.Text(channel), nil
		}
		problem = ""
	}
	return problem, nil
}
