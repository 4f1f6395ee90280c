package pws

import (
	"context"
	"crypto/rand"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/feature/presence/pws/state"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("application.list", operation.Reader, "List the application users of the Presence Web Service.", f.listApplications),
		operation.New("application.create", operation.Administrator, "Create an application user and show its generated password once. It can log in on behalf of any user.", f.createApplication, operation.Commits),
		operation.New("application.password", operation.Administrator, "Replace an application user's password with a generated one, and end its sessions.", f.rotatePassword, operation.Commits),
		operation.New("application.logout", operation.Administrator, "End an application's session, with its user sessions, endpoints and subscriptions.", f.logoutApplication, operation.Commits),
		operation.New("application.delete", operation.Administrator, "Delete an application user and end its sessions.", f.deleteApplication, operation.Commits,
			operation.Destroys("This permanently deletes the application user with its password and subscriptions.")),
		operation.New("pws.status", operation.Reader, "Show the callback endpoints of the Presence Web Service and their delivery errors.", f.status),
		operation.New("pws.sessions", operation.HelpDesk, "List the sessions of the Presence Web Service.", f.listSessions),
		operation.New("pws.subscriptions", operation.HelpDesk, "List the subscriptions of the Presence Web Service.", f.listSubscriptions),
	}
}

const (
	maxListed     = 1000 // sessions or subscriptions in a result
	statusTimeout = 2 * time.Second
)

func utc(unix int64) time.Time { return time.Unix(unix, 0).UTC() }

// ApplicationName names an application user.
type ApplicationName struct {
	Application string `json:"application" label:"Application user" arg:"" help:"Name of the application user."`
}

// NewApplication is the input of application.create.
type NewApplication struct {
	Application string `json:"application" label:"Application user" arg:"" help:"Name of the application user."`
	Description string `json:"description" label:"Description" help:"Description of the application."`
}

// Credentials are shown once.
type Credentials struct {
	Application string `json:"application"`
	Password    string `json:"password"`
}

func newCredentials(name string) *Credentials {
	return &Credentials{strings.ToLower(name), rand.Text() + rand.Text()[:14]}
}

func (f *Feature) createApplication(ctx context.Context, in *NewApplication) (*Credentials, error) {
	c := newCredentials(in.Application)
	return c, f.router.Propose(ctx, state.CreateApplicationEntry(c.Application, in.Description, state.HashPassword(c.Password)))
}

func (f *Feature) rotatePassword(ctx context.Context, in *ApplicationName) (*Credentials, error) {
	c := newCredentials(in.Application)
	return c, f.router.Propose(ctx, state.PasswordEntry(c.Application, state.HashPassword(c.Password)))
}

func (f *Feature) deleteApplication(ctx context.Context, in *ApplicationName) (*ApplicationName, error) {
	return in, f.router.Propose(ctx, state.DeleteApplicationEntry(strings.ToLower(in.Application)))
}

func (f *Feature) logoutApplication(ctx context.Context, in *ApplicationName) (*ApplicationName, error) {
	s := state.GetSession(f.router.State(), strings.ToLower(in.Application), "")
	if s == nil {
		return nil, fault.New(fault.NotFound, "application.logout", in.Application, "the application "+in.Application+" is not logged in, so it has no session to end")
	}
	return in, f.router.Propose(ctx, state.LogoutEntry(s))
}

// ApplicationList is the result of application.list.
type ApplicationList struct {
	Applications []ApplicationLine `json:"applications"`
}

// ApplicationLine is an application user.
type ApplicationLine struct {
	Application string    `json:"application"`
	Description string    `json:"description"`
	Created     time.Time `json:"created"`
	LoggedIn    bool      `json:"logged_in"`
}

func (f *Feature) listApplications(context.Context, *operation.None) (*ApplicationList, error) {
	r, out := f.router.State(), &ApplicationList{[]ApplicationLine{}}
	for a := range state.Applications.Values(r) {
		out.Applications = append(out.Applications, ApplicationLine{a.Name, a.Description, utc(a.Created), state.GetSession(r, a.Name, "") != nil})
	}
	return out, nil
}

