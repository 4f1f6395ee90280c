package state

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// Scopes of retention rules. The values are stored.
const (
	Domain = "domain"
	Group  = "group"
)

// Rule is the retention period of a domain or a group.
type Rule struct {
	Scope  string
	Name   string        // the domain, or the group's ID
	Title  string        // the group's name
	Period time.Duration // 0: forever
}

// RuleEntry sets a rule. Faults: BadRequest.
func RuleEntry(r Rule) *log.Entry {
	return log.New(log.ComplianceRule, &compliancepb.Rule{Scope: r.Scope, Name: fsm.Text(r.Name), Title: fsm.Text(r.Title), Period: int64(r.Period)})
}

// RemoveRuleEntry removes a rule. Faults: NotFound.
func RemoveRuleEntry(scope, name string) *log.Entry {
	return log.New(log.ComplianceRule, &compliancepb.Rule{Scope: scope, Name: fsm.Text(name), Remove: true})
}

// Rules returns all rules.
func Rules(control fsm.Reader) (all []Rule) {
	for r := range RuleTable.Values(control) {
		all = append(all, Rule{r.Scope, r.Name, r.Title, time.Duration(r.Period)})
	}
	return all
}

func setRule(tx *fsm.Tx, body *compliancepb.Rule) error {
	key := ruleKey{body.Scope, body.Name}
	exists := RuleTable.Has(tx, key)
	switch {
	case body.Scope != Domain && body.Scope != Group || body.Name == "" || strings.Contains(body.Name, "\x00") || body.Period < 0:
		return fault.New(fault.BadRequest, "compliance.rule", body.Name, "a retention rule requires a domain or group and a period")
	case !body.Remove:
		RuleTable.Put(tx, key, body)
		return nil
	case !exists:
		return fault.New(fault.NotFound, "compliance.rule", body.Name, "there is no retention rule for this "+body.Scope)
	}
	RuleTable.Delete(tx, key)
	dropMembers(tx, body.Scope, body.Name)
	return nil
}

// Forever is the retention period of a record that never expires.
const Forever time.Duration = math.MaxInt64

// Policy is a set of retention periods and holds. A Guard consults two: the configured and the applied one.
type Policy struct {
	Held    HeldJIDs
	Periods []time.Duration // all that occur, shortest first; Forever is left out. Empty: nothing expires

	usual    time.Duration // the shortest period of a record with a local party; 0: those do not expire
	fallback time.Duration
	domains  map[string]time.Duration // those with a rule, and the present and former IM domains
	users    map[string][]membership
}

type membership struct {
	period      time.Duration
	from, until time.Time // as in Member
}

// policyOf returns the policy in which each limit has the value that pick returns. joined adds members to groups, by ID.
func policyOf(control fsm.Reader, limits []Limit, joined map[string][]string, pick func(Limit) int64) *Policy {
	p := &Policy{Held: Held(control), domains: map[string]time.Duration{}, users: map[string][]membership{}}
	period := func(d time.Duration) time.Duration {
		if d == 0 {
			return Forever
		}
		p.Periods = append(p.Periods, d)
		return d
	}
	p.fallback = period(time.Duration(pick(limits[0])))
	for _, d := range config.Domains(control) {
		p.domains[d] = p.fallback
	}
	defaults, unruled := len(p.Periods), maps.Clone(p.domains)
	for _, d := range servedDomains(control) {
		p.domains[d] = p.fallback
	}
	for _, l := range limits {
		r, isRule := l.Rule(pick(l))
		if !isRule || r.Period == NoRule {
			continue
		}
		d := period(r.Period)
		if r.Scope == Domain {
			p.domains[r.Name] = d
			delete(unruled, r.Name)
			continue
		}
		all := Members(control, r.Name)
		for _, j := range joined[r.Name] {
			all = append(all, Member{JID: j})
		}
		for _, m := range all {
			for _, name := range namesUntil(control, Party{JID: m.JID, Until: m.Until}) {
				p.users[name.JID] = append(p.users[name.JID], membership{d, m.From, name.Until})
			}
		}
	}
	usual := p.Periods
	if len(unruled) == 0 {
		usual = usual[defaults:]
	}
	if len(usual) > 0 {
		p.usual = slices.Min(usual)
	}
	slices.Sort(p.Periods)
	p.Periods = slices.Compact(p.Periods)
	return p
}

// Period returns how long a record of these parties (Record.Parties) and time is retained: Forever under a hold, and else
// the longest period of any party. That of a party is the longest of its groups, or else that of its domain, or
// else compliance.retention. A service such as conference.DOMAIN without a rule counts as DOMAIN, and a remote
// party counts only if its domain has a rule.
func (p *Policy) Period(parties []string, at time.Time) (longest time.Duration) {
	if p.Held.Covers(parties...) {
		return Forever
	}

	for _, j := range PartiesOf(p.Held.control, at, parties...) {
		longest = max(longest, p.periodOf(j, at))
	}
	if longest == 0 {
		return p.fallback
	}
	return longest
}

func (p *Policy) periodOf(j string, at time.Time) (d time.Duration) {
	var least time.Duration
	for _, m := range p.users[j] {
		switch {
		case !m.until.IsZero() && !at.Before(m.until):
		case at.Before(m.from):
			least = max(least, m.period)
		default:
			d = max(d, m.period)
		}
	}
	domain := j[strings.IndexByte(j, '@')+1:]
	if d == 0 {
		d = p.domains[domain]
	}
	if _, parent, ok := strings.Cut(domain, "."); d == 0 && ok {
		d = p.domains[parent]
	}
	if least > 0 {
		return max(cmp.Or(d, p.fallback), least)
	}
	return d
}

// Expired reports whether a record of these parties and time may be deleted now.
func (p *Policy) Expired(parties []string, at, now time.Time) bool {
	period := p.Period(parties, at)
	return period != Forever && now.Sub(at) >= period
}

// Shortens returns the shortest period that p gives to records which before retains longer; false if there are none.
func (p *Policy) Shortens(before *Policy) (shortest time.Duration, ok bool) {
	shortest = Forever
	if p.fallback < before.fallback {
		shortest = p.fallback
	}
	compare := func(j string, at time.Time) {
		switch is, was := p.periodOf(j, at), before.periodOf(j, at); {
		case is == 0 && was > 0 && len(p.Periods) > 0: // the other parties decide now
			shortest = min(shortest, p.Periods[0])
		case is > 0 && is < cmp.Or(was, before.fallback):
			shortest = min(shortest, is)
		}
	}
	for _, policy := range []*Policy{p, before} {
		for domain := range policy.domains { // order: a minimum
			compare(domain, time.Time{})
		}
		for j, all := range policy.users { // order: a minimum
			compare(j, time.Time{})
			for _, m := range all {
				compare(j, m.from)
				compare(j, m.until)
			}
		}
	}
	return shortest, shortest != Forever
}
