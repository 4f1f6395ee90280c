package callmanager

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/xmltree"
)

// The queries that are played: columns of people, or of what joins them with telephones and lines, in pages.
var (
	selectForm = regexp.MustCompile(`(?is)^select\s+(?:skip\s+(\d+)\s+)?(?:first\s+(\d+)\s+)?(.+?)\s+from\s+(.+?)(?:\s+where\s+(.+?))?(?:\s+order\s+by\s+.+)?$`)
	columnForm = regexp.MustCompile(`(?i)^(?:(\w+)\.)?(\w+)(?:\s+as\s+(\w+))?$`)
	joinForm   = regexp.MustCompile(`(?i)^\w+\.\w+\s*=\s*\w+\.\w+$`)
	valueForm  = regexp.MustCompile(`(?i)^(?:(\w+)\.)?(\w+)\s*(?:=|in)\s*\(?\s*('(?:[^']|'')*'(?:\s*,\s*'(?:[^']|'')*')*)\s*\)?$`)
	andForm    = regexp.MustCompile(`(?i)\s+and\s+`)
	tableForm  = regexp.MustCompile(`(?i)^(\w+)(?:\s+(?:as\s+)?(\w+))?$`)
)

// Informix' codes.
const (
	badSyntax = 201
	noTable   = 206
	noColumn  = 217
)

// query is a statement that was read.
type query struct {
	tables  map[string]string // alias → name
	columns []column
	values  []values
}

type column struct{ table, name, as string }

// values is a condition: the column has one of them.
type values struct {
	column
	any []string
}

// DropColumn makes SQL queries fail that use a column, given as ALIAS.NAME. It replaces the previous one; "" for none.
func (s *Simulation) DropColumn(column string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropped = column
}

// query answers executeSQLQuery.
func (s *Simulation) query(sql string) (string, error) {
	m := selectForm.FindStringSubmatch(sql)
	if m == nil || s.faults["sql"] {
		return "", refused{badSyntax, "A syntax error has occurred."}
	}
	if _, name, ok := strings.Cut(s.dropped, "."); ok && strings.Contains(sql, s.dropped+" ") {
		return "", refused{-noColumn, "Column (" + name + ") not found in any table in the query (or SLV is undefined)."}
	}
	switch table, _, _ := strings.Cut(m[4], " "); table {
	case "dirgroup", "enduserdirgroupmap":
		return s.queryUserGroups(table, m)
	case "voicemessagingprofile":
		return s.selectFrom(s.voicemailProfiles(), m)
	case "ucserviceprofiledetail":
		return s.selectFrom(s.profileDetails(), m)
	}
	q := &query{tables: map[string]string{}}
	if err := q.from(m[4]); err != nil {
		return "", err
	}
	if strings.EqualFold(strings.ReplaceAll(m[3], " ", ""), "count(*)") {
		return fmt.Sprintf("<return><row><count>%d</count></row></return>", len(s.people)), nil
	}
	if err := q.read(m[3], m[5]); err != nil {
		return "", err
	}
	skip, _ := strconv.Atoi(m[1]) // digits, or nothing
	first, err := strconv.Atoi(m[2])
	if err != nil {
		first = len(s.people) * 100
	}
	var out []string
	for _, p := range s.people {
		for _, ph := range q.joined(p) {
			if skip > 0 && q.values == nil {
				skip--
				continue
			}
			row, ok := q.row(p, ph)
			switch {
			case !ok:
			case skip > 0:
				skip--
			case len(out) < first:
				out = append(out, row)
			}
		}
		if len(out) >= first {
			break
		}
	}
	return s.fit(out)
}

func (q *query) from(text string) error {
	for t := range strings.SplitSeq(text, ",") {
		f := tableForm.FindStringSubmatch(strings.TrimSpace(t))
		if f == nil {
			return refused{badSyntax, "A syntax error has occurred."}
		}
		name, alias := strings.ToLower(f[1]), strings.ToLower(f[1])
		if (&Person{}).columns(nil)[name] == nil {
			return refused{noTable, "The specified table (" + f[1] + ") is not in the database."}
		}
		if f[2] != "" {
			alias = strings.ToLower(f[2])
		}
		q.tables[alias] = name
	}
	if len(q.tables) > 1 && !slices.ContainsFunc(maps, q.has) {
		return refused{badSyntax, "this join is not played"}
	}
	return nil
}

// maps are the tables that join people with the others.
var maps = []string{"devicenumplanmapendusermap", "enduserdevicemap", "endusernumplanmap"}

