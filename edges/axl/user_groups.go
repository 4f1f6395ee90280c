package axl

import (
	"context"
	"slices"
	"strings"

	"muster/internal/model/cucm"
)

// UserGroups returns the access control groups with the given names, in any letter case, and their end users.
func (c *Client) UserGroups(ctx context.Context, names []string) (all []cucm.UserGroup, err error) {
	type group struct {
		UUID string `xml:"groupid"`
		Name string `xml:"name"`
	}
	err = selectRows(ctx, c, "g.pkid as groupid, g.name as name", "dirgroup g", func(rows []group) error {
		for _, g := range rows {
			wanted := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, g.Name) })
			if wanted && !slices.ContainsFunc(all, func(have cucm.UserGroup) bool { return have.UUID == bare(g.UUID) }) { // pages overlap
				all = append(all, cucm.UserGroup{UUID: bare(g.UUID), Name: g.Name})
			}
		}
		return nil
	})
	type member struct {
		Person string `xml:"person"`
	}
	for i := 0; err == nil && i < len(all); i++ {
		g := &all[i]
		from := "enduserdirgroupmap m where m.fkdirgroup = '" + strings.ReplaceAll(g.UUID, "'", "''") + "'"
		err = selectRows(ctx, c, "m.fkenduser as person, m.fkdirgroup as groupid", from, func(rows []member) error {
			for _, m := range rows {
				g.Members = append(g.Members, bare(m.Person))
			}
			return nil
		})
		g.Members = slices.Compact(slices.Sorted(slices.Values(g.Members)))
	}
	return all, err
}
