package simulation

import (
	"slices"
	"time"
)

// reporter receives a violation.
type reporter func(check, format string, args ...any)

// convergenceTime is how long a settled world may take to pass an audit: session.resume_grace and some seconds.
const convergenceTime = 40 * time.Second

// audit begins with compare. It then brings all phones and desks online, and compares everything that can be read with the model.
func (w *world) audit([]string) bool {
	w.compare(nil)
	if w.failed() {
		return true
	}

	w.eventually(w.checkReachability)
	w.closeTokens()
	w.eventually(w.checkViews, w.checkArchives, w.checkDelivered, w.checkAccess, w.checkRoles, w.checkFiles, w.checkFeatures, w.checkBackups, w.checkHolders, w.checkReplicas, w.checkAuditLog)
	w.tryRevoked()
	w.judgeSightings()
	return true
}

// eventually repeats the checks that fail, and reports what they find after convergenceTime, or once another check has failed.
func (w *world) eventually(checks ...func(reporter)) {
	end := time.Now().Add(convergenceTime)
	for pause := 500 * time.Millisecond; ; pause *= 4 {
		last := w.failed() || !time.Now().Before(end)
		checks = filter(checks, func(check func(reporter)) (failed bool) {
			check(func(name, format string, args ...any) {
				if last {
					w.violate(name, format, args...)
				} else if !failed {
					w.notef("not yet: "+name+": "+format, args...)
				}
				failed = true
			})
			return failed
		})
		if last || len(checks) == 0 {
			return
		}
		time.Sleep(min(pause, time.Until(end)))
	}
}

// everyone connects the devices of all enabled accounts.
func (w *world) everyone(report reporter, resources ...string) (online []*device) {
	for _, a := range filter(w.accounts, w.facts().enabled) {
		for _, resource := range resources {
			if d := w.online(w.facts().name(a), resource); d != nil {
				online = append(online, d)
			} else {
				report("loss.login", "%v cannot log in", a)
			}
		}
	}
	return online
}

// checkReachability has each account write to each other. Only a wall or a block may stop that.
func (w *world) checkReachability(report reporter) {
	online := w.everyone(report, "phone", "desk")
	for _, d := range online {
		w.checkUserData(func(string, string, ...any) {}, d) // reads the block list
	}
	var sent []*token
	phones := filter(online, func(d *device) bool { return d.kind == "phone" })
	for _, from := range phones {
		for _, to := range phones {
			if t := from.chat(to.name, ""); t != nil && !w.separated(from.account, to.account) && !w.mayInheritWall(from.account, to.account) {
				sent = append(sent, t)
			}
		}
	}
	await(5*time.Second, func() bool {
		return !slices.ContainsFunc(sent, func(t *token) bool { return !t.delivered && !t.bounced }) &&
			!slices.ContainsFunc(online, func(d *device) bool { return d.session != nil && len(d.session.unacked) > 0 })
	})
	for _, t := range filter(sent, func(t *token) bool { return !t.delivered }) {
		report("health.chat", "all nodes are ready, but %v was not delivered (bounced: %v)", t, t.bounced)
	}
}

func (w *world) checkArchives(report reporter) {
	for _, d := range w.everyone(report, "phone") {
		w.checkArchive(report, d)
		_, _ = d.ask("get", "", "<inbox xmlns='urn:xmpp:inbox:1'/>") // its previews are judged like all that a client receives
		for _, room := range aRoom.values {
			w.checkRoomArchive(report, d, room)
		}
	}
	for _, c := range w.clusters() {
		w.checkRecord(report, c)
	}
}
