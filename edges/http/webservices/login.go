package webservices

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/auth"
	"muster/auth/history"
	"muster/auth/names"
	"muster/auth/sasl"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/pwsapi"
	"muster/router"
)

var setMinVersions = config.String("jabber.min_versions", "", checkMinVersions, config.Cluster,
	"Minimum client version by client type, such as CUPC=12.8,*=11. The type * applies to all other types. Empty: every version may log in.").List(config.Commas)

func checkMinVersions(text string) error {
	for rule := range strings.SplitSeq(text, ",") {
		typ, version, _ := strings.Cut(strings.TrimSpace(rule), "=")
		if text != "" && (typ == "" || version == "" || strings.Trim(version, "0123456789.") != "" || slices.Contains(strings.Split(version, "."), "")) {
			return errors.New("must be client types with minimum versions, such as CUPC=12.8,*=11")
		}
	}
	return nil
}

// minVersion returns the minimum version for a client type; "" if there is none.
func minVersion(rules, clientType string) (minimum string) {
	for rule := range strings.SplitSeq(rules, ",") {
		switch typ, version, _ := strings.Cut(strings.TrimSpace(rule), "="); {
		case strings.EqualFold(typ, clientType):
			return version
		case typ == "*":
			minimum = version
		}
	}
	return minimum
}

// olderThan compares versions by their numbers: 12.10(1) is 12.10.1, and missing numbers are 0.
func olderThan(version, minimum string) bool {
	numbers := func(text string) (all [6]int) {
		for i, field := range strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }) {
			if i < len(all) {
				all[i], _ = strconv.Atoi(field) // too large: the largest int
			}
		}
		return all
	}
	have, need := numbers(version), numbers(minimum)
	return slices.Compare(have[:], need[:]) < 0
}

func remoteIP(r *http.Request) netip.Addr {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the zero address is never locked out
	return from.Addr()
}

func visit(r *http.Request, name, client, mechanism string) history.Visit {
	v := history.Visit{At: time.Now(), User: name, Client: client, Mechanism: mechanism}
	if ip := remoteIP(r); ip.IsValid() {
		v.Address = auth.CountedAddress(ip).String()
	}
	return v
}

// resolve returns the JID for a login name. The account need not exist, because LDAP may create it. The zero JID means
// that no user can have the name, or that it is ambiguous, which is recorded in the login history.
func (s *service) resolve(r *http.Request, name, client string) jid.JID {
	q := names.Query{Name: name, Kind: names.UserID}
	u, found, err := s.Auth.Names().Resolve(r.Context(), q)
	if domains := config.Domains(s.State); !found && len(domains) > 0 && !slices.Contains(domains, u.Domain) {
		q.Domain, q.NoWait = domains[0], true
		if u, _, _ = s.Auth.Names().Resolve(r.Context(), q); err == nil && u.Domain != q.Domain { // a user ID with an @
			u, _ = user.JIDInScheme(user.SchemeUserID, name, "", q.Domain)
		}
	}
	if err != nil {
		s.Auth.RecordFailure(visit(r, u.String(), client, "PLAIN"), sasl.Step{Failure: sasl.NotAuthorized, Reason: fault.Public(err)})
	}
	if err != nil || u.Local == "" {
		return jid.JID{}
	}
	return u
}

// checkUser verifies a user's password (local or LDAP) or token, and returns the account as it was when that was checked.
func (s *service) checkUser(r *http.Request, u jid.JID, password, client string, isToken bool) (user.User, error) {
	check := s.Auth.CheckPasswordOrToken
	if isToken {
		check = s.Auth.CheckAccessToken
	}

	for range 3 {
		index := s.State.Index()
		if err := check(r.Context(), u, password, remoteIP(r), client); err != nil {
			return user.User{}, err
		}
		if account, ok := user.Get(s.State, u.String()); ok && account.Revision <= index {
			return account, nil
		}
	}
	return user.User{}, fault.New(fault.Unavailable, "jabber.login", u.String(), "the account was modified during the login: try again")
}

// applicationPrefix marks application users in lockouts and in the login history.
const applicationPrefix = "application:"

// loginApplication applies lockout to an application's password and opens its session.
func (s *service) loginApplication(r *http.Request, name, password, client string, force bool) (pwsapi.Session, error) {
	name = strings.ToLower(strings.ToValidUTF8(name[:min(len(name), 65)], ""))
	err := s.Auth.Admit(auth.Attempt{Credential: auth.ApplicationPassword, Account: applicationPrefix + name, From: remoteIP(r),
		Client: client, Mechanism: "password", Secret: password, Err: s.pws.CheckApplication(name, password)})
	switch {
	case fault.Is(err, fault.Overloaded):
		return pwsapi.Session{}, pwsapi.RateLimited.Err(fault.Public(err))
	case err != nil:
		return pwsapi.Session{}, pwsapi.BadPassword.Err("wrong application user name or password")
	}
	return s.pws.LoginApplication(r.Context(), name, password, force)
}

// loginOnBehalf opens a user's session with an application's session key. For a peer's user it returns a redirect.
func (s *service) loginOnBehalf(r *http.Request, key, name string, force bool) (pwsapi.Session, error) {
	app, err := s.admit(key)
	switch {
	case err != nil:
		return pwsapi.Session{}, err
	case !app.User.IsZero():
		return pwsapi.Session{}, pwsapi.OnlyApplications.Err("only an application user can log in other users")
	}
	u := s.resolve(r, name, applicationPrefix+app.Application)
	if !user.Exists(s.State, u.String()) {
		err = pwsapi.BadUser.Err("the user does not exist or is disabled")
		if s.Router.IsLocalDomain(u.Domain) { // peers locate only users of shared domains
			err = s.Auth.Redirect(r.Context(), u, err)
		}
		return pwsapi.Session{}, err
	}
	session, err := s.pws.LoginUser(r.Context(), app.Session, u, force)
	if err == nil {
		s.Auth.RecordLogin(visit(r, u.String(), applicationPrefix+app.Application, history.OnBehalf))
	}
	return session, err
}

// redirectTarget returns the HTTPS address of the peer cluster to which an error redirects a login; "" if there is none.
func redirectTarget(err error) string {
	if to, ok := errors.AsType[*sasl.Redirect](err); ok {
		return to.HTTPS
	}
	return ""
}

// nodesFor returns the primary and backup node of a user. For an application they are this node and another one that is up.
// Either may be the zero Node.
func (s *service) nodesFor(u jid.JID) (primary, backup cluster.Node) {
	if home, ok := s.Router.HomeOf(u); ok && !u.IsZero() {
		primary, _ = cluster.NodeByID(s.State, home.Node)
		if backup, ok = cluster.NodeByID(s.State, home.Backup); !ok || backup.Up {
			return primary, backup
		}
	} else {
		primary, _ = cluster.NodeByID(s.State, s.ID)
	}
	return primary, backupNode(cluster.Nodes(s.State), primary, backup)
}

// backupNode returns another node that is up, preferably of the primary's redundancy group; backup if there is none.
func backupNode(nodes []cluster.Node, primary, backup cluster.Node) cluster.Node {
	for _, n := range nodes {
		if n.ID != primary.ID && n.Up && !n.Witness && (!backup.Up || n.Group == primary.Group) {
			backup = n
		}
	}
	return backup
}

// hostPort returns where a node's first configured listener of those named is reached.
func hostPort(n cluster.Node, listeners ...string) (host, port string) {
	for _, l := range listeners {
		if host, port, err := net.SplitHostPort(router.PublicAddr(n, l)); err == nil {
			return host, port
		}
	}
	return "", ""
}
