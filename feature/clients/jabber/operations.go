package jabber

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"muster/feature/clients/jabber/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/jabberapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("profile.list", operation.Reader, "List the local service profiles. For those from CUCM, see muster cucm config.", f.listProfiles),
		operation.New("profile.show", operation.Reader, "Show the servers of a local service profile.", f.showProfile),
		operation.New("profile.create", operation.Administrator, "Create a local service profile for Cisco Jabber.", f.createProfile, operation.Changes),
		operation.Editing(operation.New("profile.set", operation.Administrator, "Change a local service profile. Omitted fields stay unchanged; the value none clears a field.", f.setProfile, operation.Changes, operation.Patches), f.currentProfile),
		operation.New("profile.delete", operation.Administrator, "Delete a local service profile that is not in use.", f.deleteProfile, operation.Commits,
			operation.Destroys("This permanently deletes the service profile.")),
		operation.New("profile.assign", operation.Administrator, "Assign a local service profile to users. It takes precedence over their profile in CUCM.", f.assign, operation.Changes),
		operation.New("profile.unassign", operation.Administrator, "Remove users' local service profile assignments.", f.unassign, operation.Changes),
		jabberapi.OpUser.Handle(f.showUser),
		operation.New("jabber.status", operation.Reader, "Show the local service profiles, and the requests of Cisco Jabber clients that Muster does not support.", f.status),
		operation.New("jabber.check", operation.HelpDesk, "List users who cannot control a desk phone: no CTI server in the service profile, or no CTI-enabled primary line.", f.check),
	}
}

// ProfileName names a local service profile.
type ProfileName struct {
	Profile string `json:"profile" label:"Service profile" arg:"" help:"Name of the service profile."`
}

// ProfileFields is the input of profile.create and profile.set.
type ProfileFields struct {
	Profile        string   `json:"profile" label:"Service profile" arg:"" help:"Name of the service profile."`
	Description    string   `json:"description" label:"Description" clear:"none" help:"Description of the service profile."`
	CTI            []string `json:"cti" label:"CTI servers" clear:"none" help:"CTI servers for desk phone control, primary first: up to three of [tls://]HOST[:PORT]."`
	Softphone      []string `json:"softphone" label:"CCMCIP servers" clear:"none" help:"CCMCIP servers from which softphones get their devices, primary first: up to three of HOST[:PORT]."`
	Voicemail      []string `json:"voicemail" label:"Voicemail servers" clear:"none" help:"Voicemail servers, primary first: up to three of [http://]HOST[:PORT]."`
	VoicemailPilot string   `json:"voicemail_pilot" label:"Voicemail pilot number" clear:"none" help:"Number that users dial to reach voicemail."`
	Conferencing   []string `json:"conferencing" label:"Conferencing servers" clear:"none" help:"Conferencing servers, primary first: up to three of [http://]HOST[:PORT]."`
	Directory      []string `json:"directory" label:"LDAP servers" clear:"none" help:"LDAP servers for contact search, primary first: up to three of [ldaps://]HOST[:PORT]."`
	TFTP           []string `json:"tftp" label:"TFTP servers" clear:"none" help:"TFTP servers from which Jabber gets its configuration files, primary first: up to three hosts."`
	SearchBases    string   `json:"search_bases" label:"Search bases" clear:"none" help:"LDAP search bases: up to three DNs, separated by semicolons."`
}

// none clears a field in profile.set.
const none = "none"

func (in *ProfileFields) applyTo(p *state.Profile) error {
	text := func(old, given string) string {
		if given == none {
			return ""
		}
		return cmp.Or(fsm.Text(strings.TrimSpace(given)), old)
	}
	p.Description, p.VoicemailPilot = text(p.Description, in.Description), text(p.VoicemailPilot, in.VoicemailPilot)
	bases := text(strings.Join(p.SearchBases, ";"), in.SearchBases)
	p.SearchBases = nil
	for base := range strings.SplitSeq(bases, ";") {
		if base = strings.TrimSpace(base); base != "" {
			p.SearchBases = append(p.SearchBases, base)
		}
	}
	if len(p.SearchBases) > maxSearchBases {
		return fault.New(fault.TooLarge, "profile.set", p.Name, "a service profile has at most three search bases")
	}
	var servers []*state.Server
	for i, given := range [][]string{in.CTI, in.Softphone, in.Voicemail, in.Conferencing, in.Directory, in.TFTP} {
		t := serviceTypes[i]
		switch {
		case len(given) > maxServers:
			return fault.New(fault.TooLarge, "profile.set", p.Name, "a service profile has at most three "+t.name+" servers")
		case len(given) == 0:
			servers = append(servers, serversOf(p, t.name)...)
		case !slices.Equal(given, []string{none}):
			for _, address := range given {
				s, err := parseServer(t, strings.TrimSpace(address))
				if err != nil {
					return err
				}
				servers = append(servers, s)
			}
		}
	}
	p.Servers = servers
	return nil
}

