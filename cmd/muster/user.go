package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"muster/edges/http/adminapi"
	"muster/feature/identity/account"
	"muster/fsm/config"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/process/pause"
)

type userCmd struct {
	Create  userCreateCmd  `cmd:"" help:"Create a user with a generated, prompted or piped password."`
	Delete  userDeleteCmd  `cmd:"" help:"Delete a user. The account can be restored for account.deleted_retention."`
	Enable  userEnableCmd  `cmd:"" help:"Enable a user for login and presence."`
	Disable userDisableCmd `cmd:"" help:"Disable a user. The data is retained."`
	Admin   userAdminCmd   `cmd:"" help:"Grant or revoke administrator rights."`
	Passwd  userPasswdCmd  `cmd:"" help:"Set a user's password and end the existing sessions."`
	Name    userNameCmd    `cmd:"" help:"Change the display name that contacts see."`
	Email   userEmailCmd   `cmd:"" help:"Set or confirm a user's email address, which is also a login name."`
	List    userListCmd    `cmd:"" help:"List users."`
	Show    userShowCmd    `cmd:"" help:"Show a user with sessions, logins and login failures."`
	Import  userImportCmd  `cmd:"" help:"Import users from a CSV or Excel file, or migrate accounts and rooms from ejabberd, Prosody, Openfire or an XEP-0227 export."`
	Export  userExportCmd  `cmd:"" help:"Export accounts with all their data in XEP-0227 format."`

	kong.Plugins // what features declare
}

// secretFlags say where a password comes from.
type secretFlags struct {
	Stdin    bool `help:"Read the password from the first line of standard input." xor:"secret"`
	Generate bool `help:"Generate a random password and show it (default for create)." xor:"secret"`
	Ask      bool `help:"Prompt for the password." xor:"secret"`
}

// read returns the password and whether it was made here and must be shown.
func (s secretFlags) read(a *app, generate bool) (password string, made bool, err error) {
	if s.Generate || generate && !s.Stdin && !s.Ask {
		policy, err := a.passwordPolicy()
		return newPassword(policy.MinLength), true, err
	}
	password, err = a.readSecret("password")
	return password, false, err
}

type userCreateCmd struct {
	User  string `arg:"" help:"JID of the user. The domain may be omitted if the cluster has only one."`
	Name  string `help:"Display name."`
	Email string `help:"Email address."`
	Admin bool   `help:"Make the user an administrator."`

	Directory bool `help:"Authenticate the user against LDAP instead of a local password." xor:"secret"`
	secretFlags
}

// Run creates the user.
func (c *userCreateCmd) Run(a *app) error {
	jid, err := a.completeName(c.User)
	if err != nil {
		return err
	}
	var password string
	var made bool
	if !c.Directory {
		if password, made, err = c.read(a, true); err != nil {
			return err
		}
	}
	users := []adminapi.NewUser{{JID: jid, Password: password, DisplayName: c.Name, Email: c.Email, Admin: c.Admin, Directory: c.Directory}}
	got, err := call(a, adminapi.OpUserCreate, adminapi.Body[[]adminapi.NewUser]{Body: users})
	if err != nil {
		return err
	}
	if len(got) == 1 && got[0].Code != "" {
		return outcomeFault(got[0])
	}
	if made {
		fmt.Fprintf(a.out, "%s created with password %s\n", jid, password)
	} else {
		fmt.Fprintf(a.out, "%s created\n", jid)
	}
	if len(got) == 1 && got[0].Warning != "" {
		fmt.Fprintln(a.out, "Warning:", got[0].Warning)
	}
	if len(got) == 1 && got[0].Waiting {
		return a.awaitUser(jid)
	}
	return nil
}

// awaitUser waits until a new account with a reused JID can log in.
func (a *app) awaitUser(jid string) error {
	const poll, report = time.Second, 10
	fmt.Fprintln(a.errs, "Waiting until the messages of the JID's previous holder are moved (job message-retention). This continues if you interrupt the command.")
	for polls := 1; ; polls++ {
		u, err := call(a, adminapi.OpUserShow, adminapi.ByUser{User: jid})
		if err != nil {
			return err
		}
		if !u.Waiting {
			fmt.Fprintln(a.errs, jid, "can log in now")
			return nil
		}
		if polls%report == 0 {
			fmt.Fprintf(a.errs, "still waiting after %v\n", time.Duration(polls)*poll)
		}
		if err := pause.For(a.ctx, poll); err != nil {
			return err
		}
	}
}

