package configfile

import (
	"context"
	"fmt"
	"slices"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

type redundancyGroup struct {
	Nodes []string `yaml:"nodes,flow"`
	HA    *bool    `yaml:"ha"` // default: true
}

func (g redundancyGroup) describe() string {
	if g.HA == nil {
		return ""
	}
	return fmt.Sprintf("%v ha=%t", g.Nodes, *g.HA)
}

var redundancyGroups = section[redundancyGroup]{
	name: "redundancy_groups",
	read: func(ctx context.Context, s *session) (map[string]redundancyGroup, error) {
		list, err := adminapi.OpGroupList.Do(ctx, s.Executor, operation.None{})
		items := map[string]redundancyGroup{}
		for _, g := range list {
			items[g.Name] = redundancyGroup{g.Nodes, &g.HA}
		}
		return items, err
	},
	canonical: func(_ *session, _ *string, g *redundancyGroup) error {
		if g.HA == nil {
			g.HA = new(true)
		}
		return nil
	},
	check: func(items map[string]redundancyGroup) error {
		var nodes []string
		for _, g := range items {
			nodes = append(nodes, g.Nodes...)
		}
		slices.Sort(nodes)
		for i, node := range nodes {
			if node == "" || i > 0 && node == nodes[i-1] {
				return fmt.Errorf("the node name %q is empty or listed twice", node)
			}
		}
		return nil
	},
	differ: func(old, wanted redundancyGroup) string { return transition(old.describe(), wanted.describe()) },
	put: func(ctx context.Context, s *session, name string, _, g redundancyGroup) error {
		_, err := adminapi.OpGroupPut.Do(ctx, s.Executor, adminapi.PutGroup{Name: name, Body: adminapi.Group{Nodes: g.Nodes, HA: *g.HA}})
		return err
	},
	remove: func(ctx context.Context, s *session, name string, _ redundancyGroup) error {
		_, err := adminapi.OpGroupRemove.Do(ctx, s.Executor, adminapi.ByGroup{Name: name})
		return err
	},
}
