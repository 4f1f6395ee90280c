package softphone

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

var (
	alarmEmergency = health.DeclareAlarm(health.Condition{Name: "softphone-emergency/N", Scope: health.Node, Severity: health.Warning,
		Title: "A user dialed an emergency number", Page: "integrations/softphone",
		Effect: "A user dialed an emergency number on the softphone within the last hour. Each attempt has its own alarm. The call was refused, unless `softphone.route_emergency_calls` is on.",
		Remedy: "Check that the user has reached help. If the number is an extension, adjust `softphone.emergency_numbers` or `softphone.outside_prefixes`."})
	alarmFull = health.DeclareAlarm(health.Condition{Name: "softphone-call-limit", Scope: health.Node, Severity: health.Warning,
		Title: "The softphone call limit was reached", Page: "integrations/softphone",
		Effect: "A softphone call was refused within the last hour because the cluster had reached its limit of simultaneous calls.",
		Remedy: "Raise `softphone.max_calls` if the trunk has the capacity. If the load is unexpected, check the PBX's call records for toll fraud."})

	textEmergencyRefused = phrase.New("alarm.softphone-emergency", "%s dialed the emergency number %s at %s; the call was refused and the user was told to use a phone")
	textEmergencyRouted  = phrase.New("alarm.softphone-emergency-routed", "%s dialed the emergency number %s at %s; the call was allowed and carries no location")
	textFull             = phrase.New("alarm.softphone-call-limit", "softphone calls were refused at the limit of %d simultaneous calls; raise softphone.max_calls")
)

// alarmTime is how long an alarm outlasts its cause.
const alarmTime = time.Hour

// maxEmergencyAlarms bounds the alarms that one user raises on a node, so that redialing hides no other user's.
const maxEmergencyAlarms = 5

type counters struct {
	answered, unanswered, failed, refused, emergencies atomic.Int64

	lastFull atomic.Int64 // Unix seconds

	mu             sync.Mutex
	emergencyCalls []emergencyCall // within alarmTime, oldest first
}

type emergencyCall struct {
	user  jid.JID
	at    time.Time
	alarm health.Alarm
}

func (n *counters) ended(c softphone.Call, why softphone.Reason) {
	if c.Stage == softphone.Answered {
		n.answered.Add(1)
	} else {
		n.unanswered.Add(1)
	}
	if why.Is(softphone.Unavailable) || why.Is(softphone.Incompatible) || why.Is(softphone.MediaFailed) || why.Is(softphone.ServerStopped) {
		n.failed.Add(1)
	}
}

func (n *counters) addEmergency(latest emergencyCall) {
	n.mu.Lock()
	defer n.mu.Unlock()
	own := 0
	for i, c := range slices.Backward(n.emergencyCalls) {
		if c.user != latest.user {
			continue
		}
		if own++; own == maxEmergencyAlarms {
			n.emergencyCalls = slices.Delete(n.emergencyCalls, i, i+1)
			break
		}
	}
	n.emergencyCalls = append(n.emergencyCalls, latest)
}

func (n *counters) emergencyAlarms() (all []health.Alarm) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.emergencyCalls = slices.DeleteFunc(n.emergencyCalls, func(c emergencyCall) bool { return time.Since(c.at) >= alarmTime })
	for _, c := range n.emergencyCalls {
		all = append(all, c.alarm)
	}
	return all
}

func (f *Feature) noteEmergency(u jid.JID, number string, routed bool) {
	now, text := time.Now(), textEmergencyRefused
	if routed {
		text = textEmergencyRouted
	}
	c := alarmEmergency.Of(strconv.FormatInt(f.count.emergencies.Add(1), 10))
	f.count.addEmergency(emergencyCall{u, now, c.Alarm(text.Text(u.String(), number, now.UTC().Format(time.RFC3339)))})
	f.r.Logger().Warn("softphone_emergency_number", "user", u, "number", number, "routed", routed)
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	all := f.count.emergencyAlarms()
	if f.SoftphoneEnabled() && time.Since(time.Unix(f.count.lastFull.Load(), 0)) < alarmTime {
		all = append(all, alarmFull.Alarm(textFull.Text(f.r.Live().Int(setClusterCalls))))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_softphone_answered_total", "Softphone calls that ended after they were answered.", float64(f.count.answered.Load())),
		metric.Counter("muster_softphone_unanswered_total", "Softphone calls that ended without an answer.", float64(f.count.unanswered.Load())),
		metric.Counter("muster_softphone_failed_total", "Softphone calls that ended because of a trunk, codec, media or node failure.", float64(f.count.failed.Load())),
		metric.Counter("muster_softphone_refused_total", "Softphone calls, transfers and redirects rejected by the policy or a limit.", float64(f.count.refused.Load())),
		metric.Counter("muster_softphone_emergency_total", "Emergency numbers dialed on the softphone, whether refused or routed.", float64(f.count.emergencies.Load())),
	}
}

var connectionCheck = health.Declare(health.Condition{Name: "softphone", Title: "Softphone", Severity: health.Critical,
	Effect: "Users may be unable to place or receive phone calls."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.SoftphoneEnabled() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, struct{}{})}
}