// Profile is a service profile.
type Profile struct {
	Profile        string             `json:"profile"`
	Description    string             `json:"description"`
	VoicemailPilot string             `json:"voicemail_pilot"`
	SearchBases    string             `json:"search_bases"`
	Servers        []jabberapi.Server `json:"uc_services"`
}

func describe(p *state.Profile) *Profile {
	out := &Profile{p.GetName(), p.GetDescription(), p.GetVoicemailPilot(), strings.Join(p.GetSearchBases(), "; "), []jabberapi.Server{}}
	for _, s := range p.GetServers() {
		out.Servers = append(out.Servers, jabberapi.Server{Type: s.Type, Host: s.Host, Port: int(s.Port), Protocol: s.Protocol})
	}
	return out
}

// profileName returns the stored spelling of a profile's name, which commands accept in any letter case.
func (f *Feature) profileName(given string) string {
	r, name := f.router.State(), fsm.Text(strings.TrimSpace(given))
	if state.GetProfile(r, name) == nil {
		for _, p := range state.Profiles(r) {
			if strings.EqualFold(p.Name, name) {
				return p.Name
			}
		}
	}
	return name
}

func (f *Feature) createProfile(ctx context.Context, in *ProfileFields) (*Profile, error) {
	return f.writeProfile(ctx, &state.Profile{Name: f.profileName(in.Profile)}, in, true)
}

func (f *Feature) currentProfile(_ context.Context, in *ProfileFields) error {
	p := state.GetProfile(f.router.State(), f.profileName(in.Profile))
	if p == nil {
		return state.NoProfile(in.Profile)
	}

	in.Description, in.VoicemailPilot, in.SearchBases = p.Description, p.VoicemailPilot, strings.Join(p.SearchBases, "; ")
	for i, list := range []*[]string{&in.CTI, &in.Softphone, &in.Voicemail, &in.Conferencing, &in.Directory, &in.TFTP} {
		for _, s := range serversOf(p, serviceTypes[i].name) {
			*list = append(*list, strings.ToLower(s.Protocol)+"://"+net.JoinHostPort(s.Host, strconv.Itoa(int(s.Port))))
		}
	}
	return nil
}

func (f *Feature) setProfile(ctx context.Context, in *ProfileFields) (*Profile, error) {
	p := state.GetProfile(f.router.State(), f.profileName(in.Profile))
	if p == nil {
		return nil, state.NoProfile(in.Profile)
	}
	return f.writeProfile(ctx, p, in, false)
}

func (f *Feature) writeProfile(ctx context.Context, p *state.Profile, in *ProfileFields, create bool) (*Profile, error) {
	if err := in.applyTo(p); err != nil {
		return nil, err
	}
	return describe(p), f.router.Propose(ctx, state.ProfileEntry(p, create))
}

func (f *Feature) showProfile(_ context.Context, in *ProfileName) (*Profile, error) {
	p := state.GetProfile(f.router.State(), f.profileName(in.Profile))
	if p == nil {
		return nil, state.NoProfile(in.Profile)
	}
	return describe(p), nil
}

func (f *Feature) deleteProfile(ctx context.Context, in *ProfileName) (*ProfileName, error) {
	if in.Profile = f.profileName(in.Profile); in.Profile == setDefaultProfile.Get(f.router.State(), 0) {
		return nil, fault.New(fault.Conflict, "profile.delete", in.Profile, in.Profile+" is the default service profile; change jabber.default_profile first")
	}
	return in, f.router.Propose(ctx, state.DeleteProfileEntry(in.Profile))
}

// ProfileList is the result of profile.list.
type ProfileList struct {
	Profiles []ProfileLine `json:"profiles"`
}

// ProfileLine is a local service profile in a list.
type ProfileLine struct {
	Profile     string `json:"profile"`
	Default     bool   `json:"is_default"`
	Users       int    `json:"users"` // to whom it is assigned
	Description string `json:"description"`
}