// outcomeFault turns one subject's outcome into the fault that it stands for.
func outcomeFault(o adminapi.Outcome) error {
	for _, c := range fault.Codes() {
		if c.String() == o.Code {
			return fault.New(c, "admin", o.Subject, o.Subject+": "+o.Text)
		}
	}
	return fault.New(fault.Internal, "admin", o.Subject, o.Subject+": "+o.Text)
}

// address returns the JID that a user's name stands for. With several IM domains, the node looks the name up.
func (a *app) address(user string) (string, error) {
	jid, err := a.completeName(user)
	if !fault.Is(err, fault.BadRequest) {
		return jid, err
	}

	found, err := call(a, adminapi.OpUserShow, adminapi.ByUser{User: user})
	return found.JID, err
}

// completeName adds the cluster's only IM domain to a name that has none.
func (a *app) completeName(user string) (string, error) {
	if strings.Contains(user, "@") {
		return user, nil
	}
	domain, err := a.onlyDomain()
	return user + "@" + domain, err
}

// onlyDomain returns the cluster's IM domain if there is exactly one.
func (a *app) onlyDomain() (string, error) {
	domains, err := call(a, adminapi.OpDomainList, operation.None{})
	if err != nil {
		return "", err
	}
	if len(domains) != 1 {
		return "", fault.New(fault.BadRequest, "user", "", fmt.Sprintf("the cluster has %d domains: write name@domain", len(domains)))
	}
	return domains[0], nil
}

type userDeleteCmd struct {
	User  string `arg:"" help:"JID of the user."`
	Yes   bool   `short:"y" help:"Do not ask for confirmation. There is no prompt without a terminal."`
	Purge bool   `help:"Erase all data now, unless a legal hold forbids it. This cannot be undone."`
}

// Run deletes the user.
func (c *userDeleteCmd) Run(a *app) error {
	jid, err := a.address(c.User)
	if err != nil {
		return err
	}

	a.warnOfOwnerlessRooms(jid)
	if !c.Yes {
		if err := a.confirm(c.question(a), c.User+" was not deleted"); err != nil {
			return err
		}
	}
	if !c.Purge {
		return change(a, adminapi.OpUserDelete, adminapi.ByUser{User: jid}, c.User+" deleted")
	}
	var out account.Purged
	if err := a.operate(operation.WithConsent(a.ctx, operation.Confirmed), "user.purge", account.Purge{User: c.User, Delete: true}, &out); err != nil {
		return err
	}
	fmt.Fprintln(a.out, out.Text)
	return nil
}

func (a *app) warnOfOwnerlessRooms(user string) {
	owned, _ := call(a, roomsapi.OpList, roomsapi.RoomQuery{SoleOwner: user}) // the deletion reports an unknown user
	for _, r := range owned.Rooms {
		fmt.Fprintf(a.errs, "warning: %s is the only owner of %s; appoint another with muster room affiliation\n", user, r.Room)
	}
}

func (c *userDeleteCmd) question(a *app) string {
	setting, err := call(a, adminapi.OpSettingsGet, adminapi.SettingOnNode{Name: "account.deleted_retention"})
	if err == nil && !c.Purge {
		if period, _ := time.ParseDuration(setting.Value); period > 0 {
			return "Delete " + c.User + "? You can undo this for " + config.DurationInWords(period) + " with muster user restore."
		}
	}
	return "Delete " + c.User + " with all contacts and messages? This cannot be undone."
}

func (a *app) changeUser(user string, c adminapi.UserChange, done string) error {
	jid, err := a.address(user)
	if err != nil {
		return err
	}
	return change(a, adminapi.OpUserChange, adminapi.ChangeUser{User: jid, Body: c}, user+" "+done)
}

type userEnableCmd struct {
	User string `arg:"" help:"JID of the user."`
}

