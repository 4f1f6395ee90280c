package cisco

import (
	"bufio"
	"encoding/csv"
	"io"
	"regexp"
	"slices"
	"strings"
)

// contactTable has the columns of the non-presence contact export, in their order.
var contactTable = &table{"non-presence contacts", strings.Fields("user_jid contact_jid group_name content_type version info"), nil}

// cardInCells matches the first or last line of a vCard that a spreadsheet has turned into rows.
var cardInCells = regexp.MustCompile(`(?im)BEGIN:VCARD"|^"?END:VCARD[,;\t|]|^"[A-Z-]+[:;]`)

// originalContacts returns a non-presence contact export as Cisco wrote it. A spreadsheet makes each line of a vCard a
// row and splits it at its commas, which the header row allows to undo.
func originalContacts(name string, in *bufio.Reader) (io.Reader, error) {
	head, _ := in.Peek(headBytes) // an error shows when the file is read
	h, err := findHeader(string(head), contactTable)
	if err != nil || slices.Equal(h.columns, contactTable.required) && !cardInCells.Match(head) {
		return in, nil
	}
	_, _ = in.Discard(h.end) // it was peeked
	rows := csv.NewReader(in)
	rows.Comma, rows.FieldsPerRecord = h.separator, -1
	var text strings.Builder
	text.WriteString(strings.Repeat("\n", h.line)) // retains the line numbers
	for {
		cells, err := rows.Read()
		if err == io.EOF {
			return strings.NewReader(text.String()), nil
		} else if err != nil {
			return nil, invalid("%s was changed by a spreadsheet and is not valid CSV, so no contact was imported: use the original export", name)
		}
		text.WriteString(h.contactLine(cells) + "\n")
	}
}

// contactLine joins the cells of Cisco's columns, and those beyond them that have no name.
func (h header) contactLine(cells []string) string {
	line := make([]string, len(contactTable.required))
	for i, cell := range cells {
		if i >= len(h.columns) || h.columns[i] == "" {
			line = append(line, cell)
		} else if at := slices.Index(contactTable.required, h.columns[i]); at >= 0 {
			line[at] = cell
		}
	}
	if info := len(contactTable.required) - 1; strings.Contains(strings.ToUpper(line[info]), "BEGIN:VCARD") {
		for i := range info {
			line[i] = `"` + strings.ReplaceAll(line[i], `"`, `""`) + `"`
		}
	}
	return strings.TrimRight(strings.Join(line, ","), ",")
}
