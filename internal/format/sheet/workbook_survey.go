package sheet

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"muster/internal/format/text"
)

// survey is what excelize does not report about a workbook. It silently ends a sheet at malformed XML, loads the other
// parts whole, and streams cells without their types.
type survey struct {
	loaded int               // XML elements outside the sheets
	wrong  map[string]string // value → why a cell with it does not hold what was typed
}

func surveyWorkbook(raw []byte) (*survey, error) {
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return nil, errWorkbook
	}
	if !slices.ContainsFunc(archive.File, func(part *zip.File) bool { return part.Name == "xl/workbook.xml" }) {
		return nil, errors.New(textForeign.Text(textZIP.Text()))
	}

	s := &survey{wrong: map[string]string{}}
	var size uint64
	for _, part := range archive.File {
		size += min(part.UncompressedSize64, maxUnpacked+1) // package zip enforces the declared size
		if size > maxUnpacked {
			return nil, limitError(textUnpacked.Text(maxUnpacked >> 20))
		}
		if strings.HasSuffix(part.Name, ".xml") && !strings.HasPrefix(part.Name, "customXml/") { // add-ins store any bytes there
			if err := s.read(part); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

func (s *survey) read(part *zip.File) error {
	in, err := part.Open()
	if err != nil {
		return errWorkbook
	}
	defer in.Close()

	isSheet := strings.HasPrefix(part.Name, "xl/worksheets/")
	var element, cellType string
	for d := text.NewXMLDecoder(in); s.loaded+len(s.wrong) <= MaxCells; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return errWorkbook
		}

		switch t := token.(type) {
		case xml.StartElement:
			element = t.Name.Local
			if !isSheet {
				s.loaded++
			} else if element == "c" {
				cellType = typeOf(t)
			}
		case xml.CharData:
			if isSheet && element == "v" {
				s.note(cellType, string(t))
			}
		case xml.EndElement:
			element = ""
		}
	}
	return limitError(textCells.Text(MaxCells))
}

// typeOf returns a cell's type (ECMA-376 part 1, section 18.18.11).
func typeOf(cell xml.StartElement) string {
	for _, a := range cell.Attr {
		if a.Name.Local == "t" {
			return a.Value
		}
	}
	return "n"
}

func (s *survey) note(cellType, value string) {
	switch cellType {
	case "e":
		s.wrong[value] = textFormula.Text(value)
	case "d":
		s.wrong[value] = textDate.Text()
	case "n":
		if n, _ := strconv.ParseFloat(value, 64); math.Abs(n) >= 1e15 { // Excel retains 15 digits
			s.wrong[strconv.FormatFloat(n, 'f', -1, 64)] = textShortened.Text()
			s.wrong[strconv.FormatFloat(n, 'G', 15, 64)] = textShortened.Text()
		}
	}
}