// Status is the result of pws.status.
type Status struct {
	Sessions      int            `json:"sessions"`
	Subscriptions int            `json:"subscriptions"`
	Endpoints     []EndpointLine `json:"endpoints"`
}

// EndpointLine is a callback endpoint.
type EndpointLine struct {
	ID          int       `json:"id"`
	Application string    `json:"application"`
	URL         string    `json:"url"` // without its query, which may hold a secret
	Expires     time.Time `json:"expires"`
	Problem     string    `json:"problem"`
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	r := f.router.State()
	out := &Status{state.Sessions.Range(r).Count(), state.Subscriptions.Range(r).Count(), []EndpointLine{}}
	endpoints, problems := slices.Collect(state.Endpoints.Values(r)), map[uint32]string{}
	if len(endpoints) == 0 {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for _, failures := range f.router.CallNodes(ctx, askFailures, rpc.None{}) {
		for _, e := range failures {
			problems[e.Endpoint] = e.Error
		}
	}
	for _, e := range endpoints {
		if u, err := url.Parse(e.Url); err == nil && !expired(e.Expires) {
			u.RawQuery = ""
			out.Endpoints = append(out.Endpoints, EndpointLine{int(e.Id), e.Application, u.String(), utc(e.Expires), problems[e.Id]})
		}
	}
	return out, nil
}

// Filter selects sessions or subscriptions.
type Filter struct {
	Application string `json:"application" label:"Application user" help:"Limit the list to this application user."`
	User        string `json:"user" label:"User" help:"Limit the list to users whose JID starts with this text."`
}

func (in *Filter) matches(application, user string) bool {
	return (in.Application == "" || strings.EqualFold(in.Application, application)) && strings.HasPrefix(user, strings.ToLower(in.User))
}

// SessionList is the result of pws.sessions.
type SessionList struct {
	Sessions []SessionLine `json:"sessions"`
	operation.Cutoff
}

// SessionLine is a session. An application's own has no user.
type SessionLine struct {
	Application string    `json:"application"`
	User        string    `json:"user"`
	Created     time.Time `json:"created"`
}

func (f *Feature) listSessions(_ context.Context, in *Filter) (*SessionList, error) {
	out := &SessionList{Sessions: []SessionLine{}}
	for s := range state.Sessions.Values(f.router.State()) {
		if !in.matches(s.Application, s.User) {
			continue
		}
		if len(out.Sessions) == maxListed {
			out.More = true
			break
		}
		out.Sessions = append(out.Sessions, SessionLine{s.Application, s.User, utc(s.Created)})
	}
	return out, nil
}

// SubscriptionList is the result of pws.subscriptions.
type SubscriptionList struct {
	Subscriptions []SubscriptionLine `json:"subscriptions"`
	operation.Cutoff
}

// SubscriptionLine is a subscription.
type SubscriptionLine struct {
	Application string    `json:"application"`
	User        string    `json:"user"`
	ID          int       `json:"id"`
	Endpoint    int       `json:"endpoint"`
	Contacts    int       `json:"contacts"`
	Expires     time.Time `json:"expires"`
}

func (f *Feature) listSubscriptions(_ context.Context, in *Filter) (*SubscriptionList, error) {
	out := &SubscriptionList{Subscriptions: []SubscriptionLine{}}
	for s := range state.Subscriptions.Values(f.router.State()) {
		if !in.matches(s.Application, s.User) || expired(s.Expires) {
			continue
		}
		if len(out.Subscriptions) == maxListed {
			out.More = true
			break
		}
		out.Subscriptions = append(out.Subscriptions, SubscriptionLine{s.Application, s.User, int(s.Id), int(s.Endpoint), len(s.Contacts), utc(s.Expires)})
	}
	return out, nil
}
