package main

import (
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
)

type loginCmd struct {
	List    loginListCmd    `cmd:"" default:"withargs" help:"List locked-out users and IP addresses on all nodes."`
	Refused loginRefusedCmd `cmd:"" help:"List recent failed logins on all nodes, including unknown user names."`
	Unlock  loginUnlockCmd  `cmd:"" help:"Clear the lockouts of a user or IP address."`
}

type loginListCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists what is held back.
func (c *loginListCmd) Run(a *app) error {
	got, err := call(a, adminapi.OpLoginList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got.Locks)
	}
	t := newTable(a.out, "USER", "ADDRESS", "NODE", "FAILURES", "SINCE", "LAST", "NEXT TRY", "CREDENTIAL")
	for _, l := range got.Locks {
		t.row(orElse(l.Account, "(users with no earlier login from it)"), orElse(l.Address, "(from addresses with no earlier login)"), l.Node, strconv.Itoa(l.Failures), clock(l.Since), clock(l.Last), clock(l.Next), orElse(l.Credential, "password"))
	}
	return t.flush()
}

func orElse(s, other string) string {
	if s == "" {
		return other
	}
	return s
}

type loginRefusedCmd struct {
	JSON bool `help:"Print JSON."`
}

// Run lists refusals.
func (c *loginRefusedCmd) Run(a *app) error {
	got, err := call(a, adminapi.OpLoginList, operation.None{})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, got.Refusals)
	}
	t := newTable(a.out, "TIME", "USER", "ADDRESS", "CLIENT", "MECHANISM", "NODE", "REASON")
	for _, v := range got.Refusals {
		t.row(clock(v.At), v.User, orDash(v.Address), orDash(v.Client), orDash(v.Mechanism), v.Node, v.Reason)
	}
	return t.flush()
}

type loginUnlockCmd struct {
	Subject string `arg:"" name:"address|user" help:"JID or IP address."`
}

// Run lifts locks on all nodes.
func (c *loginUnlockCmd) Run(a *app) (err error) {
	subject := c.Subject
	if strings.HasPrefix(subject, "application:") {
		return fault.New(fault.BadRequest, "login.unlock", subject, "to unlock an application user, give its IP address, which muster login list shows")
	}
	if _, err := netip.ParseAddr(subject); err != nil {
		if subject, err = a.address(subject); err != nil {
			return err
		}
	}
	got, err := call(a, adminapi.OpLoginUnlock, adminapi.Unlock{Subject: subject})
	if err != nil {
		return err
	}
	if got.Unlocked == 0 {
		fmt.Fprintln(a.out, subject+" was not locked out; its failure count was reset")
	} else {
		fmt.Fprintf(a.out, "%s may log in again (locks lifted: %d)\n", subject, got.Unlocked)
	}
	return nil
}

type userShowCmd struct {
	User string `arg:"" help:"JID of the user."`
	JSON bool   `help:"Print JSON."`
}

// Run shows one user with its sessions, and how its logins went.
func (c *userShowCmd) Run(a *app) error {
	jid, err := a.address(c.User)
	if err != nil {
		return err
	}
	u, err := call(a, adminapi.OpUserShow, adminapi.ByUser{User: jid})
	if err != nil {
		return err
	}
	if c.JSON {
		return printJSON(a.out, u)
	}
	fmt.Fprintf(a.out, "%s\n  name      %s\n  e-mail    %s\n  IM        %s\n  presence  %s\n  admin     %s\n  created   %s\n  home      %s\n  backup    %s\n  sessions  %d\n",
		u.JID, orDash(u.DisplayName), describeEmail(u), yes(u.IM), yes(u.Presence), yes(u.Admin), clock(u.Created), orDash(u.Home), orDash(u.Backup), len(u.Sessions))
	for _, s := range u.Sessions {
		fmt.Fprintf(a.out, "    %s on %s since %s, priority %s\n", sessionName(s.Client, s.JID), s.Node, clock(s.Since), strconv.Itoa(s.Priority))
	}
	showPhones(a.out, u.Phones)
	if u.Access != nil {
		showAccess(a.out, u)
	}
	return nil
}

