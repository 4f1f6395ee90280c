package jabber

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"muster/auth"
	"muster/feature/clients/jabber/state"
	"muster/feature/contacts/blocking/reach"
	"muster/feature/presence/temporary"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
)

// section is a part of get-all-config. Each is also an operation of its own, get-NAME.
type section struct {
	name    string
	content func(q *request, query *xmltree.Element) content
}

var sections = []section{
	{"system-config", (*request).systemConfig},
	{"user-config", (*request).userConfig},
	{"federated-domains", (*request).federatedDomains},
	{"non-presence-aware-contacts", (*request).directory},
	{"contact-info", (*request).directoryInfo},
	{"im-domains", (*request).imDomains},
}

// allConfig returns the requested sections, or all if the request names none.
func (q *request) allConfig(context.Context) (all content, _ error) {
	for _, s := range sections {
		if query := q.body.Child(s.name); query != nil || len(q.body.Children) == 0 {
			all = append(all, xmltree.New("get-"+s.name+"-resp", s.content(q, query)...))
		}
	}

	for _, query := range q.body.Children {
		if !slices.ContainsFunc(sections, func(s section) bool { return s.name == query.Name }) {
			q.NoteUnsupported(auth.SOAPOperation, q.body.Name+"/"+query.Name)
		}
	}
	return all, nil
}

// properties are name and value pairs. Clients expect unset ones to be present and empty.
type properties []*xmltree.Element

func (p *properties) add(name, value string) {
	*p = append(*p, xmltree.Text("property", value).Set("name", name))
}

func (p *properties) addFlag(name string, on bool) {
	p.add(name, strings.ToUpper(strconv.FormatBool(on)))
}

func (p *properties) addServer(prefix string, s *state.Server) {
	port := ""
	if s.GetPort() != 0 {
		port = strconv.Itoa(int(s.Port))
	}
	p.add(prefix+".Address", s.GetHost())
	p.add(prefix+".Port", port)
	p.add(prefix+".Protocol", s.GetProtocol())
}

func (p *properties) addServers(prefix string, servers []*state.Server) {
	for i, s := range byRank(servers) {
		p.addServer(prefix+"."+ranks[i], s)
	}
}

var ranks = [maxServers]string{"Primary", "Backup1", "Backup2"}

// byRank has nil for a rank without a server.
func byRank(servers []*state.Server) (all [maxServers]*state.Server) {
	copy(all[:], servers)
	return all
}

func (q *request) systemConfig(*xmltree.Element) content {
	return slices.Concat(q.serverConfig(), q.policyConfig())
}

func (q *request) policyConfig() (p properties) {
	account, _ := user.Get(q.router.State(), q.user.String())
	p.addFlag("IM.enable", account.IM)
	p.addFlag("Presence.enableGlobal", account.Presence)
	p.addFlag("OfflineIM.suppress", q.setting("offline.enabled") == "false")
	p.addFlag("AdhocSubscriptions.Enabled", q.router.Live().Bool(reach.AutoApprove))
	p.add("AdhocSubscriptions.MaxNum", strconv.Itoa(temporary.MaxSubjects))
	p.add("AdhocSubscriptions.TTL", "") // they last as long as their session

	for _, policy := range policies {
		p.addFlag(policy.property, q.router.Live().Bool(policy.setting))
	}

	home, _ := q.router.HomeOf(q.user)
	lower, upper := reloginLimits(cluster.Counts(q.router.State())[home.Node])
	p.add("CUP.SRM.LowerFailoverLoginRetryLimit", strconv.Itoa(lower))
	p.add("CUP.SRM.UpperFailoverLoginRetryLimit", strconv.Itoa(upper))
	return p
}

