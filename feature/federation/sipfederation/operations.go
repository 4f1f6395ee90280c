package sipfederation

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/internal/sip/sipdomain"
	"muster/log"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("sipfederation.status", operation.Reader, "Show each SIP federated domain's connection and subscriptions on all nodes.", f.status),
		operation.New("sipfederation.test", operation.Reader, "Test SIP federation with one or all domains and show each step's result.", f.test),
		operation.New("sipfederation.users", operation.Reader, "List the Skype for Business and Lync users who share an IM domain with this cluster (advanced intradomain routing).", f.users),
		operation.New("sipfederation.add-users", operation.Administrator, "Route users of a shared IM domain to Skype for Business or Lync (advanced intradomain routing).", f.addUsers, operation.Changes),
		operation.New("sipfederation.remove-users", operation.Administrator, "Stop routing users of a shared IM domain to Skype for Business or Lync (advanced intradomain routing).", f.removeUsers, operation.Changes),
	}
}

// Status is the output of sipfederation.status.
type Status struct {
	Domains []sipdomain.Status `json:"domains"`
}

const (
	askStatus rpc.Node[rpc.None, []sipdomain.Status] = "sipfederation.status"

	statusTime = 3 * time.Second
)

func (f *Feature) localStatus(rpc.None) []sipdomain.Status {
	var all []sipdomain.Status
	me, _ := cluster.NodeByID(f.r.State(), f.r.Node())
	for _, d := range f.SIPDomains().Domains { // order: sorted by the caller
		var s sipdomain.Status
		if f.edge.Status != nil {
			s = f.edge.Status(d)
		}
		s.Domain, s.Profile, s.Routing, s.Node = d.Name, d.Profile.Name, cmp.Or(d.Routing, "interdomain"), me.Name
		all = append(all, s)
	}
	return all
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	out := &Status{Domains: []sipdomain.Status{}}
	for _, part := range f.r.CallNodes(ctx, askStatus, rpc.None{}) { // order: sorted below
		out.Domains = append(out.Domains, part...)
	}
	slices.SortFunc(out.Domains, func(a, b sipdomain.Status) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Node, b.Node))
	})
	return out, nil
}

// TestInput is the input of sipfederation.test.
type TestInput struct {
	Domain string `json:"domain" label:"Domain" arg:"" optional:"" help:"Domain to test. Omit it to test all listed domains."`
}

// TestReport is the output of sipfederation.test.
type TestReport struct {
	operation.Verdict
	Steps []Step `json:"steps"`
}

// Step is an operation.Step under the JSON names of sipfederation.test.
type Step struct {
	Domain       string `json:"domain"`
	Step         string `json:"step"`
	OK           bool   `json:"ok"`
	Milliseconds int64  `json:"ms"`
	Result       string `json:"result"`
}

func (f *Feature) test(ctx context.Context, in *TestInput) (*TestReport, error) {
	report, err := f.testDomains(ctx, in)
	if err != nil {
		return nil, err
	}
	out := &TestReport{Failed: report.Failed}
	for _, s := range report.Steps {
		out.Steps = append(out.Steps, Step{s.Server, s.Step, s.OK, s.Milliseconds, s.Result})
	}
	return out, nil
}

func (f *Feature) testDomains(ctx context.Context, in *TestInput) (*operation.TestReport, error) {
	live := f.r.Live().With(draft.Settings(ctx))
	set, _ := sipdomain.Parse(settingsOf(live))
	names := slices.Sorted(maps.Keys(set.Domains))
	if in.Domain != "" {
		j, err := jid.Parse(in.Domain)
		if err != nil || !j.IsDomain() {
			return nil, fault.New(fault.BadRequest, "sipfederation.test", in.Domain, in.Domain+" is not a valid domain")
		}
		names = []string{j.Domain}
	}
	if len(names) == 0 {
		return &operation.TestReport{Failed: true, Steps: []operation.Step{{Step: "settings", Result: "SIP federation is off; list a domain in sipfederation.domains or sipfederation.intradomain"}}}, nil
	}
	dns, _, _ := config.Effective(f.r.State(), "federation.dns", f.r.Node())
	steps := make([][]operation.Step, len(names))
	var all sync.WaitGroup
	for i, name := range names { // concurrently, so that several dead domains cost one timeout
		report := func(step, result string, took time.Duration, err error) {
			if err != nil {
				result = err.Error()
			}
			steps[i] = append(steps[i], operation.Step{Server: name, Step: step, OK: err == nil, Milliseconds: took.Milliseconds(), Result: result})
		}
		d := set.Domains[name]
		if err := f.misconfigured(d); err != nil {
			report("settings", "", 0, err)
			continue
		}
		report("settings", "profile "+d.Profile.Name, 0, nil)
		all.Go(func() { f.edge.Test(ctx, set, d, dns, report) })
	}
	all.Wait()
	out := &operation.TestReport{Steps: slices.Concat(steps...)}
	out.Failed = slices.ContainsFunc(out.Steps, func(s operation.Step) bool { return !s.OK })
	return out, nil
}

