package tlssecurity

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/internal/security/tlspolicy"
)

const (
	askStatus rpc.Node[string, report] = "tls.status"

	askReload      = "reload" // as the request of askStatus
	askTimeout     = 3 * time.Second
	refreshTimeout = 20 * time.Second // within the time limit of an administrative request
	refreshPoll    = 200 * time.Millisecond
	maxPeers       = 500 // that a node reports, and that are listed
)

var (
	textProfile  = phrase.New("tls.profile", "The TLS profile is %s.")
	textReloaded = phrase.New("tls.reloaded", "All nodes have reloaded the CRLs.")
	textNoCRLs   = phrase.New("tls.no-crls", "No CRL is configured, so nothing was reloaded. Set tls.crls.")
	textPending  = phrase.New("tls.pending", "these nodes have not confirmed the reload and may still accept revoked certificates: %s; check them with muster status tls")
	textProblem  = phrase.New("tls.problem", "on %s, the CRL %s has a problem: %s")
	textStale    = phrase.New("tls.stale", "it is stale since %s; publish a new one")
	textLoading  = phrase.New("tls.loading", "it is not loaded yet")
	textNoBase   = phrase.New("tls.no-base", "it is a delta CRL whose base CRL is missing or too old; list the CA's current base CRL in tls.crls")
	textNoDelta  = phrase.New("tls.no-delta", "%s The delta CRL of %s is not loaded, so recently revoked certificates are accepted. Add it to tls.crls.")
)

// Status is the result of tls.status and tls.refresh.
type Status struct {
	operation.Sentence
	Profile            string `json:"profile"`
	Peers              []Peer `json:"peers,omitempty"`
	CRLs               []CRL  `json:"crls,omitempty"`
	operation.Overflow        // Peers is cut off
}

// Peer is a client or server that does not meet every profile.
type Peer struct {
	Service     string    `json:"service"` // the listener, or "outbound"
	Address     string    `json:"address"`
	Name        string    `json:"name"`
	Protocol    string    `json:"protocol"`
	LockedOutBy []string  `json:"locked_out_by"`
	Refused     bool      `json:"refused"`
	LastSeen    time.Time `json:"last_seen"`
}

// outbound is the service of a server that a node connects to.
const outbound = "outbound"

// CRL is a revocation list on one node, or a source that has yielded none.
type CRL struct {
	Node       string    `json:"node"`
	Source     string    `json:"source"`
	Issuer     string    `json:"issuer"`
	Revoked    int       `json:"revoked"`
	NextUpdate time.Time `json:"next_update,omitzero"`
	Problem    string    `json:"problem"`
}

// report is the status of one node, or of all.
type report struct {
	Peers   []Peer
	CRLs    []CRL
	More    bool
	Pending bool     // a reload
	NoDelta []string // sources that announce a delta CRL that is not loaded

	silent, pending []string // names of nodes
}

func (f *Feature) answerStatus(request string) report {
	if request == askReload {
		f.crls.requestReload()
	}
	var r report
	for _, p := range f.r.Live().TLS().LimitedPeers() {
		peer := Peer{Service: cmp.Or(p.Service, outbound), Address: p.Address, Name: strings.Join(p.Names, ", "), Protocol: p.Uses, Refused: p.Refused, LastSeen: p.Seen.UTC().Truncate(time.Second)}
		for _, profile := range p.Fails {
			peer.LockedOutBy = append(peer.LockedOutBy, string(profile))
		}
		if slices.Contains(p.Fails, tlspolicy.FIPSMode) {
			peer.Protocol += " without Extended Master Secret"
		}
		r.Peers = append(r.Peers, peer)
	}
	r.trim()
	for _, s := range f.crls.snapshot() {
		r.Pending = r.Pending || s.requested != s.served
		r.CRLs = append(r.CRLs, s.rows()...)
		if s.lacksDelta {
			r.NoDelta = append(r.NoDelta, s.name)
		}
	}
	return r
}

