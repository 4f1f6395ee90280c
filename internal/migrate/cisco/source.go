package cisco

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"
)

// table is a table of the external database, with the columns that are read.
type table struct {
	name               string
	required, optional []string
}

var messageColumns = strings.Fields("to_jid from_jid sent_date msg_type body_string body_text message_string message_text")

var (
	tcRooms   = &table{"tc_rooms", strings.Fields("config room_jid type"), strings.Fields("creator_jid subject spacket")}
	tcUsers   = &table{"tc_users", strings.Fields("affiliation room_jid real_jid"), []string{"reason"}}
	jm        = &table{"jm", append([]string{"direction"}, messageColumns...), strings.Fields("body_len message_len")}
	tcArchive = &table{"tc_msgarchive", append([]string{"msg_id"}, messageColumns...), strings.Fields("nick_jid body_len message_len")}
	aftLog    = &table{"aft_log", strings.Fields("real_filename method to_jid timestampvalue file_path"), strings.Fields("file_server jid filename")}

	tables = []*table{tcRooms, tcUsers, jm, tcArchive, aftLog}

	reportTable = &table{"report", strings.Fields("data result item"), nil} // see Import.ReportFile
)

// missing returns the required columns that are not among the given ones.
func (t *table) missing(columns []string) []string {
	return slices.DeleteFunc(slices.Clone(t.required), func(c string) bool { return slices.Contains(columns, c) })
}

// row is valid until the next one is read.
type row struct {
	columns, cells []string
	where          func() string // for error messages
	exported       bool          // NULL is spelled as one of nullWords
}

var nullWords = []string{"NULL", "null", "Null", "(null)", "(NULL)", "(Null)", "<null>", "<NULL>", "[NULL]", `\N`}

// text returns a cell; "" for NULL or an absent column.
func (r *row) text(column string) string {
	if cell := r.raw(column); !r.exported || !slices.Contains(nullWords, strings.TrimSpace(cell)) {
		return cell
	}
	return ""
}

func (r *row) raw(column string) string {
	if i := slices.Index(r.columns, column); i >= 0 {
		return r.cells[i]
	}
	return ""
}

func (r *row) word(column string) string { return strings.TrimSpace(r.text(column)) }

func (r *row) keyword(column string) string { return strings.ToLower(r.word(column)) }

// selection limits a scan.
type selection struct {
	since time.Time // a hint: earlier messages may be left out
	limit int       // rows; 0: all
}

// scanner streams one table of one source, in any order.
type scanner func(ctx context.Context, s selection, visit func(*row) error) error

// Sources are the databases and files of one import. The zero value has none.
type Sources struct {
	Encoding string   // of files without a byte order mark; "" for UTF-8
	Found    []string // a line per table or file, for the administrator
	Paths    []string // of the exports

	tables   map[*table][]scanner
	rosters  []file // contact list exports
	contacts []file // non-presence contact exports
	roots    []*fileRoot

	uploads  []*os.File
	uploaded int64 // bytes
}

func (s *Sources) add(source string, t *table, scan scanner) {
	if s.tables == nil {
		s.tables = map[*table][]scanner{}
	}
	s.tables[t] = append(s.tables[t], scan)
	s.Found = append(s.Found, source+": "+t.name)
}

func (s *Sources) scan(ctx context.Context, t *table, sel selection, visit func(*row) error) error {
	for _, scan := range s.tables[t] {
		if err := scan(ctx, sel, visit); err != nil {
			return err
		}
	}
	return nil
}