func (q *request) serverConfig() properties {
	r, u := q.router.State(), q.user
	var p properties
	p.add("Presence.Domain", u.Domain)
	home, _ := q.router.HomeOf(u)
	var nodes []*state.Server
	for _, id := range []uint32{home.Node, home.Backup} {
		n, _ := cluster.NodeByID(r, id)
		if s, err := parseServer(serviceType{protocols: []protocol{{"XMPP", 5222}}}, n.Addrs["client"]); err == nil {
			nodes = append(nodes, s)
		}
	}
	p.addServers("Presence", nodes)
	p.addServer("Presence.Backup", byRank(nodes)[1])

	profile, _ := profileOf(r, u.String())
	for _, t := range serviceTypes {
		if t.property != "" {
			p.addServers(t.property, serversOf(profile, t.name))
		}
	}
	for i, s := range byRank(serversOf(profile, typeTFTP)) {
		if s.GetHost() != "" { // profiles from CUCM do not name its TFTP servers
			p.add("TFTP."+ranks[i], s.GetHost())
		}
	}

	softphone := byRank(serversOf(profile, typeSoftphone))
	p.add("CCMCIP.Host", softphone[0].GetHost())
	p.add("CCMCIP.Host.Backup", softphone[1].GetHost())

	p.add("VoiceMail.PilotNumber", profile.GetVoicemailPilot())
	for _, rank := range ranks {
		p.add("MeetingPlace."+rank+".ServerType", "")
	}
	for _, name := range []string{"MeetingPlace.CertLevel", "Directory.DN", "Directory.Password"} {
		p.add(name, "")
	}
	p.add("Directory.AnonymousBind", "FALSE")
	p.add("Directory.ConfigurationName", profile.GetName())
	for i := range maxSearchBases {
		base, recursive := "", "FALSE"
		if i < len(profile.GetSearchBases()) {
			base, recursive = profile.SearchBases[i], "TRUE"
		}
		p.add("Directory.SearchContext"+strconv.Itoa(i+1), base)
		p.add("Directory.SearchRecursive"+strconv.Itoa(i+1), recursive)
	}
	return p
}

func (q *request) userConfig(*xmltree.Element) content {
	p := q.accountConfig()
	for _, stored := range state.UserConfig(q.router.State(), q.user.String()) {
		if !q.forbidden(stored.Name) {
			p.add(stored.Name, stored.Value)
		}
	}

	for _, e := range p {
		e.Set("is-public", "false") // no operation returns a value to another user
	}
	return p
}

// setUserConfig stores a client's properties. Those of the account are read-only, but a client may send them back unchanged.
func (q *request) setUserConfig(ctx context.Context) (all content, _ error) {
	account := q.accountConfig()
	var changes []*state.Field
	for _, e := range q.body.Children {
		name := e.Attr("name")
		switch i := slices.IndexFunc(account, func(p *xmltree.Element) bool { return strings.EqualFold(p.Attr("name"), name) }); {
		case e.Name != "property" || len(e.Children) > 0:
			return nil, badRequest("set-user-config takes only property elements that contain text")
		case i < 0:
			changes = append(changes, &state.Field{Name: name, Value: e.Text})
		case account[i].Value() != e.Value():
			return nil, badRequest("the property " + name + " is read-only")
		}
		all = append(all, xmltree.New("property").Set("name", name).Set("status-code", codeSuccess))
	}
	if err := state.CheckUserConfig(changes); err != nil || len(changes) == 0 {
		return all, err
	}
	return all, q.router.Propose(ctx, state.UserConfigEntry(q.user.String(), changes))
}

// publicConfig returns the properties of an account that user search shows too.
func (q *request) publicConfig(u jid.JID) (p properties) {
	account, _ := user.Get(q.router.State(), u.String())
	p.add("User.JID", u.String())
	p.add("User.DisplayName", account.DisplayName)
	p.add("User.Email", account.Email)
	return p
}

func (q *request) accountConfig() properties {
	profile, _ := profileOf(q.router.State(), q.user.String())
	line, _ := primaryLine(q.router.State(), q.user)

	p := q.publicConfig(q.user)
	p.add("User.PrimaryLine", line)
	p.add("User.ServiceProfile", profile.GetName())
	return p
}
