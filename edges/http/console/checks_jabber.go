package console

import (
	"context"
	"strings"

	"muster/fsm/config"
	"muster/internal/fault"
)

func (q *request) jabberEnabled() bool {
	value, _, _ := config.Effective(q.c.o.State, "jabber.enabled", 0)
	return value == "true"
}

// jabberFindings lists the users who cannot control a desk phone from Jabber.
func (q *request) jabberFindings() []finding {
	if !q.jabberEnabled() || !q.mayRun("jabber.check") {
		return nil
	}
	var out struct {
		Count int
		Users []struct{ User string }
	}
	say := q.texts.say
	f := finding{Group: "users", Level: warning, Title: say("check.noctiline"), URL: Root + "do/jabber.check", Link: say("do.jabber.check")}
	if err := q.call("jabber.check", nil, &out); err != nil {
		f.Problem = fault.Public(err)
		return []finding{f}
	}
	if out.Count == 0 {
		return []finding{{Group: "users", Title: say("check.ctiline")}}
	}
	var names []string
	for _, u := range out.Users {
		names = append(names, u.User)
	}
	f.Problem, f.Cause, f.Fix = q.texts.count("check.ctilineproblem", out.Count), (&view{q: q}).Few(names, checkedUsers), say("check.ctilinefix")
	return []finding{f}
}

// jabberNameFinding says whether Jabber can discover a domain's services in DNS: through CUCM, or directly.
func (q *request) jabberNameFinding(ctx context.Context, domain string) finding {
	say := q.texts.say
	f := finding{Group: "network", Level: warning, Title: say("check.nojabbername", domain), Problem: say("check.nameproblem"), Fix: say("check.namefix")}
	for _, service := range []string{"cisco-uds", "cuplogin"} {
		found, err := q.c.o.Network.Found(ctx, service, domain)
		if len(found) > 0 {
			return finding{Group: "network", Title: say("check.jabbername", "_"+service+"._tcp."+domain, strings.Join(found, ", "))}
		}
		if err != nil {
			f.Cause = fault.Public(err)
		}
	}
	return f
}
