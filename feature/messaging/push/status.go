package push

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/feature/messaging/push/state"
	"muster/internal/jid"
	"muster/internal/operation"
)

// UseFederation tells the feature which remote and component domains stanzas can be sent to.
func (f *Feature) UseFederation(allowed func(domain string) bool) *Feature {
	f.allowed = allowed
	return f
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("push.status", operation.Reader, "List the push services that clients have registered, and whether they are allowed.", f.status),
	}
}

// Status is the output of push.status.
type Status struct {
	operation.Sentence
	operation.Verdict
	Services []ServiceStatus `json:"services"`
}

// ServiceStatus describes the push service of one domain.
type ServiceStatus struct {
	Domain        string `json:"domain"`
	Registrations int    `json:"registrations"`
	OK            bool   `json:"ok"`
	Problem       string `json:"problem"`
}

func (f *Feature) status(context.Context, *operation.None) (*Status, error) {
	counts := map[ServiceStatus]int{}
	state.Each(f.r.State(), func(_ jid.JID, s state.Service) {
		if s.Browser == nil {
			counts[ServiceStatus{Domain: s.JID.Domain, OK: f.reachable(s.JID.Domain), Problem: textPushNotPartner.Text()}]++
		} else if f.browsers.Enabled() {
			host, allowed := f.browsers.Host(s.Browser)
			counts[ServiceStatus{Domain: host, OK: allowed, Problem: textPushNotHost.Text()}]++
		}
	})
	out := &Status{Text: textPushAllowed.Text(), Services: []ServiceStatus{}}
	for _, s := range slices.SortedFunc(maps.Keys(counts), func(a, b ServiceStatus) int { return strings.Compare(a.Domain, b.Domain) }) {
		if s.Registrations = counts[s]; s.OK {
			s.Problem = ""
		} else {
			out.Text, out.Failed = textPushBlocked.Text(), true
		}
		out.Services = append(out.Services, s)
	}
	if len(counts) == 0 {
		out.Text = textPushNone.Text()
	}
	return out, nil
}
