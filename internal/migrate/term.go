package migrate

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"

	"muster/internal/format/text"
)

// Bounds of one Erlang term or Lua value.
const (
	maxRecord    = 16 << 20 // bytes
	maxTerms     = 1 << 20  // values within it
	maxTermDepth = 200
)

var errRecordTooLarge = errors.New("the record is larger than 16 MiB")

type termKind uint8

const (
	noTerm     termKind = iota
	wordTerm            // an atom, a number or a boolean
	stringTerm          // a binary or a string
	listTerm            // a tuple, a list, a map or a table
)

// term is an Erlang term or a Lua value. Accessors return the zero term for what is not there.
type term struct {
	kind   termKind
	text   string
	items  []term
	fields []field // of a Lua table or an Erlang map
}

type field struct{ key, value term }

func (t term) at(i int) term {
	if i < 0 || i >= len(t.items) {
		return term{}
	}
	return t.items[i]
}

// get returns the value under a key.
func (t term) get(key string) term {
	for _, f := range t.fields {
		if f.key.text == key {
			return f.value
		}
	}
	return term{}
}

func (t term) is(word string) bool { return t.kind == wordTerm && t.text == word }

func (t term) number() int64 {
	n, _ := strconv.ParseInt(t.text, 10, 64) // 0 for anything else
	return n
}

func (t term) texts() (all []string) {
	for _, item := range t.items {
		all = append(all, item.text)
	}
	return all
}

// scanner holds what both parsers share. After an error it is at the end of its input.
type scanner struct {
	in    []byte
	pos   int
	terms int
	err   error
}

func (s *scanner) fail(err error) term {
	if s.err == nil {
		s.err = err
	}
	s.pos = len(s.in)
	return term{}
}

func (s *scanner) unexpected() term {
	if s.pos >= len(s.in) {
		return s.fail(errors.New("the record is incomplete"))
	}
	return s.fail(errors.New("the record has a syntax error"))
}

// enter counts a value and reports whether it is within the bounds.
func (s *scanner) enter(depth int) bool {
	if s.terms++; s.terms > maxTerms {
		s.fail(errors.New("the record has too many values"))
	} else if depth > maxTermDepth {
		s.fail(errTooDeep)
	}
	return s.err == nil
}

// peek skips white space and returns the next byte; 0 at the end.
func (s *scanner) peek() byte {
	for ; s.pos < len(s.in); s.pos++ {
		if c := s.in[s.pos]; c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return 0
}

// take consumes a token if it is next.
func (s *scanner) take(token string) bool {
	if s.peek(); len(s.in)-s.pos < len(token) || string(s.in[s.pos:s.pos+len(token)]) != token {
		return false
	}
	s.pos += len(token)
	return true
}

func (s *scanner) expect(token string) {
	if !s.take(token) {
		s.unexpected()
	}
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// word reads an atom, a name or a number.
func (s *scanner) word() term {
	s.peek()
	start := s.pos
	for ; s.pos < len(s.in); s.pos++ {
		c := s.in[s.pos]
		fraction := c == '.' && s.pos+1 < len(s.in) && isDigit(s.in[s.pos+1])
		if !isDigit(c) && (c|0x20 < 'a' || c|0x20 > 'z') && c != '_' && c != '@' && c != '-' && c != '+' && c < 0x80 && !fraction {
			break
		}
	}
	if s.pos == start {
		return s.unexpected()
	}
	return term{kind: wordTerm, text: string(s.in[start:s.pos])}
}

// quoted reads a string up to its closing quote. Numeric escapes have up to three digits of a base.
func (s *scanner) quoted(base int, escapes map[byte]byte) string {
	quote := s.in[s.pos]
	var out []byte
	for s.pos++; s.pos < len(s.in); {
		c := s.in[s.pos]
		s.pos++
		switch {
		case c == quote:
			return string(out)
		case c != '\\' || s.pos == len(s.in):
		case isDigit(s.in[s.pos]):
			n := 0
			for end := min(s.pos+3, len(s.in)); s.pos < end && isDigit(s.in[s.pos]); s.pos++ {
				n = n*base + int(s.in[s.pos]-'0')
			}
			c = byte(n)
		default:
			c = s.in[s.pos]
			s.pos++
			if meaning, ok := escapes[c]; ok {
				c = meaning
			}
		}
		out = append(out, c)
	}
	s.unexpected()
	return ""
}

// eachRecord splits input into records that end with a line ending in a terminator. An oversized record is cut off and comes with an error.
// The bytes are valid only during the call.
func eachRecord(r io.Reader, terminator string, visit func(record []byte, place string, err error) error) error {
	converted, _ := text.NewReader(r, "") // UTF-8 is always known
	in := bufio.NewReaderSize(converted, 64<<10)
	var record, tail []byte
	var refusal error
	for line, first := 1, 1; ; {
		chunk, err := in.ReadSlice('\n')
		if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
			return err
		}
		if len(record)+len(chunk) > maxRecord {
			refusal = errRecordTooLarge
		} else if refusal == nil {
			record = append(record, chunk...)
		}
		tail = append(tail[:0], tail[max(0, len(tail)-8):]...)
		tail = append(tail, chunk[max(0, len(chunk)-8):]...)
		if err == bufio.ErrBufferFull {
			continue
		}
		line++
		if err == io.EOF || bytes.HasSuffix(bytes.TrimRight(tail, "\r\n"), []byte(terminator)) {
			if trimmed := bytes.TrimLeft(record, " \t\r\n"); len(trimmed) > 0 {
				if err := visit(trimmed, fmt.Sprint("line ", first), refusal); err != nil {
					return err
				}
			}
			record, tail, refusal, first = record[:0], tail[:0], nil, line
		}
		if err == io.EOF {
			return nil
		}
	}
}
