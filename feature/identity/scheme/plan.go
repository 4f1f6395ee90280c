package scheme

import (
	"context"
	"slices"
	"strconv"

	bots "muster/feature/identity/bots/state"
	callmanager "muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// domainSetting holds the default domain, the domain of the user-id scheme.
const domainSetting = "cucm.domain"

// Where a user's new JID comes from.
const (
	sourceCUCM  = "CUCM"
	sourceLDAP  = "LDAP"
	sourceLocal = "local"
)

// Line is one user in a preview.
type Line struct {
	User    string `json:"user"`
	To      string `json:"new_jid"`
	Source  string `json:"source"`
	Problem string `json:"problem"` // why the user keeps the old JID
	Login   string `json:"login"`   // how the user's login changes
}

// plan is what a change would do.
type plan struct {
	domain    string // the default domain; "" if the scheme needs none and none is set
	renames   []Line
	conflicts []Line
	missing   []Line // users without a JID in the new scheme
	domains   []string
	unchanged int
}

// defaultDomain resolves the default domain: the given one, the configured one, or the only one.
func defaultDomain(r fsm.Reader, given string) (string, error) {
	if given == "" {
		given, _, _ = config.Effective(r, domainSetting, 0)
	}
	all := config.Domains(r)
	if given == "" && len(all) == 1 {
		return all[0], nil
	}
	if given == "" {
		return "", fault.New(fault.NotAcceptable, "scheme.preview", "", "the cluster has "+strconv.Itoa(len(all))+" IM domains: name the default domain with --domain")
	}
	if j, err := jid.Parse(given); err == nil && j.IsDomain() && slices.Contains(all, j.Domain) {
		return j.Domain, nil
	}
	return "", fault.New(fault.NotFound, "scheme.preview", given, given+" is not an IM domain of the cluster; add it with muster domain add")
}

func (f *Feature) plan(ctx context.Context, scheme, domain string, local bool) (*plan, error) {
	r := f.r.State()
	resolved, err := defaultDomain(r, domain)
	if err != nil && (scheme == user.SchemeUserID || domain != "") {
		return nil, err
	}
	lines, err := f.newJIDs(ctx, scheme, resolved, local)
	if err != nil {
		return nil, err
	}
	p := &plan{domain: resolved}
	p.classify(r, lines)
	p.describeLogins()
	if n := len(config.Domains(r)) + len(p.domains); n > config.MaxDomains {
		return nil, fault.New(fault.TooLarge, "scheme.preview", "", "the directory URIs need "+strconv.Itoa(n)+" IM domains, and a cluster can have "+strconv.Itoa(config.MaxDomains)+"; reduce the number of domains in the directory URIs")
	}
	return p, nil
}

// newJIDs returns the users that the scheme governs, in order. To is empty for one without a JID in that scheme.
func (f *Feature) newJIDs(ctx context.Context, scheme, domain string, local bool) ([]Line, error) {
	r := f.r.State()
	var lines []Line
	var inLDAP []jid.JID
	add := func(name, source, userID, uri string) {
		line := Line{User: name, Source: source}
		if to, ok := user.JIDInScheme(scheme, userID, uri, domain); ok {
			line.To = to.String()
		}
		lines = append(lines, line)
	}
	user.Scan(r, "", "", func(u user.User) bool {
		who := jid.MustParse(u.Name)
		if p, ok := callmanager.Get(r, u.Name); ok {
			if add(u.Name, sourceCUCM, p.UserID, p.URI); p.Gone != "" && lines[len(lines)-1].To == "" {
				lines = lines[:len(lines)-1] // deprovisioned: nobody logs in with it
			}
		} else if u.FollowsDirectory() && f.directory != nil && f.directory.Serves(who.Domain) {
			lines, inLDAP = append(lines, Line{User: u.Name, Source: sourceLDAP}), append(inLDAP, who)
		} else if local && bots.BotID(r, u.Name) == 0 {
			add(u.Name, sourceLocal, jid.Unescape(who.Local), u.LoginEmail())
		}
		return true
	})
	if f.directory == nil {
		return lines, nil
	}
	found, err := f.directory.Readdress(ctx, inLDAP, scheme, domain)
	if err != nil {
		return nil, err
	}
	for i, line := range lines {
		who := jid.MustParse(line.User)
		if to, ok := found[who]; ok {
			lines[i].To = to.String()
		}
		if u, _ := user.Get(r, line.User); lines[i].To != "" && u.FollowsDirectory() && f.directory.Serves(who.Domain) {
			if to := jid.MustParse(lines[i].To).Domain; !f.directory.Serves(to) {
				lines[i].Problem = "LDAP does not authenticate " + to + "; add it to ldap.domains"
			}
		}
	}
	if scheme == user.SchemeDirectoryURI {
		err = checkLDAPLogins(ctx, r, f.directory, lines)
	}
	return lines, err
}

// classify sorts the users into renames, conflicts and missing ones. A JID is free if its holder is renamed first.
func (p *plan) classify(r fsm.Reader, lines []Line) {
	claims, leaving := map[string]int{}, map[string]*Line{}
	for i, line := range lines {
		if line.To != "" && line.To != line.User {
			claims[line.To]++
			leaving[line.User] = &lines[i]
		}
	}
	const cycle = "the new JIDs form a cycle; rename one of the users to a temporary JID first"
	var problem func(line *Line) string
	visiting, free := map[*Line]bool{}, map[*Line]bool{}
	problem = func(line *Line) string {
		if line.Problem != "" || free[line] {
			return line.Problem
		}
		if visiting[line] {
			return cycle
		}
		visiting[line] = true
		switch holder := leaving[line.To]; {
		case claims[line.To] > 1:
			line.Problem = "several users would get this JID"
		case user.RemoteTransport(r, jid.MustParse(line.To)) != "":
			line.Problem = "a user of a peer cluster has this JID"
		case holder != nil && problem(holder) == cycle:
			line.Problem = cycle
		case user.Exists(r, line.To) && (holder == nil || holder.Problem != ""):
			line.Problem = "another account has this JID"
		default:
			free[line] = true
		}
		return line.Problem
	}
	for i := range lines {
		switch line := &lines[i]; {
		case line.To == "":
			line.Problem = "the directory URI or user ID is missing or is not a valid JID"
			if line.Source == sourceLocal {
				line.Problem = "the email address is missing or is not a valid JID"
			}
			p.missing = append(p.missing, *line)
		case line.To == line.User && line.Problem == "":
			p.unchanged++
		case problem(line) != "":
			p.conflicts = append(p.conflicts, *line)
		default:
			p.renames = append(p.renames, *line)
			if domain := jid.MustParse(line.To).Domain; !slices.Contains(p.domains, domain) && !config.IsDomain(r, domain) {
				p.domains = append(p.domains, domain)
			}
		}
	}
	slices.Sort(p.domains)
}