func (s sourceStatus) rows() (all []CRL) {
	problem := ""
	if s.err != nil {
		problem = s.err.Error()
	} else if s.lacksBase {
		problem = textNoBase.Text()
	}
	for _, l := range s.lists {
		row := CRL{Source: s.name, Issuer: l.Issuer.Subject.String(), Revoked: l.Len(), NextUpdate: l.NextUpdate, Problem: problem}
		if problem == "" && l.Stale(time.Now()) {
			row.Problem = textStale.Text(l.NextUpdate.UTC().Format(time.RFC3339))
		}
		all = append(all, row)
	}
	if all == nil {
		return []CRL{{Source: s.name, Problem: cmp.Or(problem, textLoading.Text())}}
	}
	return all
}

// trim sorts, merges and limits the peers. Servers come first, then identified clients, then the most recent. The limit
// applies to each combination of profiles, so that many peers of one cannot hide those of another.
func (r *report) trim() {
	rank := func(p Peer) int { return slices.Index([]bool{p.Service == outbound, p.Name != "", true}, true) }
	slices.SortFunc(r.Peers, func(a, b Peer) int {
		return cmp.Or(rank(a)-rank(b), b.LastSeen.Compare(a.LastSeen), cmp.Compare(a.Address, b.Address), cmp.Compare(a.Service, b.Service))
	})
	seen, count := map[[4]string]bool{}, map[string]int{}
	r.Peers = slices.DeleteFunc(r.Peers, func(p Peer) bool {
		profiles := strings.Join(p.LockedOutBy, " ")
		key := [4]string{p.Service, p.Address, p.Name, profiles}
		if seen[key] {
			return true
		}
		seen[key] = true
		count[profiles]++
		r.More = r.More || count[profiles] > maxPeers
		return count[profiles] > maxPeers
	})
}

// collect asks all nodes.
func (f *Feature) collect(ctx context.Context, request string) (all report) {
	reports, silent := f.r.Survey(ctx, askTimeout, askStatus, request)
	all.silent = silent
	for _, r := range reports {
		n, its := r.Node, r.Value
		if its.Pending {
			all.pending = append(all.pending, n.Name)
		}
		for _, c := range its.CRLs {
			c.Node = n.Name
			all.CRLs = append(all.CRLs, c)
		}
		all.Peers, all.More = append(all.Peers, its.Peers...), all.More || its.More
		all.NoDelta = append(all.NoDelta, its.NoDelta...)
	}
	all.trim()
	return all
}

func (f *Feature) profile() tlspolicy.Profile { return f.r.Live().TLS().Profile() }

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	r, profile := f.collect(ctx, ""), string(f.profile())
	s := &Status{Text: textProfile.Text(profile), Profile: profile, Peers: r.Peers, CRLs: r.CRLs, More: r.More}
	s.Text = r.warnOfDeltas(s.Text)
	return s, nil
}

func (r report) warnOfDeltas(text string) string {
	if len(r.NoDelta) == 0 {
		return text
	}
	sources := slices.Compact(slices.Sorted(slices.Values(r.NoDelta)))
	return textNoDelta.Text(text, strings.Join(sources, ", "))
}

// refresh succeeds only if every node has current CRLs afterwards.
func (f *Feature) refresh(ctx context.Context, _ *operation.None) (*Status, error) {
	if strings.TrimSpace(f.r.Live().String(setSources)) == "" {
		return &Status{Text: textNoCRLs.Text(), Profile: string(f.profile())}, nil
	}
	r := f.collect(ctx, askReload)
	missed := r.silent
	for end := time.Now().Add(refreshTimeout); len(r.pending) > 0 && time.Now().Before(end) && ctx.Err() == nil; r = f.collect(ctx, "") {
		time.Sleep(refreshPoll)
	}
	if missed = slices.Concat(missed, r.silent, r.pending); len(missed) > 0 {
		slices.Sort(missed)
		return nil, fault.New(fault.Unavailable, "tls.refresh", "", textPending.Text(strings.Join(slices.Compact(missed), ", ")))
	}
	for _, c := range r.CRLs {
		if c.Problem != "" {
			return nil, fault.New(fault.Unavailable, "tls.refresh", "", textProblem.Text(c.Node, c.Source, c.Problem))
		}
	}
	return &Status{Text: r.warnOfDeltas(textReloaded.Text()), Profile: string(f.profile()), CRLs: r.CRLs}, nil
}
