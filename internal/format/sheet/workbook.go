package sheet

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/xuri/excelize/v2"
)

const (
	maxUnpacked = 512 << 20 // bytes of a workbook's parts, which shrink to a tenth and less
	maxSheets   = 100       // that are searched for a header
)

// errWorkbook is for what claims to be a workbook and cannot be read as one.
var errWorkbook = errors.New(textBadWorkbook.Text())

// workbook is an Excel workbook that is being read.
type workbook struct {
	*excelize.File
	wrong map[string]string // see survey
	cells int               // read so far, with one more for each row
}

// readWorkbook returns the rows of the first visible sheet that has a complete
// heading, else of the first one that has rows, and says which it is.
func readWorkbook(raw []byte, o plan) (first []record, chosen string, err error) {
	surveyed, err := surveyWorkbook(raw)
	if err != nil {
		return nil, "", err
	}

	defer func() {
		if recover() != nil { // excelize relies on elements that a damaged workbook may lack
			err = errWorkbook
		}
	}()

	// With equal limits, no part goes to a temporary file, where passwords could remain.
	file, err := excelize.OpenReader(bytes.NewReader(raw), excelize.Options{UnzipSizeLimit: maxUnpacked, UnzipXMLSizeLimit: maxUnpacked})
	if err != nil {
		return nil, "", errWorkbook
	}
	defer file.Close()

	w := &workbook{File: file, wrong: surveyed.wrong}
	names := w.visibleSheets()
	if len(names) == 0 || len(names) > maxSheets || w.markNumberFormats() != nil {
		return nil, "", errWorkbook
	}

	chosen = names[0]
	for _, name := range names {
		records, err := w.readRows(name)
		if err != nil {
			return nil, "", err
		}
		if findHeading(records, o).complete(o.Columns) {
			first, chosen = records, name
			break
		}
		if len(first) == 0 && len(records) > 0 {
			first, chosen = records, name
		}
	}
	if len(names) > 1 {
		chosen = textOneSheet.Text(chosen, len(names))
	}
	return first, chosen, nil
}

func (w *workbook) visibleSheets() (names []string) {
	for _, sheet := range w.WorkBook.Sheets.Sheet {
		if sheet.State == "" || sheet.State == "visible" {
			names = append(names, sheet.Name)
		}
	}
	return names
}

// formatted marks a number that Excel shows as something else, such as a date. XML cannot contain this character.
const formatted = "\uffff"

// verbatimCodes show a number as it was typed. LibreOffice declares even the built-in formats by their codes.
var verbatimCodes = []string{"general", "standard", "0", "#", "@"}

// markNumberFormats replaces each cell format by none, or by one that adds the mark formatted. excelize streams only the
// text of cells, in which a date cannot be told from a text that looks like one.
func (w *workbook) markNumberFormats() error {
	if w.Styles.CellXfs == nil {
		return nil
	}

	verbatim := map[int]bool{0: true, 1: true, 49: true} // ECMA-376 part 1, section 18.8.30
	if w.Styles.NumFmts != nil {
		for _, custom := range w.Styles.NumFmts.NumFmt {
			verbatim[custom.NumFmtID] = slices.Contains(verbatimCodes, strings.ToLower(custom.FormatCode))
		}
	}

	marking, err := w.NewStyle(&excelize.Style{CustomNumFmt: new(`"` + formatted + `"0.###############`)})
	if err != nil {
		return err
	}
	styles := w.Styles.CellXfs.Xf
	for i, style := range styles[:marking] {
		styles[i].NumFmtID = styles[marking].NumFmtID
		if style.NumFmtID == nil || verbatim[*style.NumFmtID] {
			styles[i].NumFmtID = new(-1) // no such format
		}
	}
	return nil
}

func (w *workbook) readRows(sheet string) (records []record, err error) {
	rows, err := w.Rows(sheet)
	if err != nil {
		return nil, errWorkbook
	}

	for line := 1; rows.Next(); line++ {
		cells, err := rows.Columns()
		if err != nil {
			return nil, errWorkbook
		}
		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}

		w.cells += len(cells) + 1
		switch {
		case len(cells) > MaxColumns:
			cell, _ := excelize.CoordinatesToCellName(len(cells), line) // "" beyond Excel's own limit
			return nil, limitError(textColumns.Text(cell, MaxColumns))
		case w.cells > MaxCells:
			return nil, limitError(textCells.Text(MaxCells))
		case len(cells) > 0:
			records = append(records, w.recordOf(line, cells))
		}
	}
	if rows.Close() != nil {
		return nil, errWorkbook
	}
	return records, nil
}

// recordOf notes which cells of a row do not hold what was typed into them.
func (w *workbook) recordOf(line int, cells []string) record {
	r := record{line: line, cells: cells, exact: true}
	for i, cell := range cells {
		wrong := w.wrong[cell]
		if strings.Contains(cell, formatted) {
			cells[i], wrong = strings.ReplaceAll(cell, formatted, ""), textDate.Text()
		}
		if wrong == "" {
			continue
		}

		if r.wrong == nil {
			r.wrong = map[int]string{}
		}
		r.wrong[i] = wrong
	}
	return r
}
