package simulation

import (
	"fmt"
	"slices"
	"time"

	"muster/internal/fault"
)

// retain sets a retention period of the main cluster.
func (w *world) retain(args []string) bool {
	return w.administer(w.main, "settings.set", setting(args[0], args[1]), func(f facts) { f[fact{kind: retentionFact, name: args[0]}] = args[1] })
}

// hold places or releases a legal hold in the main cluster.
func (w *world) hold(args []string) bool {
	a := w.local(args[0])
	if a == nil {
		return false
	}
	held, name := fact{kind: holdFact, to: a.number}, fmt.Sprint("case ", a.number)
	return w.facts().has(held) != (args[1] == "yes") && w.change(func() error {
		if args[1] == "no" {
			return tolerate(fault.NotFound, w.do(w.main, "compliance.release", input{"name": name, "reason": "settled"}, nil))
		}
		return tolerate(fault.Conflict, w.do(w.main, "compliance.hold", input{"name": name, "jids": []string{w.jid(a)}, "reason": "litigation", "allow_unknown": true}, nil))
	}, func(f facts) { f.put(held, args[1]) })
}

// expireTokens marks the tokens and files that retention may delete by the true time.
func (w *world) expireTokens() {
	for _, v := range w.inForce() {
		archive, record := v.period("archive.max_age"), v.period("compliance.retention")
		for _, t := range w.tokens {
			age := time.Since(t.sent) + time.Second + w.smallSkew
			t.archiveExpired = t.archiveExpired || archive > 0 && age >= archive
			t.recordExpired = t.recordExpired || record > 0 && age >= record && !v.holds(t.from) && !v.holds(w.addressee(t))
		}
		for _, u := range w.uploads {
			age := time.Since(u.sent) + time.Second + w.smallSkew
			u.expired = u.expired || u.cluster == w.main && archive > 0 && age >= archive
		}
	}
}

// addressee returns the only account that can receive a chat message, or nil.
func (w *world) addressee(t *token) *account {
	if t.audited || t.to == "" {
		return t.recipient
	}
	for _, a := range w.accounts {
		if w.transitOf(t).all(func(f facts) bool { return f.name(a) == t.to }) {
			return a
		}
	}
	return nil
}

// overdue reports whether the retention job, which runs every minute, must have deleted a token from the archives.
func (w *world) overdue(t *token) bool {
	const jobInterval = 70 * time.Second
	if t.acked.IsZero() || t.crossing || !w.calmFor(jobInterval) {
		return false
	}
	for _, v := range slices.Backward(w.versions) {
		if period := v.period("archive.max_age"); period == 0 || time.Since(t.acked) < period+jobInterval+w.smallSkew {
			return false
		}
		if time.Since(v.confirmed) > jobInterval {
			break
		}
	}
	return true
}

func (f facts) period(setting string) time.Duration {
	return duration(f[fact{kind: retentionFact, name: setting}])
}

func (f facts) holds(a *account) bool { return a != nil && f.has(fact{kind: holdFact, to: a.number}) }

type record struct {
	Type, Body string
	Time       time.Time
}

func (w *world) searchRecord(report reporter, c *cluster, participant string) (all []record) {
	for after := ""; ; {
		var page struct {
			Records []record
			Next    string
		}
		if err := w.do(c, "compliance.search", input{"participant": participant, "text": "tok", "limit": 1000, "after": after}, &page); err != nil {
			report("loss.record", "the search failed: %v", err)
		}
		if all, after = append(all, page.Records...), page.Next; after == "" {
			return all
		}
	}
}

// checkRecord checks that the sender's cluster has recorded each message once, and finds it by either participant.
func (w *world) checkRecord(report reporter, c *cluster) {
	required := filter(w.tokens, func(t *token) bool {
		return t.accepted() && !t.report && t.session.cluster == c && !t.recordExpired && (t.recipient != nil || t.room != "" && w.hostOf(t.room) == c)
	})
	records := w.searchRecord(report, c, "")
	for _, t := range required {
		found := filter(records, func(r record) bool { return r.Body == t.text() && r.Type != "stopped-wall" })
		if len(found) > 1 && w.copiedByHold(t) {
			w.count("excused: copied again for a legal hold")
		} else if len(found) != 1 {
			report("loss.record", "the compliance record of %s has %v %d times: %v", c.name, t, len(found), found)
			continue
		}
		checkStamp(report, t, found[0].Time)
	}
	for _, a := range filter(w.accounts, func(a *account) bool { return c == w.main && w.facts().name(a) != "" && !a.moved }) {
		records := w.searchRecord(report, c, w.jid(a))
		for _, t := range required {
			if (t.from == a || t.recipient == a) && !slices.ContainsFunc(records, func(r record) bool { return r.Body == t.text() }) {
				report("loss.record", "a search for %v does not find %v", a, t)
			}
		}
	}
}

// copiedByHold reports whether a token may have arrived as history, which a hold records as it is stored (compliance.md).
func (w *world) copiedByHold(t *token) bool {
	arrived := func(a *account) bool { return a.transferred() && (a.is(t.from) || a.is(t.recipient)) }
	return slices.ContainsFunc(w.accounts, arrived) && w.versions.any(func(f facts) bool { return slices.ContainsFunc(w.accounts, f.holds) })
}
