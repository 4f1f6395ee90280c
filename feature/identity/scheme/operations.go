package scheme

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/scheme/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
)

// defaultLimit is the number of users that a preview or status lists.
const defaultLimit = 200

var (
	textPreview  = phrase.New("scheme.preview", "Users to rename: %d. Unchanged: %d. Conflicts: %d. Without a JID in this scheme: %d.")
	textNoUsers  = phrase.New("scheme.no-users", "No user comes from CUCM or LDAP, so nobody would be renamed. Use --local to include local accounts.")
	textBlocked  = phrase.New("scheme.blocked", "users who cannot be renamed: %d, such as %s (%s); list them with muster scheme preview and correct them, or use --force to let them keep their JIDs")
	textStarted  = phrase.New("scheme.started", "The IM address scheme is now %s. Users being renamed: %d. Follow the progress with muster scheme status.")
	textCurrent  = phrase.New("scheme.current", "The IM address scheme is %s.")
	textChanging = phrase.New("scheme.changing", "Changing the IM address scheme to %s: %d of %d users are renamed.")
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("scheme.status", operation.HelpDesk, "Show the IM address scheme and the progress of its latest change.", f.status),
		operation.New("scheme.preview", operation.Administrator, "List the new JIDs, conflicts and new domains of an IM address scheme, without changing anything.", f.preview),
		operation.New("scheme.change", operation.Administrator, "Change the IM address scheme and rename the users. They keep all data and must log in again with the new JID.", f.change, operation.Changes),
		operation.New("scheme.bind", operation.Administrator, "Set the user ID by which single sign-on and Jabber find an account. The JID is unchanged.", f.bind, operation.Commits),
	}
}

// PreviewRequest is the input of scheme.preview.
type PreviewRequest struct {
	Scheme string `json:"scheme" label:"Scheme" arg:"" enum:"user-id,directory-uri" help:"New IM address scheme."`
	Domain string `json:"domain" label:"Default domain" help:"Default domain: the domain of the JIDs in the scheme user-id. Empty: the setting cucm.domain, or the cluster's only domain."`
	Local  bool   `json:"local" label:"Include local accounts" help:"Include local accounts. Their email address counts as the directory URI."`
	Limit  int    `json:"limit" label:"Maximum number of results" help:"Maximum number of users to list, problems first. 0: 200."`
}

// Preview is the result of scheme.preview.
type Preview struct {
	operation.Sentence
	Renames   int      `json:"renames"`
	Conflicts int      `json:"conflicts"`
	Missing   int      `json:"missing"`
	Domains   []string `json:"new_domains"`
	Users     []Line   `json:"users"`
	operation.Cutoff
}

func (f *Feature) preview(ctx context.Context, in *PreviewRequest) (*Preview, error) {
	if in.Limit < 0 {
		return nil, fault.New(fault.BadRequest, "scheme.preview", "", "the preview's limit must be 0 or more")
	}
	p, err := f.plan(ctx, in.Scheme, in.Domain, in.Local)
	if err != nil {
		return nil, err
	}
	all, limit := slices.Concat(p.conflicts, p.missing, p.renames), in.Limit
	if limit == 0 {
		limit = defaultLimit
	}
	text := textPreview.Text(len(p.renames), p.unchanged, len(p.conflicts), len(p.missing))
	if len(all)+p.unchanged == 0 && !in.Local {
		text = textNoUsers.Text()
	}
	return &Preview{Text: text,
		Renames: len(p.renames), Conflicts: len(p.conflicts), Missing: len(p.missing), Domains: append([]string{}, p.domains...),
		Users: append([]Line{}, all[:min(len(all), limit)]...), More: len(all) > limit}, nil
}

// ChangeRequest is the input of scheme.change.
type ChangeRequest struct {
	Scheme string `json:"scheme" label:"Scheme" arg:"" enum:"user-id,directory-uri" help:"New IM address scheme."`
	Domain string `json:"domain" label:"Default domain" help:"Default domain: the domain of the JIDs in the scheme user-id. Empty: the setting cucm.domain, or the cluster's only domain."`
	Local  bool   `json:"local" label:"Include local accounts" help:"Include local accounts. Their email address counts as the directory URI."`
	Force  bool   `json:"force" label:"Proceed despite conflicts" help:"Proceed although some users cannot be renamed. They keep their old JIDs, and those who authenticate against LDAP can no longer log in."`
}

