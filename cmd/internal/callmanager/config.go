package callmanager

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
)

// Config is the simulated CUCM's configuration besides users and phones.
type Config struct {
	Profiles   []Profile
	LDAPHosts  []string // authenticate end users over LDAPS; none: LDAP authentication is off
	Groups     []Group
	UserGroups map[string][]string // access control groups: user IDs by name

	VoicemailPilot string // of the default voicemail profile, which all lines use

	BrokenUser string // getUser fails for this user ID, and listUser omits it
}

// Profile is a service profile.
type Profile struct {
	Name     string
	Default  bool
	Services []Service // up to three of a type
	Broken   bool      // getServiceProfile fails

	SearchBases []string
}

// Service is a UC service.
type Service struct {
	Type, Product, Name, Host, Protocol string
	Port                                int
}

// Group is a presence redundancy group.
type Group struct {
	Name, Server1, Server2 string
	HA                     bool
}

// defaultConfig has no LDAP hosts and groups, which would reconfigure a trial cluster.
func defaultConfig() Config {
	cti := []Service{{"CTI", "CTI", "cti-1", "cucm1.example.test", "TCP", 2748}, {"CTI", "CTI", "cti-2", "cucm2.example.test", "TCP", 2748}}
	return Config{Profiles: []Profile{
		{Name: "Standard", Default: true, Services: append(slices.Clone(cti), Service{"Voicemail", "Unity Connection", "voicemail", "unity.example.test", "HTTPS", 443})},
		{Name: "Sales", Services: append(slices.Clone(cti), Service{"Conferencing", "WebEx (Conferencing)", "meetings", "meet.example.test", "HTTPS", 443},
			Service{"Directory", "Directory", "directory", "dc1.example.test", "TLS", 636})},
	}}
}

// Configure changes the configuration and reports it in the change queue.
func (s *Simulation) Configure(change func(c *Config)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.config)
	s.noteOf("ServiceProfile", "u", newUUID())
}

// Update changes one field of a user, named as in updateUser.
func (s *Simulation) Update(userid, tag, value string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.updateUser(&element{children: []*element{{name: "userid", text: userid}, {name: tag, text: value}}})
	return err
}

// DND reports whether do not disturb is on for a user.
func (s *Simulation) DND(userid string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, _ := s.find(userid)
	return p != nil && p.dnd
}

func (s *Simulation) changeDND(op *element) (string, error) {
	by := &element{name: "userid", text: op.child("userID").text}
	if op.has("uuid") {
		by = op.child("uuid")
	}
	p, _, err := s.named(&element{children: []*element{by}})
	switch {
	case err != nil:
		return "", err
	case len(p.phones) == 0:
		return "", refused{5003, "The user has no associated device."}
	}
	return done(p), p.set("dndStatus", op.child("dndStatus").text)
}

func objectID(seed string) string { return "{" + strings.ToUpper(uuidOf(seed)) + "}" }

// object returns an element with the UUID that seed stands for.
func object(tag, seed, content string) string {
	return fmt.Sprintf(`<%s uuid="%s">%s</%[1]s>`, tag, objectID(seed), content)
}

func fields(tags []string, values map[string]string) (xml string) {
	for _, t := range tags {
		xml += "<" + t + ">" + xmltree.Escape(values[t]) + "</" + t + ">"
	}
	return xml
}