// misconfigured returns why a domain cannot work, or nil.
func (f *Feature) misconfigured(d *sipdomain.Domain) error {
	switch {
	case d == nil:
		return errors.New("the domain is not listed in sipfederation.domains or sipfederation.intradomain")
	case d.Routing == "" && f.r.Serves(d.Name):
		return errors.New("this is a domain of this cluster; to share it with a Microsoft server, list it in sipfederation.intradomain")
	case d.Routing != "" && len(d.Routes) == 0:
		return errors.New("a partitioned domain needs a static route; add it to sipfederation.routes")
	case d.UsesTCP() && len(d.Networks) == 0:
		return errors.New("requests over TCP are accepted only from listed addresses; add the peer's to sipfederation.peer_networks")
	case f.edge.Test == nil:
		return errors.New("this node has no SIP federation service")
	}
	return nil
}

// UsersInput is the input of sipfederation.users.
type UsersInput struct {
	After string `json:"after" label:"List after this JID" help:"List the JIDs that sort after this one."`
}

// Users is the output of sipfederation.users.
type Users struct {
	Users []string `json:"users"`
	operation.Cutoff
}

// maxUsers bounds the users in one request or response.
const maxUsers = 1000

func (f *Feature) users(_ context.Context, in *UsersInput) (*Users, error) {
	out := &Users{Users: []string{}}
	for name, transport := range user.RemoteTable.Range(f.r.State()).After(in.After).All() {
		if transport != user.SIPTransport {
			continue
		}
		if len(out.Users) == maxUsers {
			out.More = true
			break
		}
		out.Users = append(out.Users, name)
	}
	return out, nil
}

// UserList is the input of sipfederation.add-users and sipfederation.remove-users.
type UserList struct {
	Addresses []string `json:"addresses" label:"SIP addresses" arg:"" help:"SIP addresses of Microsoft users (msRTCSIP-PrimaryUserAddress), with or without sip:. At most 1000."`
}

// Changed is their output.
type Changed struct {
	operation.Sentence
	operation.Verdict           // an address was rejected; one that needed no change is only skipped
	Changed           int       `json:"changed"`
	Skipped           []Skipped `json:"skipped"`
}

// Skipped is an address that was not changed.
type Skipped struct {
	Address string `json:"address"`
	Reason  string `json:"reason"`
}

// The reasons for skipping an address that needs no change.
const (
	alreadyListed = "it is already listed"
	notListed     = "it is not listed"
)

var (
	textChanged   = phrase.New("sipfederation.changed", "The list of Microsoft users was updated.")
	textUnchanged = phrase.New("sipfederation.unchanged", "No address was changed.")
)

func (f *Feature) addUsers(ctx context.Context, in *UserList) (*Changed, error) {
	return f.route(ctx, in, user.SIPTransport, func(j jid.JID, current string) string {
		switch d := f.SIPDomains().Domains[j.Domain]; {
		case d == nil || d.Routing == "":
			return "its domain is not listed in sipfederation.intradomain"
		case user.Exists(f.r.State(), j.String()):
			return "it has an account on this cluster"
		case current == user.SIPTransport:
			return alreadyListed
		case current != "":
			return "it has an account on a peer cluster"
		}
		return ""
	})
}

func (f *Feature) removeUsers(ctx context.Context, in *UserList) (*Changed, error) {
	return f.route(ctx, in, "", func(_ jid.JID, current string) string {
		if current != user.SIPTransport {
			return notListed
		}
		return ""
	})
}

// route sets the transport of each address for which skip gives no reason.
func (f *Feature) route(ctx context.Context, in *UserList, transport string, skip func(j jid.JID, current string) string) (*Changed, error) {
	if len(in.Addresses) > maxUsers {
		return nil, fault.New(fault.TooLarge, "sipfederation.users", "", "too many addresses; give at most 1000 at a time")
	}
	out := &Changed{Text: textUnchanged.Text(), Skipped: []Skipped{}}
	var entries []*log.Entry
	for _, address := range in.Addresses {
		reason := "it is not a valid SIP address"
		j, err := jid.Parse(strings.TrimPrefix(strings.ToLower(address), "sip:"))
		if err == nil && j.Local != "" && j.IsBare() {
			reason = skip(j, user.RemoteTransport(f.r.State(), j))
		}
		if reason != "" {
			out.Skipped = append(out.Skipped, Skipped{address, reason})
			out.Failed = out.Failed || reason != alreadyListed && reason != notListed
			continue
		}
		entries = append(entries, user.RemoteEntry(j.String(), transport))
	}
	if out.Changed = len(entries); out.Changed == 0 {
		return out, nil
	}
	out.Text = textChanged.Text()
	return out, f.r.Propose(ctx, entries...)
}
