package sheet

import (
	"encoding/csv"
	"errors"
	"io"
	"iter"
	"regexp"
	"strings"
	"unicode/utf8"

	"muster/internal/phrase"
)

// separators are what may stand between cells, with their names.
var separators = map[rune]phrase.Phrase{',': textCommas, ';': textSemicolons, '\t': textTabs}

// record is one row as it stands in the file.
type record struct {
	line    int
	cells   []string
	problem string         // why it cannot be read; cells holds the line as it is
	comment bool           // it begins with #
	exact   bool           // every cell has its column: nothing can have slipped
	wrong   map[int]string // what is wrong with single cells
}

// hint is the line by which Excel tells itself the separator.
var hint = regexp.MustCompile(`(?i)^"?sep=([,;\t])"?[,;\t]*\n`)

// sampleSize is how much of a text decides on its separator, in bytes.
const sampleSize = 64 << 10

// chooseSeparator returns the separator and the text without Excel's line about it.
func chooseSeparator(s string, o plan) (rune, string) {
	if m := hint.FindStringSubmatch(s); m != nil {
		r, _ := utf8.DecodeRuneInString(m[1])
		return r, "\n" + s[len(m[0]):] // lines keep their numbers
	}
	sample := s
	if len(s) > sampleSize {
		sample = s[:sampleSize]
		sample = sample[:strings.LastIndexByte(sample, '\n')+1]
	}
	best, most := ',', 0
	if !o.NoHeading {
		for _, r := range []rune{',', ';', '\t'} {
			if h := findHeading(top(split(sample, r)), o); h.known > most {
				best, most = r, h.known
			}
		}
	}
	if most < 2 {
		best = firstSeparator(sample)
	}
	return best, s
}

// firstCell matches the first cell of a line that is no comment, and the separator behind it.
var firstCell = regexp.MustCompile(`(?m)^(?:"[^"\n]*"|[^#",;\t\n][^,;\t\n]*)?([,;\t])`)

// firstSeparator is for a table without a header. Later cells may hold the other separators: a name "Weiß, Jörg".
func firstSeparator(sample string) rune {
	if m := firstCell.FindStringSubmatch(sample); m != nil {
		return rune(m[1][0])
	}
	return ','
}

// split reads the records of a text. A row that cannot be read is one with a
// problem; reading goes on with the next line.
func split(s string, separator rune) iter.Seq[record] {
	return func(yield func(record) bool) { eachRecord(s, separator, yield) }
}

func eachRecord(s string, separator rune, yield func(record) bool) {
	for line := 1; s != ""; {
		r := csv.NewReader(strings.NewReader(s))
		r.Comma, r.FieldsPerRecord = separator, -1
		var bad *csv.ParseError
		for bad == nil {
			begin := r.InputOffset()
			cells, err := r.Read()
			if errors.Is(err, io.EOF) {
				return
			}
			if errors.As(err, &bad) {
				continue
			}
			first, _ := r.FieldPos(0)
			if last, _ := r.FieldPos(len(cells) - 1); tooLong(cells) && last+strings.Count(cells[len(cells)-1], "\n") > first {
				bad = &csv.ParseError{StartLine: first} // a quotation mark that swallowed the lines after it
				continue
			}
			rest := strings.TrimLeft(s[begin:], "\n")
			if !yield(record{line: line + first - 1, cells: cells, comment: rest[0] == '#'}) {
				return
			}
		}
		var broken string
		for range bad.StartLine {
			broken, s, _ = strings.Cut(s, "\n")
		}
		line += bad.StartLine
		if !yield(record{line: line - 1, cells: []string{broken}, comment: strings.HasPrefix(broken, "#"), problem: textQuote.Text()}) {
			return
		}
	}
}

func tooLong(cells []string) bool {
	for _, c := range cells {
		if len(c) > MaxCell {
			return true
		}
	}
	return false
}
