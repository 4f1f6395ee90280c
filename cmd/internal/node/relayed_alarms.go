package node

import (
	"slices"
	"strings"
	"time"

	"muster/auth"
	"muster/feature/telephony/cucm"
	"muster/fsm/cluster"
	"muster/monitor"
	"muster/replication"
)

// maxNotices bounds what is taken from one node.
const maxNotices = 16

// noticed are the alarms of a node's own that every node tells of, by the beginning of their names.
// What the others see for themselves (a node that is down) is not among them.
var noticed = []string{alarmCertificate, alarmNodeCertificate, alarmStartBlocked, alarmDisk, alarmForecast, alarmReplication, alarmMessages, alarmLogBudget, alarmTransfer, monitor.AlarmHalted, monitor.AlarmVersion, monitor.AlarmStopped, auth.AlarmHeld, auth.AlarmGuessed, cucm.AlarmPrefix, "postgresql-blocking", "acme-listen"}

// jobAlarms are also reported by every node, because only the node that runs the job sees its outside system fail.
// Notifications name them without a node.
var jobAlarms = []string{"backup-failed", "calendar-failed", "calendar-lag", "directory-accounts", "directory-groups", "directory-unreadable", "files-copies", "job-failed/", "no-recent-success/", "notify-failed/",
	"journal-failed", "journal-lag", "journal-refused", "missed-email-lag", "missed-email-refused", "postgresql-data-missing", "postgresql-failed", "postgresql-lag", "siem-failed"}

// notices implements replication.Config.Notices.
func (n *Node) notices() (out []replication.Notice) {
	for _, a := range n.alarms.Active() {
		if job, copied := jobAlarm(a.Name); (ownAlarm(a.Name) || job && !copied) && len(out) < maxNotices {
			out = append(out, replication.Notice{Name: a.Name, Severity: string(a.Severity), Reason: a.Reason, Since: a.Since})
		}
	}
	return out
}

// ownAlarm reports whether an alarm is one of noticed, of this node.
func ownAlarm(name string) bool {
	return !strings.Contains(name, noticeMark) && slices.ContainsFunc(noticed, func(p string) bool { return strings.HasPrefix(name, p) })
}

// jobAlarm reports whether an alarm is one of jobAlarms, and whether it is a copy of another node's.
func jobAlarm(name string) (is, copied bool) {
	is = slices.ContainsFunc(jobAlarms, func(p string) bool { return strings.HasPrefix(name, p) })
	return is, is && strings.Contains(name, noticeMark)
}

// noticeMark stands between an alarm's name and the node whose own it is.
const noticeMark = "@"

// noticeAlarms keeps the alarms of the others: "certificate@node2". What a node
// that does not answer said last stays until it speaks again, or is no member any more.
func (n *Node) noticeAlarms(health []replication.NodeHealth) {
	names, silent := map[uint32]string{}, map[string]bool{}
	for _, peer := range cluster.Nodes(n.machine) {
		names[peer.ID] = peer.Name
	}
	want := map[string]bool{}
	for _, h := range health {
		name := names[h.Node]
		if h.Node == n.identity.NodeID || name == "" {
			continue
		}
		silent[name] = !h.Reachable
		for _, a := range h.Notices[:min(len(h.Notices), maxNotices)] {
			full := a.Name + noticeMark + name
			want[full] = true
			n.alarms.Raise(monitor.Alarm{Name: full, Severity: monitor.Severity(a.Severity), Reason: textOnNode.Text(name, a.Reason), Since: a.Since})
		}
	}
	for _, a := range n.alarms.Active() {
		if _, name, ok := strings.Cut(a.Name, noticeMark); ok && !want[a.Name] && !silent[name] {
			n.alarms.Clear(a.Name)
		}
	}
}

// betterElsewhere reports whether another node serves clients a certificate that they do not refuse.
func (n *Node) betterElsewhere(t monitor.Topology, health []replication.NodeHealth) bool {
	// An expiry or a new domain affects all nodes at once, so the others must have had time to notice and report it.
	if time.Since(time.Unix(0, n.acceptedAt.Load())) < 3*healthStep {
		return false
	}

	return slices.ContainsFunc(health, func(h replication.NodeHealth) bool {
		serves := h.Node != t.Self && h.Reachable && t.Reports[h.Node].State.Ready
		return serves && !slices.ContainsFunc(h.Notices, func(a replication.Notice) bool {
			return a.Name == alarmCertificate && a.Severity == string(monitor.Critical)
		})
	})
}
