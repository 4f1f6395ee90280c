package main

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"muster/edges/http/adminapi"
	"muster/feature/operations/checklist"
	"muster/internal/operation"
)

const (
	savedName   = "setup.yaml" // next to musterd.yaml
	savedHeader = "# Written by muster setup, which replaces this file while it begins with this line.\n"
)

// savedSettings are those that the conversation and the checklist can set, and the filter of LDAP users.
// One that is marked with ? is omitted while it has its default.
var savedSettings = strings.Fields(`
	cluster.public_name ?tls.trusted_cas
	ldap.servers ?ldap.kind ?ldap.authorities ldap.bind_dn ?ldap.base ?ldap.filter ?ldap.groups_base
	?ldap.users_interval ldap.groups rooms.for_groups
	notify.mail_server notify.mail_to ?notify.mail_from ?notify.mail_user
	backup.folder ?backup.destination ?backup.s3_key ?backup.sftp_host_key ?backup.daily
	archive.max_age compliance.enabled`)

// savedSecrets are referred to if their setting has a value.
var savedSecrets = []struct{ name, setting string }{
	{"ldap", "ldap.bind_dn"},
	{"mail", "notify.mail_user"},
	{"backup", "backup.destination"},
	{"backup_passphrase", "backup.daily"},
}

// save writes the file that repeats this installation. It reads the cluster, so it includes earlier runs.
func (s *site) save() error {
	path := relativeTo(s.a.config, savedName)
	old, err := os.ReadFile(path)
	if err == nil && !strings.HasPrefix(string(old), savedHeader) {
		s.say("\n%s was not written by setup, so the answers are not saved there.", path)
		return nil
	}

	if err := s.load(); err != nil {
		return err
	}
	node, err := s.savedNode(string(old))
	if err != nil {
		return err
	}

	text := savedHeader + "# It contains no secrets. To repeat the installation, set the environment variables that it names, and run:\n" +
		"#     muster setup --file " + savedName + "\n" + node + s.savedCluster()
	if text == string(old) {
		return nil
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return cannotWrite(path, err)
	}
	s.say("\nSaved the answers, without secrets, in %s.", path)
	return nil
}

func yamlLine(indent, key string, value any) string {
	text, _ := yaml.Marshal(map[string]any{key: value}) // only strings and booleans
	return indent + strings.ReplaceAll(strings.TrimSuffix(string(text), "\n"), "\n", "\n"+indent) + "\n"
}

func (s *site) savedNode(old string) (string, error) {
	status, err := call(s.a, adminapi.OpClusterStatus, operation.None{})
	if err != nil {
		return "", err
	}
	own, err := s.a.settings(s.conf.Name)
	if err != nil {
		return "", err
	}
	var earlier struct{ Administrator, Site string }
	_ = yaml.Unmarshal([]byte(old), &earlier) // the defaults remain

	host, _, _ := net.SplitHostPort(s.conf.ClusterAdvertise)
	var text strings.Builder
	text.WriteString("\n# This node. Without these keys, setup uses the machine's host name and a temporary certificate.\n" +
		yamlLine("", "host", host) + yamlLine("", "name", s.conf.Name))
	optional := [][2]string{{"site", cmp.Or(s.Site, earlier.Site)}}
	if s.conf.Cert != relativeTo(s.a.config, temporaryCert) {
		optional = append(optional, [2]string{"certificate", s.conf.Cert}, [2]string{"key", s.conf.Key})
	}
	for _, setting := range own {
		if setting.Name == "turn.enabled" && setting.Value == "true" {
			text.WriteString(yamlLine("", "turn", true))
			optional = append(optional, [2]string{"turn_external_address", valueOf(own, "turn.external_addresses")})
		}
	}
	for _, pair := range optional {
		if pair[1] != "" {
			text.WriteString(yamlLine("", pair[0], pair[1]))
		}
	}

	return text.String() + "\n# The cluster and its first administrator. To join it instead, replace the rest with the keys join and token.\n" +
		yamlLine("", "domain", s.domain) + yamlLine("", "cluster_name", status.Cluster) +
		yamlLine("", "administrator", cmp.Or(s.administrator, earlier.Administrator, usualAdministrator)) +
		"password: {env: MUSTER_PASSWORD}\n", nil
}

func valueOf(all []adminapi.Setting, name string) string {
	for _, one := range all {
		if one.Name == name {
			return one.Value
		}
	}
	return ""
}

// savedCluster returns the sections of muster config. What was left for later is a comment.
func (s *site) savedCluster() string {
	names := slices.Clone(savedSettings)
	for _, choice := range checklist.EmployeeChoices {
		names = append(names, choice.Setting)
	}

	var text strings.Builder
	text.WriteString("\n# Any section of muster config export can follow.\nsettings:\n")
	for _, name := range names {
		name, rare := strings.CutPrefix(name, "?")
		setting, indent := s.settings[name], "  "
		if setting.Source == "default" {
			if rare {
				continue
			}
			indent = "  # "
		}
		text.WriteString(wrapText(setting.Doc, "  # ") + "\n" + yamlLine(indent, name, setting.Display(setting.Value)) + "\n")
	}

	text.WriteString("secrets:\n")
	for _, secret := range savedSecrets {
		if s.value(secret.setting) != "" {
			fmt.Fprintf(&text, "  %s: {env: MUSTER_%s}\n", secret.name, strings.ToUpper(secret.name))
		}
	}
	return text.String()
}