// sessionName names a session by its client, if that is known.
func sessionName(client, full string) string {
	if client == "" {
		return full
	}
	return oneLine(client) + " (" + full + ")"
}

// showPhones lists what the call manager knows of a user's phones.
func showPhones(out io.Writer, phones []adminapi.Phone) {
	if len(phones) > 0 {
		fmt.Fprintln(out, "  phones")
	}
	for _, p := range phones {
		if p.Partition != "" {
			p.Number += "/" + p.Partition
		}
		line := strings.TrimSpace(p.Number + " " + p.Device)
		if p.Number != "" && p.Device != "" {
			line = p.Number + " on " + p.Device
		}
		if p.Description != "" {
			line += " (" + p.Description + ")"
		}
		if p.Presence {
			line += ", shows presence"
		}
		fmt.Fprintln(out, "    "+line)
	}
}

// showAccess says whether the user can log in, and how it went of late.
func showAccess(out io.Writer, u adminapi.User) {
	fmt.Fprintln(out, "  log-in    "+access(u))
	switch {
	case u.Directory:
		fmt.Fprintln(out, "  password  LDAP; test it with muster test ldap "+u.JID)
	case u.Password && u.Attached:
		fmt.Fprintln(out, "  password  local; disabling or deleting the LDAP entry still ends access")
	case u.Password:
		fmt.Fprintln(out, "  password  local")
	}
	for _, l := range u.Access.Locks {
		from := "from " + l.Address
		if l.Address == "" {
			from = "from addresses where the user never logged in"
		}
		credential := "account password"
		if l.Credential == "sip" {
			credential = "SIP password"
		}
		fmt.Fprintf(out, "    locked out on %s %s: %s since %s (%s); clear it with muster login unlock %s\n", l.Node, from, plural.Count(l.Failures, "failure", "failures"), clock(l.Since), credential, u.JID)
	}
	if u.LastLoginUnlisted() {
		fmt.Fprintln(out, "  last login "+clock(u.LastLogin)+" (details are not available)")
	}
	if !u.LastLoginUnlisted() || len(u.Access.Logins) > 0 {
		showVisits(out, "last logins", u.Access.Logins)
	}
	showVisits(out, "last failures", u.Access.Refusals)
}

// access says in a few words whether the user can log in.
func access(u adminapi.User) string {
	switch {
	case !u.IM:
		return "not possible: the account is disabled; enable it with muster user enable " + u.JID
	case u.Bot:
		return "not possible: this is a bot account; see muster bot list"
	case u.Suspended == "replaced":
		return "not possible: the LDAP entry was replaced; if it is the same person, run muster ldap accept " + u.JID
	case u.Suspended == "disabled":
		return "not possible: the LDAP entry is disabled or expired, or its state is unknown; muster ldap suspended shows which. " +
			"Enable the entry or make its state readable, then run muster ldap poll. A password login that LDAP accepts also activates the user"
	case u.Suspended != "":
		return "not possible: the LDAP entry is " + u.Suspended + "; correct it in the directory, then run muster ldap poll"
	case !u.Password && !u.Directory:
		return "not possible: the account has no password; muster user passwd " + u.JID + " sets one"
	case len(u.Access.Locks) > 0:
		return "partly locked out: too many failures"
	}
	return "possible"
}

// maxShown is how many log-ins and refusals are shown; --json has all.
const maxShown = 8

func showVisits(out io.Writer, title string, list []adminapi.Visit) {
	if len(list) == 0 {
		fmt.Fprintln(out, "  "+title+": none on record")
		return
	}
	fmt.Fprintln(out, "  "+title)
	for _, v := range list[:min(len(list), maxShown)] {
		line := clock(v.At) + " from " + orElse(v.Address, "an unknown address")
		if v.Client != "" {
			line += " with " + v.Client
		}
		line += fmt.Sprintf(" (%s, %s)", orElse(v.Mechanism, "no mechanism"), v.Node)
		if v.Reason != "" {
			line += ": " + v.Reason
		}
		if v.Count > 1 {
			line += fmt.Sprintf(" (%d times)", v.Count)
		}
		fmt.Fprintln(out, "    "+line)
	}
}
