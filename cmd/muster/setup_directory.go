package main

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/identity/directory"
	"muster/fsm/config"
	"muster/internal/admin/directoryapi"
	"muster/internal/fault"
	"muster/internal/process/pause"
)

const (
	syncPatience  = 10 * time.Minute // for which setup follows a synchronization
	previewedRows = 15
)

func (s *site) askDirectory() (err error) {
	var in directoryapi.Connection
	in.Servers, err = s.required(question{text: "LDAP servers, such as ldaps://dc1.example.com,ldaps://dc2.example.com", check: fits("ldap.servers")})
	if err != nil {
		return err
	}
	trust, err := s.askTrust()
	if err != nil {
		return err
	}
	in.BindDN, err = s.optional(question{text: "Search account: NAME@DOMAIN in Active Directory, otherwise its DN"}, "anonymous")
	if err == nil && in.BindDN != "" {
		in.Password, err = s.required(question{text: "Its password", secret: true})
	}
	if err != nil {
		return err
	}

	if err := s.try(trust, nil, func() error { return s.connect(in) }); err != nil {
		return err
	}
	s.warn(s.awaitUsers())
	return nil
}

// askTrust returns the setting for a private CA, unless the cluster has one.
func (s *site) askTrust() (map[string]string, error) {
	const name = "tls.trusted_cas"
	settings := map[string]string{}
	if s.value(name) != "" {
		return settings, nil
	}

	_, err := s.optional(question{text: "File with the certificate of the CA that issued the server's certificate", check: func(path string) error {
		text, err := readCAFile(path)
		if err == nil {
			settings[name] = text
		}
		return err
	}}, "the system's CAs")
	return settings, err
}

// connect shows what the server reveals, and lets the administrator narrow the search base.
func (s *site) connect(in directoryapi.Connection) error {
	in.Preview = true
	found, err := call(s.a, directoryapi.OpConnect, in)
	if err != nil && !fault.Is(err, fault.NotFound) { // NotFound: it names no base
		return err
	}
	if err == nil {
		s.say("%s", found.Text)
	}

	in.Preview = false
	return s.retry(func() error {
		if in.Base, err = s.required(question{text: "Search base of the users who get an account", usual: found.Base}); err != nil {
			return err
		}
		clear(s.previous) // a wrong base is not offered again

		connected, err := call(s.a, directoryapi.OpConnect, in)
		if err == nil {
			s.say("%s", connected.Text)
		}
		return err
	})
}

// await polls until a synchronization has ended.
func (s *site) await(running func() (bool, error)) error {
	for end := time.Now().Add(syncPatience); time.Now().Before(end); {
		if again, err := running(); err != nil || !again {
			return err
		}
		if err := pause.UntilTick(s.a.ctx, waitStep); err != nil {
			return err
		}
	}
	return fault.New(fault.Timeout, "setup", "", "the LDAP synchronization is still running; run muster setup again when muster ldap users and muster ldap groups show its end")
}

func (s *site) awaitUsers() error {
	var status directory.UserStatus
	err := s.await(func() (bool, error) {
		status = directory.UserStatus{}
		err := s.operate("directory.users", struct{}{}, &status)
		return status.Running, err
	})
	if err != nil {
		return err
	}
	if status.Failed {
		return fault.New(fault.Unavailable, "setup", "", status.Text)
	}

	s.say("%s", status.Text)
	return nil
}

func (s *site) awaitGroups() error {
	if err := s.operate("directory.sync", struct{}{}, new(directory.Done)); err != nil {
		return err
	}

	var status directory.Groups
	err := s.await(func() (bool, error) {
		status = directory.Groups{}
		err := s.operate("directory.groups", struct{}{}, &status)
		return status.Running, err
	})
	if err != nil {
		return err
	}

	if status.Problem != "" {
		s.say("Warning: %s", status.Problem)
	} else {
		s.say("%s", status.Text)
	}
	return nil
}

// warn reports the failure of something that follows a saved answer.
func (s *site) warn(err error) {
	if err != nil {
		s.say("Warning: %s", describe(err))
	}
}

func (s *site) lacksRule() bool {
	unset := s.value("ldap.groups")+s.value(config.RoomGroups.Name()) == ""
	return unset && s.value("ldap.servers") != "" && s.item("contacts").Open()
}

func (s *site) askRule() (err error) {
	rule := directoryapi.Rule{Preview: true}
	s.say("Name LDAP groups, separated by commas; * matches any text, as in: Ward *, Pharmacy")
	rule.Contacts, err = s.required(question{text: "Groups whose members see each other as contacts, with presence (or none)"})
	if err != nil {
		return err
	}

	usual := rule.Contacts
	if strings.HasPrefix(usual, "(") {
		usual = directoryapi.NoGroups
	}
	const roomsQuestion = "Groups that each get a members-only room (or none)"
	delete(s.previous, roomsQuestion)
	if rule.Rooms, err = s.required(question{text: roomsQuestion, usual: usual}); err != nil {
		return err
	}

	effects, err := call(s.a, directoryapi.OpRule, rule)
	if err != nil || len(effects.Groups) == 0 {
		return err
	}
	if err := s.previewRule(effects); err != nil {
		return err
	}

	answer, err := s.ask(question{text: "Apply this rule (yes or no)", usual: "yes", check: isYesOrNo})
	if err != nil || !isYes(answer) {
		return cmp.Or(err, badAnswer("The rule was not applied."))
	}

	rule.Preview = false
	if _, err := call(s.a, directoryapi.OpRule, rule); err != nil {
		return err
	}
	s.warn(s.awaitGroups())
	return nil
}

func (s *site) previewRule(effects directoryapi.RuleEffects) error {
	t := newTable(s.a.out)
	t.row("GROUP", "MEMBERS", "CONTACTS", "ROOM")
	hidden := 0
	for i, g := range effects.Groups {
		if i < previewedRows || g.Contacts == directoryapi.TooLarge {
			t.row(oneLine(g.Group), strconv.Itoa(g.Members), g.Contacts, g.Room)
		} else {
			hidden++
		}
	}
	if err := t.flush(); err != nil {
		return err
	}

	if hidden > 0 {
		s.say("… and %d more; muster ldap rule --preview lists all.", hidden)
	}
	if slices.ContainsFunc(effects.Groups, func(g directoryapi.RuleEffect) bool { return g.Contacts == directoryapi.TooLarge }) {
		s.say("Warning: a group that is too large for contacts raises the alarm directory-groups. Give it only a room.")
	}
	s.say("%s", effects.Text)
	return nil
}
