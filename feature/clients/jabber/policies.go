package jabber

import (
	"slices"
	"strings"

	"muster/fsm/config"
)

var (
	setLocalHistory = config.Bool("jabber.local_history", true, config.Cluster,
		"Allow Cisco Jabber to store chat history on the user's device. By Cisco's guides, Jabber offers persistent chat rooms only if this is on. Jabber reads it at login.")
	setCutAndPaste = config.Bool("jabber.cut_and_paste", true, config.Cluster,
		"Allow users to cut and paste text in Cisco Jabber's chats. Jabber reads it at login.")
)

type policy struct {
	property string
	setting  *config.BoolSetting
}

var policies = []policy{{"IM.AllowLocalTranscript", setLocalHistory}, {"IM.AllowCutAndPaste", setCutAndPaste}}

// forbidden reports whether a property is a policy that is off. A value that the user has stored must not contradict it.
func (q *request) forbidden(property string) bool {
	return slices.ContainsFunc(policies, func(p policy) bool {
		return strings.EqualFold(p.property, property) && !q.router.Live().Bool(p.setting)
	})
}

const (
	failoverSeconds = 5   // after which a failed node's users can log in elsewhere; see docs/ARCHITECTURE.md
	loginsPerSecond = 100 // by Jabber, that two cores handle; see docs/bench.md
	leastSpread     = 5   // seconds between the limits, so that a random wait exists
)

// reloginLimits returns the range in which Jabber picks a random wait before it logs in again after a node failure, in
// seconds. users is the number of users of the failed node.
func reloginLimits(users int) (lower, upper int) {
	return failoverSeconds, failoverSeconds + max(leastSpread, users/loginsPerSecond)
}