// Run lets the user in.
func (c *userEnableCmd) Run(a *app) error {
	on := true
	return a.changeUser(c.User, adminapi.UserChange{IM: &on, Presence: &on}, "enabled")
}

type userDisableCmd struct {
	User string `arg:"" help:"JID of the user."`
}

// Run keeps the user out.
func (c *userDisableCmd) Run(a *app) error {
	off := false
	return a.changeUser(c.User, adminapi.UserChange{IM: &off, Presence: &off}, "disabled")
}

type userAdminCmd struct {
	User   string `arg:"" help:"JID of the user."`
	Revoke bool   `help:"Revoke administrator rights. At least one administrator must remain."`
}

// Run gives or takes the right to administer the cluster from a chat client.
func (c *userAdminCmd) Run(a *app) error {
	is, done := !c.Revoke, "is an administrator"
	if c.Revoke {
		done = "is no longer an administrator"
	}
	return a.changeUser(c.User, adminapi.UserChange{Admin: &is}, done)
}

type userPasswdCmd struct {
	User         string `arg:"" help:"JID of the user."`
	KeepSessions bool   `help:"Keep existing sessions and login tokens instead of ending them."`
	Directory    bool   `help:"Delete the local password and authenticate the user against LDAP." xor:"secret"`
	secretFlags
}

// Run sets the password.
func (c *userPasswdCmd) Run(a *app) error {
	jid, err := a.address(c.User)
	if err != nil {
		return err
	}
	if c.Directory {
		return change(a, adminapi.OpUserChange, adminapi.ChangeUser{User: jid, Body: adminapi.UserChange{Directory: true}}, c.User+" now authenticates against LDAP")
	}
	password, made, err := c.read(a, false)
	if err != nil {
		return err
	}
	d, err := call(a, adminapi.OpUserChange, adminapi.ChangeUser{User: jid, Body: adminapi.UserChange{Password: &password, KeepSessions: c.KeepSessions}})
	if err != nil {
		return err
	}
	done := c.User + " has a new password"
	if made {
		done += ": " + password
	}
	fmt.Fprintf(a.out, "%s (log index %d)\n", done, d.Index)
	switch {
	case c.KeepSessions:
		fmt.Fprintf(a.out, "%s and all login tokens remain valid; end the sessions with muster sessions end %s\n", sessions(d.Sessions), c.User)
	case d.Kept:
		fmt.Fprintf(a.out, "%s opened with the old password remain, because account.end_sessions_on_password is off; end them with muster sessions end %s\n", sessions(d.Sessions), c.User)
	default:
		fmt.Fprintf(a.out, "%s ended, and all login tokens were revoked: each client needs the new password\n", sessions(d.Sessions))
	}
	if d.Warning != "" {
		fmt.Fprintln(a.errs, "warning:", oneLine(d.Warning))
	}
	if len(d.Uncounted) > 0 {
		fmt.Fprintln(a.out, "sessions on "+strings.Join(d.Uncounted, ", ")+" are not counted: no answer from there")
	}
	return nil
}

func sessions(n int) string {
	return plural.Count(n, "session", "sessions")
}

// usersPerPage is the number of users that one request lists.
const usersPerPage = 1000

type userListCmd struct {
	Prefix string `arg:"" optional:"" help:"Only JIDs with this prefix."`
	JSON   bool   `help:"Print JSON, one user per line."`
}

// Run lists all users, page by page.
func (c *userListCmd) Run(a *app) error {
	t := newTable(a.out, "USER", "NAME", "IM", "PRESENCE", "ADMIN", "HOME", "BACKUP")
	for after := ""; ; {
		page, err := call(a, adminapi.OpUserList, adminapi.ListUsers{Prefix: c.Prefix, After: after, Limit: usersPerPage})
		if err != nil {
			return err
		}
		for _, u := range page.Users {
			if c.JSON {
				if err := printLine(a.out, u); err != nil {
					return err
				}
				continue
			}
			t.row(u.JID, orDash(u.DisplayName), yes(u.IM), yes(u.Presence), yes(u.Admin), orDash(u.Home), orDash(u.Backup))
		}
		if after = page.Next; after == "" {
			break
		}
	}
	if c.JSON {
		return nil
	}
	return t.flush()
}
