package callmanager

import (
	"slices"
	"strings"

	"muster/internal/format/xmltree"
)

// inside returns what stands in a person's element that has children; false for one with text.
func (p *Person) inside(tag string) (string, bool) {
	var b strings.Builder
	switch tag {
	case "associatedDevices":
		for _, ph := range p.phones {
			b.WriteString("<device>" + ph.name + "</device>")
		}
	case "primaryExtension":
		if len(p.phones) > 0 {
			b.WriteString("<pattern>" + xmltree.Escape(p.phones[0].number) + "</pattern><routePartitionName>" + xmltree.Escape(p.phones[0].partition) + "</routePartitionName>")
		}
	case "lineAppearanceAssociationForPresences":
		for _, ph := range p.phones {
			b.WriteString("<lineAppearanceAssociationForPresence><laapAssociate>t</laapAssociate><laapProductType>Cisco 8851</laapProductType><laapDeviceName>" + ph.name +
				"</laapDeviceName><laapDirectory>" + xmltree.Escape(ph.number) + "</laapDirectory><laapPartition>" + xmltree.Escape(ph.partition) + "</laapPartition><laapDescription>" + xmltree.Escape(ph.description) + "</laapDescription></lineAppearanceAssociationForPresence>")
		}
	default:
		return "", false
	}
	return b.String(), true
}

// addPhone gives somebody a further phone.
func (s *Simulation) addPhone(p *Person) {
	ph := newPhone(p, len(p.phones))
	p.phones = append(slices.Clone(p.phones), ph)
	s.noteOf("Phone", "a", ph.id)
}

// Share puts the first phone of one person on another one's desk, too.
func (s *Simulation) Share(of, with string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a, _ := s.find(of)
	b, _ := s.find(with)
	if a == nil || b == nil || len(a.phones) == 0 {
		return false
	}
	b.phones = append(slices.Clone(b.phones), a.phones[0])
	s.noteOf("Phone", "u", a.phones[0].id)
	return true
}

// SetLine changes the directory number and partition of an existing user's first phone.
func (s *Simulation) SetLine(userid, number, partition string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, _ := s.find(userid)
	p.phones[0].number, p.phones[0].partition = number, partition
	s.noteOf("Phone", "u", p.phones[0].id)
}

func (ph *phone) partitionID() string {
	if ph.partition == "" {
		return ""
	}
	return uuidOf("partition" + ph.partition)
}

// dropPhone removes a phone from everybody. Nothing but the phone is in the list of changes.
func (s *Simulation) dropPhone(ph *phone) {
	for _, p := range s.people {
		p.phones = slices.DeleteFunc(slices.Clone(p.phones), func(other *phone) bool { return other == ph })
	}
	s.noteOf("Phone", "r", ph.id)
}

func (s *Simulation) removePhone(op *element) (string, error) {
	name, id := op.child("name").text, strings.ToLower(strings.Trim(strings.TrimSpace(op.child("uuid").text), "{}"))
	for _, p := range s.people {
		for _, ph := range p.phones {
			if name != "" && ph.name == name || id != "" && ph.id == id {
				s.dropPhone(ph)
				return "<return>{" + strings.ToUpper(ph.id) + "}</return>", nil
			}
		}
	}
	return "", refused{5007, "Item not valid: The specified Phone was not found"}
}

// listServers answers listProcessNode: the call manager itself, and the servers for IM and presence.
func (s *Simulation) listServers(op *element) (string, error) {
	name, role := like(op.child("searchCriteria").child("name").text+"%"), op.child("searchCriteria").child("processNodeRole").text
	var rows []string
	add := func(server, itsRole string) {
		if name(server) && (role == "" || like(role)(itsRole)) {
			values := map[string]string{"name": server, "nodeUsage": "Subscriber", "processNodeRole": itsRole}
			var row strings.Builder
			row.WriteString("<processNode>")
			for _, t := range names(op.child("returnedTags")) {
				row.WriteString("<" + t + ">" + xmltree.Escape(values[t]) + "</" + t + ">")
			}
			rows = append(rows, row.String()+"</processNode>")
		}
	}
	add("callmanager", "CUCM Voice/Video")
	for _, server := range s.o.Servers {
		add(server, "CUCM IM and Presence")
	}
	rows, err := page(op, rows)
	if err != nil {
		return "", err
	}
	return s.fit(rows)
}

func (s *Simulation) listAssigned(op *element) (string, error) {
	criteria := op.child("searchCriteria").children
	if len(criteria) == 0 {
		return "", refused{5000, "at least one search criterion is needed"}
	}
	var rows []string
	for _, p := range s.people {
		values := map[string]string{"userid": p.userid, "server": p.server}
		if !p.im || p.server == "" || slices.ContainsFunc(criteria, func(c *element) bool { return c.text != "%" && !like(c.text)(values[c.name]) }) {
			continue
		}
		var row strings.Builder
		row.WriteString(`<assignedPresenceUsers uuid="{` + strings.ToUpper(p.uuid) + `}">`)
		for _, t := range names(op.child("returnedTags")) {
			row.WriteString("<" + t + ">" + xmltree.Escape(values[t]) + "</" + t + ">")
		}
		rows = append(rows, row.String()+"</assignedPresenceUsers>")
	}
	rows, err := page(op, rows)
	if err != nil {
		return "", err
	}
	return s.fit(rows)
}

func (s *Simulation) assign(op *element) (string, error) {
	p, _ := s.find(op.child("userid").text)
	server := op.child("server").text
	switch {
	case p == nil:
		return "", refused{5007, "Item not valid: The specified User was not found"}
	case op.has("server") && !slices.Contains(s.o.Servers, server):
		return "", refused{5007, "Item not valid: The specified ProcessNode was not found"}
	}
	s.assignTo(p, server)
	return done(p), nil
}

func (s *Simulation) assignTo(p *Person, server string) {
	p.server = server
	s.noteOf("AssignedPresenceUsers", "u", p.uuid)
}

// Assigned returns the server for IM and presence that somebody is assigned to.
func (s *Simulation) Assigned(userid string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p, _ := s.find(userid); p != nil {
		return p.server
	}
	return ""
}