func (f *Feature) listProfiles(context.Context, *operation.None) (*ProfileList, error) {
	r := f.router.State()
	out, counts, standard := &ProfileList{[]ProfileLine{}}, state.AssignedCounts(r), setDefaultProfile.Get(r, 0)
	for _, p := range state.Profiles(r) {
		out.Profiles = append(out.Profiles, ProfileLine{p.Name, p.Name == standard, counts[p.Name], p.Description})
	}
	return out, nil
}

// Assignment is the input of profile.assign.
type Assignment struct {
	Profile string   `json:"profile" label:"Service profile" arg:"" audited:"" help:"Name of the service profile."`
	Users   []string `json:"users" label:"Users" arg:"" account:"any" help:"JIDs of the users."`
}

// Users is the input of profile.unassign.
type Users struct {
	Users []string `json:"users" label:"Users" arg:"" account:"any" help:"JIDs of the users."`
}

func (f *Feature) assign(ctx context.Context, in *Assignment) (*Assignment, error) {
	if in.Profile = f.profileName(in.Profile); in.Profile == "" {
		return nil, state.NoProfile(in.Profile)
	}
	return in, f.writeAssignments(ctx, in.Profile, in.Users)
}

func (f *Feature) unassign(ctx context.Context, in *Users) (*Users, error) {
	return in, f.writeAssignments(ctx, "", in.Users)
}

func (f *Feature) writeAssignments(ctx context.Context, profile string, users []string) error {
	names := make([]string, len(users))
	for i, text := range users {
		u, err := f.user(text)
		if err != nil {
			return err
		}
		names[i] = u.String()
	}
	for part := range slices.Chunk(names, state.MaxAssigned) {
		if err := f.router.Propose(ctx, state.AssignEntry(profile, part...)); err != nil {
			return err
		}
	}
	return nil
}

// user resolves a JID, or a name without a domain if the cluster has only one.
func (f *Feature) user(text string) (jid.JID, error) {
	text = operation.CompleteUser(text, f.router.IMDomains())
	u, err := jid.Parse(text)
	if err == nil && !user.Exists(f.router.State(), u.Bare().String()) {
		err = fault.New(fault.NotFound, "profile", text, "there is no user "+text)
	}
	return u.Bare(), err
}

func (f *Feature) showUser(ctx context.Context, in *jabberapi.OfUser) (*jabberapi.UserServices, error) {
	u, err := f.user(in.User)
	if err != nil {
		return nil, err
	}
	r := f.router.State()
	p, source := profileOf(r, u.String())
	if p == nil {
		source = ""
	}
	line, _ := primaryLine(r, u)
	shown := describe(p)

	out := &jabberapi.UserServices{Profile: shown.Profile, Source: source, PrimaryLine: line, Problem: ctiProblem(r, u, p),
		Servers: shown.Servers, VoicemailPilot: shown.VoicemailPilot, SearchBases: shown.SearchBases, Steps: []jabberapi.LoginStep{}}
	f.addLatestLogin(ctx, u, out)
	return out, nil
}

// ctiProblem says why a user cannot control a desk phone; "" if the configuration allows it.
func ctiProblem(r fsm.Reader, u jid.JID, p *state.Profile) string {
	switch line, cti := primaryLine(r, u); {
	case p == nil:
		return "no service profile"
	case len(serversOf(p, typeCTI)) == 0:
		return "no CTI server in the service profile"
	case line == "":
		return "no primary line"
	case !cti:
		return "CTI control of the primary line is not allowed"
	}
	return ""
}

// maxListed bounds the users in the result of jabber.check.
const maxListed = 1000

// CTIProblems is the result of jabber.check.
type CTIProblems struct {
	Count int          `json:"count"`
	Users []CTIProblem `json:"users"`
	operation.Cutoff
}

// CTIProblem is a user who cannot control a desk phone.
type CTIProblem struct {
	User    string `json:"user"`
	Profile string `json:"profile"`
	Problem string `json:"problem"`
}

// check leaves out users without any profile: they use chat only.
func (f *Feature) check(ctx context.Context, _ *operation.None) (*CTIProblems, error) {
	r, out := fsm.ReadAhead(f.router.State()), &CTIProblems{Users: []CTIProblem{}}
	user.ScanListings(r, "", func(account user.Listing) bool {
		p, _ := profileOf(r, account.Name)
		if p == nil || !account.Active() {
			return ctx.Err() == nil
		}

		if problem := ctiProblem(r, jid.MustParse(account.Name), p); problem != "" {
			out.Count++
			if out.Count <= maxListed {
				out.Users = append(out.Users, CTIProblem{account.Name, p.Name, problem})
			}
		}
		return ctx.Err() == nil
	})
	out.More = out.Count > maxListed
	return out, ctx.Err()
}
