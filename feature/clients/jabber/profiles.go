package jabber

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/feature/clients/jabber/state"
	cucm "muster/feature/identity/cucm/state"
	phones "muster/feature/identity/phones/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Limits of a profile, as in CUCM.
const (
	maxServers     = 3 // of one type
	maxSearchBases = 3
)

type protocol struct {
	name string
	port int
}

// serviceType is a type of UC service.
type serviceType struct {
	name      string     // as in CUCM
	property  string     // prefix of its configuration properties; "": clients receive only the hosts
	protocols []protocol // the default first
}

var webProtocols = []protocol{{"HTTPS", 443}, {"HTTP", 80}}

var serviceTypes = []serviceType{
	{typeCTI, "CallControl", []protocol{{"TCP", 2748}, {"TLS", 2749}}},
	{typeSoftphone, "CCMCIP", []protocol{{"HTTPS", 8443}}},
	{"Voicemail", "VoiceMail", webProtocols},
	{typeConferencing, "MeetingPlace", webProtocols},
	{"Directory", "Directory", []protocol{{"TCP", 389}, {"TLS", 636}}},
	{typeTFTP, "", []protocol{{"TFTP", 69}}},
}

const (
	typeCTI          = "CTI"
	typeConferencing = "Conferencing"
	typeSoftphone    = "Softphone"
	typeTFTP         = "TFTP"
)

// protocolAliases are the URL schemes that administrators know for LDAP.
var protocolAliases = map[string]string{"LDAP": "TCP", "LDAPS": "TLS"}

// parseServer reads [PROTOCOL://]HOST[:PORT].
func parseServer(t serviceType, text string) (*state.Server, error) {
	invalid := func(why string) (*state.Server, error) {
		return nil, fault.New(fault.BadRequest, "profile.set", text, "invalid "+t.name+" server "+strconv.Quote(text)+": "+why)
	}
	p, host := t.protocols[0], strings.TrimSuffix(text, "/")
	if scheme, rest, ok := strings.Cut(host, "://"); ok {
		scheme = strings.ToUpper(scheme)
		i := slices.IndexFunc(t.protocols, func(p protocol) bool { return p.name == cmp.Or(protocolAliases[scheme], scheme) })
		if i < 0 {
			return invalid("this type of service does not use " + scheme)
		}
		p, host = t.protocols[i], rest
	}
	if name, port, err := net.SplitHostPort(host); err == nil {
		if p.port, err = strconv.Atoi(port); err != nil || p.port < 1 || p.port > 65535 {
			return invalid("the port must be from 1 to 65535")
		}
		host = name
	}
	if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		host = ip.String()
	} else if j, err := jid.New("", host, ""); err == nil && !strings.ContainsAny(host, "/:@ ") {
		host = jid.ASCIIDomain(j.Domain)
	} else {
		return invalid("use HOST, HOST:PORT or PROTOCOL://HOST:PORT")
	}
	return &state.Server{Type: t.name, Host: host, Port: uint32(p.port), Protocol: p.name}, nil
}

func serversOf(p *state.Profile, typ string) (all []*state.Server) {
	for _, s := range p.GetServers() {
		if s.Type == typ {
			all = append(all, s)
		}
	}
	return all
}

// The sources of a user's profile, in order of precedence.
const (
	sourceAssigned    = "assigned"
	sourceCUCM        = "cucm"
	sourceCUCMDefault = "cucm-default"
	sourceDefault     = "default"
)

// profileOf returns the service profile that applies to a user, and its source; nil if none does.
func profileOf(r fsm.Reader, user string) (*state.Profile, string) {
	if name := state.Assigned(r, user); name != "" {
		return state.GetProfile(r, name), sourceAssigned
	}
	remote, assigned := cucm.ProfileOf(r, user)
	if remote == nil {
		return state.GetProfile(r, setDefaultProfile.Get(r, 0)), sourceDefault
	}
	p := &state.Profile{Name: remote.Name, Description: remote.Description, SearchBases: remote.SearchBases}
	for _, l := range cucm.Lines(r, user) {
		p.VoicemailPilot = cmp.Or(p.VoicemailPilot, strings.ReplaceAll(l.VoicemailPilot, `\`, ""))
	}
	for _, s := range remote.Services {
		p.Servers = append(p.Servers, &state.Server{Type: s.Type, Host: s.Host, Port: s.Port, Protocol: s.Protocol})
	}
	if assigned {
		return p, sourceCUCM
	}
	return p, sourceCUCMDefault
}

// primaryLine returns a user's primary extension in CUCM, or else the number set with muster phone line.
// cti is false if CUCM does not allow CTI control of it.
func primaryLine(r fsm.Reader, u jid.JID) (number string, cti bool) {
	for _, l := range cucm.Lines(r, u.String()) {
		if l.Primary {
			return strings.ReplaceAll(l.Number, `\`, ""), !l.NoCTI
		}
	}
	return phones.Line(r, u), true
}

// ConferencingURL returns the base URL of the primary conferencing server in a user's service profile; "" if there is none.
func ConferencingURL(r fsm.Reader, u jid.JID) string {
	p, _ := profileOf(r, u.Bare().String())
	servers := serversOf(p, typeConferencing)
	if len(servers) == 0 {
		return ""
	}
	s, web := servers[0], webProtocols[0]
	if strings.EqualFold(s.Protocol, webProtocols[1].name) {
		web = webProtocols[1]
	}
	address := net.JoinHostPort(s.Host, strconv.Itoa(cmp.Or(int(s.Port), web.port)))
	return strings.ToLower(web.name) + "://" + strings.TrimSuffix(address, ":"+strconv.Itoa(web.port))
}