// Started is the result of scheme.change.
type Started struct {
	operation.Sentence
	Renames int `json:"renames"`
}

func (f *Feature) change(ctx context.Context, in *ChangeRequest) (*Started, error) {
	r := f.r.State()
	if state.Changing(r) {
		return nil, fault.New(fault.Conflict, "scheme.change", in.Scheme, "a change of the IM address scheme is in progress; see muster scheme status")
	}
	p, err := f.plan(ctx, in.Scheme, in.Domain, in.Local)
	if err != nil {
		return nil, err
	}
	if left := slices.Concat(p.conflicts, p.missing); len(left) > 0 && !in.Force {
		return nil, fault.New(fault.Conflict, "scheme.change", in.Scheme, textBlocked.Text(len(left), left[0].User, left[0].Problem))
	}
	renames := make([]state.Rename, len(p.renames))
	for i, line := range p.renames {
		renames[i] = state.Rename{From: line.User, To: line.To}
	}
	start := state.StartEntry(in.Scheme, renames)
	if len(start.Body) > log.MaxBody {
		return nil, fault.New(fault.TooLarge, "scheme.change", in.Scheme, "the old and new JIDs together exceed 8 MiB, the limit of one change")
	}
	if err := f.addDomains(ctx, p); err != nil {
		return nil, err
	}
	entries := []*log.Entry{start}
	if in.Domain != "" { // in the same record, so that CUCM synchronization is paused when it sees the new domain
		entries = append(entries, config.SetEntry(domainSetting, p.domain, 0))
	}
	if err := f.r.Propose(ctx, entries...); err != nil {
		return nil, err
	}
	return &Started{operation.Sentence{Text: textStarted.Text(in.Scheme, len(renames))}, len(renames)}, nil
}

// addDomains adds the plan's IM domains. It first records the default domain, which is implicit only while it is the only one.
func (f *Feature) addDomains(ctx context.Context, p *plan) error {
	if len(p.domains) == 0 {
		return nil
	}
	var entries []*log.Entry
	if set, _, _ := config.Effective(f.r.State(), domainSetting, 0); set == "" && len(config.Domains(f.r.State())) == 1 {
		entries = append(entries, config.SetEntry(domainSetting, p.domain, 0))
	}
	for _, domain := range p.domains {
		entries = append(entries, config.AddDomainEntry(domain))
	}
	ctx, done := f.r.Executor().Attach(ctx, "domain.add", strings.Join(p.domains, " "))
	if err := f.r.Propose(ctx, entries...); err != nil {
		return err
	}
	done(nil)
	return nil
}

// Skip is a user whom a change could not rename.
type Skip struct {
	User    string `json:"user"`
	To      string `json:"new_jid"`
	Problem string `json:"problem"`
}

// Status is the result of scheme.status.
type Status struct {
	operation.Sentence
	Scheme    string    `json:"scheme"`
	Started   time.Time `json:"started,omitzero"`
	Renamed   int       `json:"renamed"`
	Remaining int       `json:"remaining"`
	Skipped   []Skip    `json:"skipped"`
	operation.Cutoff
}

func (f *Feature) status(context.Context, *struct{}) (*Status, error) {
	r := f.r.State()
	p, scheme := state.Latest(r), user.Scheme.Get(r, 0)
	out := &Status{Text: textCurrent.Text(scheme), Scheme: scheme, Started: p.Started, Renamed: p.Renamed, Remaining: p.Remaining, Skipped: []Skip{}}
	if p.Remaining > 0 {
		out.Text = textChanging.Text(scheme, p.Renamed, p.Renamed+p.Skipped+p.Remaining)
	}
	for _, s := range state.Skipped(r, defaultLimit+1) {
		if out.More = len(out.Skipped) == defaultLimit; !out.More {
			out.Skipped = append(out.Skipped, Skip{s.From, s.To, s.Reason})
		}
	}
	return out, nil
}
