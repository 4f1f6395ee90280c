package callmanager

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
)

// queryUserGroups answers a query of one table of access control groups. m is the match of selectForm.
func (s *Simulation) queryUserGroups(table string, m []string) (string, error) {
	var rows []map[string]string
	for name, members := range s.config.UserGroups { // order: the result is sorted
		sum := sha256.Sum256([]byte(name))
		id := fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
		if table == "dirgroup" {
			rows = append(rows, map[string]string{"pkid": id, "name": name})
			continue
		}
		for _, p := range s.people {
			if slices.Contains(members, p.userid) && (m[5] == "" || strings.Contains(m[5], "'"+id+"'")) {
				rows = append(rows, map[string]string{"fkenduser": p.uuid, "fkdirgroup": id})
			}
		}
	}
	return s.selectFrom(rows, m)
}

// selectFrom answers a query from rows that are already joined and filtered. m is the match of selectForm.
func (s *Simulation) selectFrom(rows []map[string]string, m []string) (string, error) {
	var out []string
	for _, row := range rows {
		var text strings.Builder
		for column := range strings.SplitSeq(m[3], ",") {
			f := columnForm.FindStringSubmatch(strings.TrimSpace(column))
			if f == nil || f[3] == "" || row[f[2]] == "" {
				return "", refused{noColumn, "Column (" + column + ") not found in any table in the query."}
			}
			text.WriteString("<" + f[3] + ">" + xmltree.Escape(row[f[2]]) + "</" + f[3] + ">")
		}
		out = append(out, "<row>"+text.String()+"</row>")
	}
	slices.Sort(out)
	skip, _ := strconv.Atoi(m[1]) // digits, or nothing
	out = out[min(skip, len(out)):]
	if first, err := strconv.Atoi(m[2]); err == nil {
		out = out[:min(first, len(out))]
	}
	return s.fit(out)
}
