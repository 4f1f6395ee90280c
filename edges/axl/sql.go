package axl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/internal/format/xmltree"
)

// Informix error codes, which AXL passes on with or without their minus sign.
const (
	codeNoTable  = 206
	codeNoColumn = 217
)

// The columns that a query can do without. Cisco does not keep the database schema stable between releases.
const (
	columnDescription = "description"
	columnPartition   = "fkroutepartition"
	columnUsage       = "tkdnusage"
	columnCTI         = "allowcticontrolflag"
	columnVoicemail   = "fkvoicemessagingprofile"
)

// optionalColumns has the status message for the lack of each.
var optionalColumns = map[string]string{
	columnDescription: "CUCM lacks the column device.description, so devices have no description",
	columnPartition:   "CUCM lacks the column numplan.fkroutepartition, so dial rules with a partition do not apply",
	columnUsage:       "CUCM lacks the column endusernumplanmap.tkdnusage, so an IPCC extension may be taken for the primary extension",
	columnCTI:         "CUCM lacks the column numplan.allowcticontrolflag, so CTI control is allowed for every line that was not known to deny it",
	columnVoicemail:   "CUCM lacks the column numplan.fkvoicemessagingprofile, so Jabber receives no voicemail pilot",
}

// Missing describes the columns and tables that CUCM has lacked since all lines were last read, with the effect of each.
func (c *Client) Missing() []string { return slices.Sorted(maps.Values(c.missing)) }

// schemaError returns CUCM's message if an error is about an unknown column or table.
func schemaError(err error) (string, bool) {
	r, ok := errors.AsType[*refusal](err)
	if code, _ := codeOf(err); !ok || !slices.Contains([]int{codeNoTable, codeNoColumn}, max(code, -code)) {
		return "", false
	}
	return r.Text, true
}

// dropColumn records the optional column that an error names, and reports whether the query is worth repeating.
func (c *Client) dropColumn(err error) bool {
	text, _ := schemaError(err)
	for name, effect := range optionalColumns {
		if c.missing[name] == "" && strings.Contains(strings.ToLower(text), name+")") {
			c.missing[name] = effect
			return true
		}
	}
	return false
}

// available removes the missing columns from a list of the form "t.column as name, t.column as name".
func (c *Client) available(columns string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(columns, ", "), func(column string) bool {
		_, name, _ := strings.Cut(strings.Fields(column)[0], ".")
		return c.missing[name] != ""
	}), ", ")
}

// selectRows runs a query in overlapping pages, ordered by its first two columns.
func selectRows[Row any](ctx context.Context, c *Client, columns, from string, fn func([]Row) error) error {
	for skip := 0; ; {
		var answer struct {
			Rows []Row `xml:"return>row"`
		}
		size := c.page
		query := fmt.Sprintf("select skip %d first %d %s from %s order by 1, 2", skip, size, c.available(columns), from)
		err := c.call(ctx, "executeSQLQuery", "<sql>"+xmltree.Escape(query)+"</sql>", &answer)
		if fits, ok := tooLarge(err); ok && size > 1 {
			c.page = max(1, min(size/2, fits/2))
			continue
		}
		if c.dropColumn(err) {
			continue
		}
		if err == nil {
			err = fn(answer.Rows)
		}
		if err != nil || len(answer.Rows) < size {
			return err
		}
		skip += size - min(overlap, size/4)
	}
}
