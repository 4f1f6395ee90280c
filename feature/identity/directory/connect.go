package directory

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"muster/fsm/config"
	"muster/internal/admin/directoryapi"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/phrase"
	"muster/router/secret"
)

const usualUsersInterval = "15m"

var (
	textFound          = phrase.New("directory.found", "Found %s with %d users under %s.")
	textConnected      = phrase.New("directory.connected", "Connected to %s with %d users under %s. Their accounts are being created; muster ldap users shows the progress.")
	textConnectedLogin = phrase.New("directory.connected-logins", "Connected to %s with %d users under %s. User synchronization stays off because of ldap.users_interval, ldap.make_accounts or cucm.servers.")
	textNoBase         = phrase.New("directory.no-base", "the LDAP server does not reveal its search base; give one, such as dc=example,dc=com")
)

// Explorer reads an LDAP directory with the unsaved settings of the context (package draft).
type Explorer interface {
	// Recognize returns what the server says about itself.
	Recognize(ctx context.Context) (person.Directory, error)
	// TryUsers is UserReader.ReadUsers, and TryGroups is Client.ReadGroups.
	TryUsers(ctx context.Context, domains []string) ([]person.Entry, error)
	TryGroups(ctx context.Context, domains []string) ([]person.Group, error)
	// GroupFilter returns the LDAP filter for comma-separated group names, in which * matches any text.
	GroupFilter(names string) string
}

var errNoLDAP = fault.New(fault.Unavailable, "directory", "", "LDAP is not available on this node")

// connect saves nothing unless the connection test passes and all users can be read.
func (f *Feature) connect(ctx context.Context, in *directoryapi.Connection) (*directoryapi.Connected, error) {
	if f.explorer == nil {
		return nil, errNoLDAP
	}
	unsaved, err := unsavedConnection(in)
	if err != nil {
		return nil, err
	}

	trial := draft.With(ctx, unsaved)
	found, err := f.explorer.Recognize(trial)
	if err != nil {
		return nil, err
	}

	base := cmp.Or(in.Base, f.setting("ldap.base"), found.Base)
	if base == "" {
		return nil, fault.New(fault.NotFound, "directory.connect", in.Servers, textNoBase.Text())
	}
	unsaved.Settings["ldap.base"] = base
	if narrowed := f.setting("ldap.base") == "" && base != found.Base; narrowed && f.setting("ldap.groups_base") == "" {
		unsaved.Settings["ldap.groups_base"] = found.Base // groups are rarely under the base of users
	}
	product := "LDAP"
	if found.ActiveDirectory {
		product, unsaved.Settings["ldap.kind"] = "Active Directory", "active-directory"
	}

	users, err := f.countUsers(trial)
	if err != nil {
		return nil, err
	}
	out := &directoryapi.Connected{Base: base}
	if in.Preview {
		out.Text = textFound.Text(product, users, base)
		return out, nil
	}

	if f.lacksAccountSource() {
		unsaved.Settings[setUsersInterval.Name()] = usualUsersInterval
	}
	if err := f.save(ctx, unsaved.Settings, in.Password); err != nil {
		return nil, err
	}

	out.Text = textConnectedLogin.Text(product, users, base)
	if setUsersInterval.Get(f.router.State(), 0) > 0 {
		out.Text = textConnected.Text(product, users, base)
		f.callUserSync(ctx, &PollRequest{}) // the schedule follows if no node answers
	}
	return out, nil
}

// unsavedConnection validates the given values. The others keep their stored ones.
func unsavedConnection(in *directoryapi.Connection) (draft.Values, error) {
	unsaved := draft.Values{Settings: map[string]string{}, Secrets: map[string]string{}}
	if in.Password != "" {
		unsaved.Secrets[SecretName] = in.Password
	}

	for _, given := range [][2]string{{"ldap.servers", in.Servers}, {"ldap.bind_dn", in.BindDN}, {"ldap.authorities", in.Authorities}} {
		if given[1] == "" {
			continue
		}
		value, err := config.Prepare(given[0], given[1])
		if err != nil {
			return unsaved, fault.Reword(err)
		}
		unsaved.Settings[given[0]] = value
	}
	return unsaved, nil
}

// countUsers tests every server, and then reads the users as a synchronization would.
func (f *Feature) countUsers(trial context.Context) (int, error) {
	for _, step := range f.client.Examine(trial, jid.JID{}, "") {
		if !step.OK && step.Step != person.AccessStep {
			return 0, fault.New(fault.Unavailable, "directory.connect", step.Server, step.Server+": "+step.Result)
		}
	}

	entries, err := f.explorer.TryUsers(trial, config.Domains(f.router.State()))
	return len(entries), err
}

// lacksAccountSource reports whether no administrator has decided where the accounts of LDAP users come from.
func (f *Feature) lacksAccountSource() bool {
	_, source, _ := config.Effective(f.router.State(), setUsersInterval.Name(), 0)
	return source == "default" && f.setting("cucm.servers") == "" && !setMakeAccounts.Get(f.router.State(), 0)
}

func (f *Feature) setting(name string) string {
	value, _, _ := config.Effective(f.router.State(), name, 0)
	return value
}

// save stores the settings that differ, and the bind password unless it is empty, in one transaction.
func (f *Feature) save(ctx context.Context, settings map[string]string, password string) error {
	x := f.router.Executor()
	return x.Atomically(ctx, func(ctx context.Context) error {
		for _, name := range slices.Sorted(maps.Keys(settings)) {
			if settings[name] == f.setting(name) {
				continue
			}
			change := map[string]any{"Name": name, "Body": map[string]string{"value": settings[name]}}
			if err := x.Call(ctx, "settings.set", change, nil); err != nil {
				return err
			}
		}

		if password == "" {
			return nil
		}
		return secret.All()["ldap"].Store(ctx, x, password)
	})
}