func (s *Simulation) readConfig(op *element) (string, error) {
	var rows []string
	list := func(tag, seed string, values map[string]string) {
		row := object(tag, seed+values["name"], fields(names(op.child("returnedTags")), values))
		if like(op.child("searchCriteria").child("name").text)(values["name"]) && !slices.Contains(rows, row) {
			rows = append(rows, row)
		}
	}
	switch op.name {
	case "getServiceProfile":
		return s.getProfile(op)
	case "getLdapAuthentication":
		return s.getLDAP(), nil
	case "listServiceProfile":
		for _, p := range s.config.Profiles {
			list("serviceProfile", "profile", map[string]string{"name": p.Name, "isDefault": strconv.FormatBool(p.Default)})
		}
	case "listUcService":
		for _, p := range s.config.Profiles {
			for _, v := range p.Services {
				list("ucService", "service", map[string]string{"serviceType": v.Type, "productType": v.Product, "name": v.Name, "hostnameorip": v.Host,
					"port": strconv.Itoa(v.Port), "protocol": v.Protocol})
			}
		}
	default:
		for _, g := range s.config.Groups {
			list("presenceRedundancyGroup", "group", map[string]string{"name": g.Name, "server1": g.Server1, "server2": g.Server2, "haEnabled": strconv.FormatBool(g.HA)})
		}
	}
	rows, err := page(op, rows)
	if err != nil {
		return "", err
	}
	return s.fit(rows)
}

func (s *Simulation) getProfile(op *element) (string, error) {
	i := slices.IndexFunc(s.config.Profiles, func(p Profile) bool {
		return p.Name == op.child("name").text || strings.EqualFold(uuidOf("profile"+p.Name), strings.Trim(op.child("uuid").text, "{}"))
	})
	if i < 0 || s.config.Profiles[i].Broken {
		return "", refused{5007, "Item not valid: The specified Service Profile was not found"}
	}
	p, infos := s.config.Profiles[i], ""
	for _, kind := range []string{"Voicemail", "MailStore", "Conferencing", "Directory", "IM and Presence", "CTI"} {
		servers := slices.DeleteFunc(slices.Clone(p.Services), func(v Service) bool { return v.Type != kind })
		infos += "<serviceProfileInfo><profileName>" + kind + " Profile</profileName>"
		for rank, tag := range []string{"primary", "secondary", "tertiary"} {
			if rank < len(servers) {
				infos += object(tag, "service"+servers[rank].Name, xmltree.Escape(servers[rank].Name))
			} else {
				infos += "<" + tag + "/>"
			}
		}
		infos += "<serverCertificateVerification>Any</serverCertificateVerification></serviceProfileInfo>"
	}
	head := fields([]string{"name", "description", "isDefault"}, map[string]string{"name": p.Name, "isDefault": strconv.FormatBool(p.Default)})
	return "<return>" + object("serviceProfile", "profile"+p.Name, head+"<serviceProfileInfos>"+infos+"</serviceProfileInfos>") + "</return>", nil
}

func (s *Simulation) getLDAP() string {
	var servers strings.Builder
	for _, host := range s.config.LDAPHosts {
		servers.WriteString("<server><hostName>" + xmltree.Escape(host) + "</hostName><ldapPortNumber>636</ldapPortNumber><sslEnabled>true</sslEnabled></server>")
	}
	return fmt.Sprintf("<return><ldapAuthentication><authenticateEndUsers>%t</authenticateEndUsers><distinguishedName>cn=cucm,dc=example,dc=test</distinguishedName><ldapPassword/>"+
		"<userSearchBase>ou=people,dc=example,dc=test</userSearchBase><servers>%s</servers></ldapAuthentication></return>", servers.String() != "", servers.String())
}

func (s *Simulation) voicemailProfiles() []map[string]string {
	if s.config.VoicemailPilot == "" {
		return nil
	}
	return []map[string]string{{"pkid": uuidOf("voicemail"), "directorynumber": s.config.VoicemailPilot, "isdefault": "t"}}
}

func (s *Simulation) profileDetails() (rows []map[string]string) {
	for _, p := range s.config.Profiles {
		var options strings.Builder
		options.WriteString("<UseUserCredential>true</UseUserCredential>")
		for i, base := range p.SearchBases {
			fmt.Fprintf(&options, "<SearchContext%d>%s</SearchContext%[1]d>", i+1, xmltree.Escape(base))
		}
		rows = append(rows, map[string]string{"pkid": uuidOf("detail" + p.Name), "fkucserviceprofile": uuidOf("profile" + p.Name), "xml": options.String()})
	}
	return rows
}
