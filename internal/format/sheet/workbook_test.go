package sheet

import (
	"archive/zip"
	"bytes"
	"fmt"
	"strings"
	"testing"

	"muster/internal/fault"
)

const (
	xmlns       = ` xmlns="http://schemas.openxmlformats.org/`
	spreadsheet = xmlns + `spreadsheetml/2006/main"`
	relations   = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
)

// book packs the parts of a workbook with one visible sheet, as Excel names them. Each of more is a name and its content.
func book(t testing.TB, rows, shared, styles string, more ...[2]string) string {
	t.Helper()
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, part := range append([][2]string{
		{"_rels/.rels", `<Relationships` + xmlns + `package/2006/relationships"><Relationship Id="rId1" Type="` + relations + `/officeDocument" Target="xl/workbook.xml"/></Relationships>`},
		{"xl/workbook.xml", `<workbook` + spreadsheet + ` xmlns:r="` + relations + `"><sheets><sheet name="Notes" sheetId="1" state="hidden" r:id="rId1"/><sheet name="Read me" sheetId="3" r:id="rId1"/><sheet name="Staff" sheetId="2" r:id="rId2"/></sheets></workbook>`},
		{"xl/_rels/workbook.xml.rels", `<Relationships` + xmlns + `package/2006/relationships"><Relationship Id="rId1" Target="worksheets/sheet1.xml"/><Relationship Id="rId2" Target="/xl/worksheets/sheet2.xml"/></Relationships>`},
		{"xl/worksheets/sheet1.xml", `<worksheet><sheetData><row><c><v>1</v></c></row></sheetData></worksheet>`},
		{"xl/worksheets/sheet2.xml", `<worksheet><sheetData>` + rows + `</sheetData></worksheet>`},
		{"xl/sharedStrings.xml", `<sst` + spreadsheet + `>` + shared + `</sst>`},
		{"xl/styles.xml", `<styleSheet` + spreadsheet + `><numFmts><numFmt numFmtId="164" formatCode="General"/><numFmt numFmtId="165" formatCode="00000"/></numFmts>
			<fonts><font/></fonts><fills><fill/></fills><borders><border/></borders><cellStyleXfs><xf numFmtId="14"/></cellStyleXfs><cellXfs>` + styles + `</cellXfs></styleSheet>`},
	}, more...) {
		w, err := z.Create(part[0])
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(part[1])); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

const staff = `<row r="2"><c r="B2" t="s"><v>0</v></c><c r="C2" t="s"><v>1</v></c><c r="D2" t="inlineStr"><is><t>氏名</t></is></c></row>
	<row r="4"><c r="A4"><v>1</v></c><c r="B4"><v>1.001E3</v></c><c r="C4" t="str"><f>A1</f><v>geheim1</v></c><c r="D4" t="s"><v>2</v></c><c r="F4" t="s"><v>0</v></c></row>
	<row r="5"><c r="B5" s="1"><v>45000</v></c><c r="C5" t="s"><v>1</v></c></row><row r="6"><c r="B6" s="1"/></row>
	<row r="7"><c r="B7" t="e"><v>#N/A</v></c><c r="C7"><v>7</v></c></row><row r="8"><c r="B8"><v>491512345678901234</v></c><c r="C8"><v>7</v></c></row>`

const words = `<si><t>ユーザー名</t><rPh sb="0" eb="1"><t>ヨミ</t></rPh></si><si><t>パスワード</t></si><si><r><t>山田 </t></r><r><rPr><b/></rPr><t>太_x90CE_</t></r><rPh sb="0" eb="2"><t>ヤマダ</t></rPh></si>`

func TestWorkbook(t *testing.T) {
	got := reads(t, book(t, staff, words, `<xf numFmtId="0"/><xf numFmtId="14"/>`), Options{Columns: people}, `4: user=1001 password=geheim1 name=山田 太郎
5! the value in column "user" is stored by Excel as a date or a formatted number: format the column as text and type it again
7! the value in column "user" contains the formula error #N/A
8! the value in column "user" is a number that the spreadsheet shortened: format the column as text and type it again
`)
	if got.Format != "Excel workbook, sheet Staff (one of 2 sheets; the others are not read)" || got.Heading != 2 {
		t.Errorf("got %s, heading on line %d", got.Format, got.Heading)
	}
}

func TestWorkbookCells(t *testing.T) {
	const styles = `<xf/><xf numFmtId="0"/><xf numFmtId="1"/><xf numFmtId="164"/><xf numFmtId="165"/><xf numFmtId="14"/><xf numFmtId="44"/>`
	for cell, want := range map[string]string{
		`<c s="1"><v>491512345678901</v></c>`:                         "password=491512345678901\n",
		`<c s="3"><v>491512345678</v></c>`:                            "password=491512345678\n",
		`<c s="2"><v>1001.0</v></c>`:                                  "password=1001\n",
		`<c><v>0.10000000000000001</v></c>`:                           "password=0.1\n",
		`<c t="b"><v>1</v></c>`:                                       "password=TRUE\n",
		`<c s="5" t="inlineStr"><is><t>007</t></is></c>`:              "password=007\n",
		`<c s="6" t="inlineStr"><is><t>1-2</t></is></c>`:              "password=1-2\n",
		`<c s="2" t="inlineStr"><is><t>4915123456789010</t></is></c>`: "password=4915123456789010\n",
		`<c s="2"><v>4915123456789010</v></c>`:                        "shortened",
		`<c><v>4915123456789010</v></c>`:                              "shortened",
		`<c t="d"><v>2026-01-02</v></c>`:                              "a date",
		`<c><v>1E+18</v></c>`:                                         "shortened",
		`<c s="4"><v>123</v></c>`:                                     "formatted number",
		`<c s="5"><v>-1</v></c>`:                                      "formatted number",
		`<c s="5"><v>0</v></c>`:                                       "formatted number",
	} {
		rows := `<row><c t="s"><v>0</v></c><c t="s"><v>1</v></c></row><row><c><v>1</v></c>` + cell + `</row>`
		got, err := Read(strings.NewReader(book(t, rows, words, styles)), "x.xlsx", Options{Columns: people})
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(show(got), want) {
			t.Errorf("%s: got %s", cell, show(got))
		}
	}
}

func TestWorkbookIgnoresDataOfAddIns(t *testing.T) {
	const rows = `<row><c t="s"><v>0</v></c><c t="s"><v>1</v></c></row><row><c><v>1001</v></c><c><v>7</v></c></row>`
	unmarkedUTF16 := [2]string{"customXml/item1.xml", "<\x00a\x00/\x00>\x00"}

	reads(t, book(t, rows, words, `<xf numFmtId="0"/>`, unmarkedUTF16), Options{Columns: people}, "2: user=1001 password=7\n")
}

func TestWorkbookRefused(t *testing.T) {
	var empty bytes.Buffer
	z := zip.NewWriter(&empty)
	if _, err := z.Create("content.xml"); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	var many strings.Builder
	for i := range MaxCells/MaxColumns + 2 {
		fmt.Fprintf(&many, `<row r="%d"><c r="IV1"><v>1</v></c></row>`, i+1)
	}
	for _, tc := range []struct {
		name, raw, want string
		code            fault.Code
	}{
		{"another kind of document", empty.String(), "another kind of document", fault.BadRequest},
		{"cut off", book(t, staff, words, "")[:500], "the workbook cannot be read", fault.BadRequest},
		{"a malformed sheet", book(t, staff+"<row>&</row>"+staff, words, ""), "the workbook cannot be read", fault.BadRequest},
		{"a far column", book(t, `<row><c r="XFD1"><v>1</v></c></row>`, "", ""), "at most 256 columns", fault.TooLarge},
		{"many cells", book(t, many.String(), "", ""), "more than 8388608 cells", fault.TooLarge},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, err := Read(strings.NewReader(tc.raw), "x.xlsx", Options{Columns: people}); !fault.Is(err, tc.code) || !strings.Contains(fault.Public(err), tc.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func FuzzWorkbook(f *testing.F) {
	f.Add(staff, words, `<xf numFmtId="0"/><xf numFmtId="14"/>`)
	f.Add(`<row r="-1"><c r="ZZZZZZZZZZZZZZZ1" s="-1"><v>1</v></c></row>`, "<si/>", "")
	f.Fuzz(func(t *testing.T, rows, shared, styles string) {
		got, err := Read(strings.NewReader(book(t, rows, shared, styles)), "x", Options{Columns: people})
		if err == nil {
			_ = show(got)
		}
	})
}
