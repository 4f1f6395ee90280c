package console

import (
	"cmp"
	"context"
	nethttp "net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"muster/auth"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// The notice of an organisation to those who log in.
var (
	noticeText = config.String("console.notice", "", nil, config.Cluster,
		"Login banner shown on the web console login page. Empty: no banner.")
	noticeRead = config.Bool("console.notice_read", false, config.Cluster,
		"Require users to acknowledge the login banner before they log in to the web console.")
)

const (
	clientName = "web console"   // in the history of log-ins
	endTime    = 3 * time.Second // for the log to take the end of a session
)

type loginPage struct {
	Cluster, Domain, Name, Next string
	Notice                      []string // paragraphs
	Ask                         bool
	SSO                         bool // the page offers single sign-on in place of the password form
	Recovery                    bool
	Ticket                      string      // not empty: the page asks for the TOTP code
	Enroll                      *enrollment // not nil: the user must first enroll this key
}

func showLogin(q *request) error { return q.showLogin("", nil) }

func (q *request) showLogin(ticket string, enroll *enrollment) error {
	next := inside(q.FormValue("next"))
	if ticket == "" && q.enter() && q.problem == nil {
		return q.leave(next)
	}
	info, _ := cluster.Get(q.c.o.State)
	page := loginPage{Cluster: info.Name, Domain: q.domain(), Name: q.PostFormValue("name"), Next: next, Ticket: ticket, Enroll: enroll, Ask: noticeRead.Get(q.c.o.State, 0)}
	page.Recovery = q.URL.Path == recoveryPath
	page.SSO = q.c.ssoEnabled() && !page.Recovery
	if text := strings.TrimSpace(noticeText.Get(q.c.o.State, 0)); text != "" {
		page.Notice = strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	}
	status := nethttp.StatusOK
	if q.problem != nil {
		status = nethttp.StatusUnauthorized
	}
	q.show(status, "login", page)
	return nil
}

// domain is that of a name without one.
func (q *request) domain() string {
	if all := config.Domains(q.c.o.State); len(all) > 0 {
		return all[0]
	}
	return ""
}

// domainOf returns the first IM domain in which an account has this name, or "". A new domain thus does not change how administrators log in.
func domainOf(r fsm.Reader, name string) string {
	for _, domain := range config.Domains(r) {
		if j, err := jid.Parse(name + "@" + domain); err == nil && user.Exists(r, j.String()) {
			return domain
		}
	}
	return ""
}

// inside returns a page of the console that a link names; the overview for anything else.
func inside(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(u.Path, Root) || strings.ContainsAny(next, "\\\r\n") || strings.Contains(u.Path, "/login") || strings.Contains(u.Path, "..") {
		return Root
	}
	return next
}

// from returns the browser's IP address. The zero address counts for nobody.
func (q *request) from() netip.Addr {
	from, _ := netip.ParseAddrPort(q.RemoteAddr)
	return from.Addr()
}

// noticeUnread reports whether the login banner must be acknowledged and was not.
func (q *request) noticeUnread() bool {
	return noticeRead.Get(q.c.o.State, 0) && strings.TrimSpace(noticeText.Get(q.c.o.State, 0)) != "" && q.FormValue("read") == ""
}

func login(q *request) error {
	again := func(err error) error {
		q.problem = err
		return showLogin(q)
	}
	name, domain := strings.TrimSpace(q.PostFormValue("name")), q.domain()
	if at := strings.LastIndexByte(name, '@'); at >= 0 && config.IsDomain(q.c.o.State, name[at+1:]) {
		domain = name[at+1:]
	} else if at < 0 {
		domain = cmp.Or(domainOf(q.c.o.State, name), domain)
	}
	recovery := q.URL.Path == recoveryPath
	switch {
	case q.c.ssoEnabled() && !recovery:
		return again(fault.New(fault.Forbidden, "console.login", name, q.texts.say("login.ssoonly")))
	case q.PostFormValue("ticket") != "":
		return loginWithCode(q, q.PostFormValue("ticket"))
	case name == "" || q.PostFormValue("password") == "":
		return again(fault.New(fault.BadRequest, "console.login", name, q.texts.say("login.both")))
	case q.noticeUnread():
		return again(fault.New(fault.BadRequest, "console.login", name, q.texts.say("login.unread")))
	}
	client := clientName
	if recovery {
		client += " (recovery URL)"
	}
	who, err := q.c.o.People.CheckPassword(q.Context(), domain, name, q.PostFormValue("password"), q.from(), client)
	switch {
	case fault.Is(err, fault.Unauthorized):
		return again(fault.New(fault.Unauthorized, "console.login", name, q.texts.say("login.wrong")))
	case err != nil:
		return again(err)
	}
	s := newSession(who.String(), q.c.now())
	s.Recovery = recovery
	factor, enrolled := q.c.totpStatus(s.User)
	if s.Factor, s.Pending = factor, enrolled || q.c.totpRequired(s.User); s.Pending {
		return q.askForCode(s, enrolled)
	}
	if err := q.startSession(s); err != nil {
		return again(err)
	}
	return q.leave(inside(q.PostFormValue("next")))
}

// logout ends the session on all nodes. A cluster that takes no changes lets it end by its cookie alone.
func logout(q *request) error {
	ctx, cancel := context.WithTimeout(q.Context(), endTime)
	defer cancel()
	if err := q.c.o.People.EndSession(ctx, q.who.ID, q.who.until()); err != nil {
		q.c.o.Logger.Warn("console_session_not_ended", "user", q.who.User, "error", err)
	}
	q.cookie(cookie, "", -1)
	if q.who.SSO != "" {
		if to := q.ssoLogout(q.who.User, q.who.SSO, auth.ForConsole); to != "" {
			return q.handOff(to)
		}
	}
	return q.leave(Root + "login")
}