func (q *query) has(table string) bool {
	for _, name := range q.tables { // order: any
		if name == table {
			return true
		}
	}
	return false
}

// joined returns the phones with which somebody is in the result: nil stands for the person alone.
func (q *query) joined(p *Person) []*phone {
	switch {
	case q.has("routepartition"): // a partition is repeated for each of its lines
		return slices.DeleteFunc(slices.Clone(p.phones), func(ph *phone) bool { return ph.partition == "" })
	case !slices.ContainsFunc(maps, q.has):
		return []*phone{nil}
	case q.has("endusernumplanmap"):
		return p.phones[:min(1, len(p.phones))]
	}
	return p.phones
}

func (q *query) column(alias, name, as string) (column, error) {
	c := column{q.tables[strings.ToLower(alias)], strings.ToLower(name), strings.ToLower(name)}
	if alias == "" && len(q.tables) == 1 {
		for _, only := range q.tables {
			c.table = only
		}
	}
	if as != "" {
		c.as = strings.ToLower(as)
	}
	if _, ok := (&Person{}).columns(&phone{})[c.table][c.name]; !ok {
		return c, refused{noColumn, "Column (" + name + ") not found in any table in the query."}
	}
	return c, nil
}

func (q *query) read(columns, conditions string) error {
	for text := range strings.SplitSeq(columns, ",") {
		f := columnForm.FindStringSubmatch(strings.TrimSpace(text))
		if f == nil {
			return refused{badSyntax, "A syntax error has occurred."}
		}
		c, err := q.column(f[1], f[2], f[3])
		if err != nil {
			return err
		}
		q.columns = append(q.columns, c)
	}
	if conditions == "" {
		return nil
	}
	for _, text := range andForm.Split(conditions, -1) {
		text = strings.TrimSpace(text)
		if joinForm.MatchString(text) {
			continue
		}
		f := valueForm.FindStringSubmatch(text)
		if f == nil {
			return refused{badSyntax, "only joins and lists of values are played: " + text}
		}
		c, err := q.column(f[1], f[2], "")
		if err != nil {
			return err
		}
		v := values{column: c}
		for quoted := range strings.SplitSeq(f[3], ",") {
			v.any = append(v.any, strings.ReplaceAll(strings.Trim(strings.TrimSpace(quoted), "'"), "''", "'"))
		}
		q.values = append(q.values, v)
	}
	return nil
}

// row returns a row of the result; false if a condition does not hold.
func (q *query) row(p *Person, ph *phone) (string, bool) {
	have := p.columns(ph)
	for _, v := range q.values {
		if !slices.Contains(v.any, have[v.table][v.name]) {
			return "", false
		}
	}
	var b strings.Builder
	b.WriteString("<row>")
	for _, c := range q.columns {
		b.WriteString("<" + c.as + ">" + xmltree.Escape(have[c.table][c.name]) + "</" + c.as + ">")
	}
	return b.String() + "</row>", true
}

// columns returns the values of a person and a phone by table.
func (p *Person) columns(ph *phone) map[string]map[string]string {
	flag := map[bool]string{true: "t", false: "f"}
	if ph == nil {
		ph = &phone{}
	}
	return map[string]map[string]string{
		"enduser": {"pkid": p.uuid, "userid": p.userid, "firstname": p.first, "lastname": p.last, "displayname": p.first + " " + p.last, "mailid": p.mail, "department": p.department,
			"telephonenumber": p.phone, "status": map[bool]string{true: "1", false: "0"}[p.active], "islocaluser": flag[p.home], "enablecups": flag[p.im]},
		"device":                     {"pkid": ph.id, "name": ph.name, "description": ph.description, "tkmodel": "503"},
		"numplan":                    {"pkid": ph.numberID, "dnorpattern": ph.number, "allowcticontrolflag": "t", "fkvoicemessagingprofile": "", "fkroutepartition": ph.partitionID()},
		"routepartition":             {"pkid": ph.partitionID(), "name": ph.partition},
		"devicenumplanmap":           {"pkid": ph.id, "label": p.first, "display": ph.description, "numplanindex": "1", "fkdevice": ph.id, "fknumplan": ph.numberID},
		"devicenumplanmapendusermap": {"fkenduser": p.uuid, "fkdevicenumplanmap": ph.id},
		"enduserdevicemap":           {"fkenduser": p.uuid, "fkdevice": ph.id},
		"endusernumplanmap":          {"fkenduser": p.uuid, "fknumplan": ph.numberID, "tkdnusage": "1"},
	}
}
