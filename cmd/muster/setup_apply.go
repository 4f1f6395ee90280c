package main

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/cmd/internal/configfile"
	"muster/fsm/config"
	"muster/internal/admin/directoryapi"
)

// firstSections of a setup file do not depend on users and groups, which they may cause to be synchronized.
var firstSections = []string{"domains", "settings", "secrets"}

// sections returns the top-level keys of the file that are selected; "" if none is. The others become empty lines, so
// that errors have the file's line numbers.
func (f setupFile) sections(selected func(key string) bool) string {
	lines, found := strings.SplitAfter(f.text, "\n"), false
	for i, key := range f.keys {
		end := len(lines)
		if i+1 < len(f.keys) {
			end = f.keys[i+1].Line - 1
		}

		found = found || selected(key.Value)
		for n := key.Line - 1; n < end && !selected(key.Value); n++ {
			lines[n] = "\n"
		}
	}

	if !found {
		return ""
	}
	return strings.Join(lines, "")
}

// withoutSections returns the keys of a setup file, and the file without the sections of muster config.
func withoutSections(root *yaml.Node) (keys []*yaml.Node, answers *yaml.Node) {
	rest := *root
	rest.Content = nil
	for pair := range slices.Chunk(root.Content, 2) {
		keys = append(keys, pair[0])
		if !configfile.IsSection(pair[0].Value) {
			rest.Content = append(rest.Content, pair...)
		}
	}
	return keys, &rest
}

// applyFile configures the cluster from the sections of an unattended setup, and runs the tests of the conversation.
func (s *site) applyFile() error {
	isFirst := func(key string) bool { return slices.Contains(firstSections, key) }
	if text := s.file.sections(isFirst); text != "" {
		if err := s.applyAndTest(text); err != nil {
			return err
		}
	}

	if text := s.file.sections(func(key string) bool { return configfile.IsSection(key) && !isFirst(key) }); text != "" {
		return s.applySections(text)
	}
	return nil
}

func (s *site) applySections(text string) error {
	return (&configApplyCmd{File: s.file.path, text: text}).Run(s.a)
}

func (s *site) applyAndTest(text string) error {
	var file struct{ Settings map[string]any }
	_ = yaml.Unmarshal([]byte(text), &file) // applySections reports errors
	if folder, _ := file.Settings["backup.folder"].(string); folder != "" {
		if err := s.giveBackupFolder(folder); err != nil { // before the first backup begins
			return err
		}
	}

	if err := s.applySections(text); err != nil {
		return err
	}
	if err := s.load(); err != nil {
		return err
	}

	if err := s.synchronize(); err != nil {
		return err
	}
	if s.value("notify.mail_server") != "" && s.item("alarms").Open() {
		if err := s.testAlarm(); err != nil {
			return err
		}
	}
	return s.joinBackups()
}

// synchronize connects the configured directory, and waits for its users and groups.
func (s *site) synchronize() error {
	searchable := s.value("ldap.user_dn") == "" || s.value("ldap.bind_dn") != ""
	if s.value("ldap.servers") == "" || !searchable {
		return nil
	}

	if _, err := call(s.a, directoryapi.OpConnect, directoryapi.Connection{Servers: s.value("ldap.servers")}); err != nil {
		return err
	}
	if err := s.awaitUsers(); err != nil {
		return err
	}

	if s.value("ldap.groups")+s.value("ldap.policy_groups")+s.value(config.RoomGroups.Name()) == "" {
		return nil
	}
	return s.awaitGroups()
}
