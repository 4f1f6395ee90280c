package configfile

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"muster/edges/http/adminapi"
	backups "muster/feature/operations/backups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/security/certs"
	"muster/router/secret"
)

// settings has the stored values. NAME@NODE is the value for one node.
var settings = section[settingValue]{
	name: "settings",
	read: func(_ context.Context, s *session) (map[string]settingValue, error) {
		items, nodes := map[string]settingValue{}, cluster.Nodes(s.State)
		for _, d := range config.All() {
			if value, source, _ := config.Effective(s.State, d.Name, 0); source == "cluster" {
				items[d.Name] = canonicalSetting(d.Name, value)
			}
			for _, n := range nodes {
				if value, source, _ := config.Effective(s.State, d.Name, n.ID); source == "node" {
					items[d.Name+"@"+n.Name] = canonicalSetting(d.Name, value)
				}
			}
		}
		return items, nil
	},
	flatten: func(s *session, node *yaml.Node, found *problems) *yaml.Node {
		return flattenSettings(node, found, s.caFile)
	},
	canonical: func(_ *session, key *string, value *settingValue) error {
		name, node, perNode := strings.Cut(*key, "@")
		if perNode && node == "" {
			return errors.New("a node name must follow the @")
		}
		*value = canonicalSetting(name, string(*value))
		return nil
	},
	differ: func(old, wanted settingValue) string { return certs.HideKeys(transition(old, wanted)) },
	grantees: func(key string, old, wanted settingValue) []string {
		name, _, _ := strings.Cut(key, "@")
		return without(config.UsersIn(name, string(wanted)), sortedSet(config.UsersIn(name, string(old))))
	},
	implied: impliedSetting,
	put: func(ctx context.Context, s *session, key string, _, value settingValue) error {
		name, node, _ := strings.Cut(key, "@")
		_, err := adminapi.OpSettingsSet.Do(ctx, s.Executor, adminapi.SetSetting{Name: name, Body: adminapi.SettingChange{Value: string(value), Node: node}})
		return err
	},
	remove: func(ctx context.Context, s *session, key string, _ settingValue) error {
		name, node, _ := strings.Cut(key, "@")
		_, err := adminapi.OpSettingsReset.Do(ctx, s.Executor, adminapi.SettingOnNode{Name: name, Node: node})
		return err
	},
}

// impliedSetting spares the value with which an upgrade has hidden the groups, because the file may be older.
func impliedSetting(s *session, key string, wanted map[string]settingValue) (bool, error) {
	if key == config.VisibleGroups {
		value, _, _ := config.Effective(s.State, key, 0)
		return value == config.UndecidedGroups, nil
	}
	return impliedSchedule(s, key, wanted)
}

// impliedSchedule spares the backup schedule if the file says nothing about it. Storing the passphrase sets the
// schedule, and secrets are never pruned.
func impliedSchedule(s *session, key string, wanted map[string]settingValue) (bool, error) {
	isSchedule := func(key string) bool {
		name, _, _ := strings.Cut(key, "@")
		return name == backups.Daily.Name()
	}
	if !isSchedule(key) || slices.ContainsFunc(slices.Collect(maps.Keys(wanted)), isSchedule) {
		return false, nil
	}

	passphrase, err := s.OpenSecret(secret.All()["backup_passphrase"].Name)
	return passphrase != "", err
}

// settingValue is a value as muster settings set takes it.
type settingValue string

func canonicalSetting(name, value string) settingValue {
	return settingValue(config.Display(name, config.Normalize(name, value)))
}

// MarshalYAML leaves numbers and booleans unquoted.
func (v settingValue) MarshalYAML() (any, error) {
	node := &yaml.Node{Kind: yaml.ScalarNode, Value: string(v)}
	if node.ShortTag() == "!!null" || strings.IndexFunc(node.Value, unicode.IsSpace) == 0 {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node, nil
}
