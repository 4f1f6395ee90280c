package migrate

import (
	"bytes"
	"strconv"
	"strings"
)

var erlangEscapes = map[byte]byte{'b': '\b', 'd': 0x7f, 'e': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 's': ' ', 't': '\t', 'v': '\v'}

// parseErlang reads one term as io:format's ~p writes it, followed by a full stop.
func parseErlang(record []byte) (term, error) {
	s := &scanner{in: record}
	t := s.erlang(0)
	if s.expect("."); s.peek() != 0 {
		s.unexpected()
	}
	return t, s.err
}

func (s *scanner) erlang(depth int) term {
	if !s.enter(depth) {
		return term{}
	}
	t := term{kind: listTerm}
	element := func() { t.items = append(t.items, s.erlang(depth+1)) }
	switch c := s.peek(); {
	case s.take("{"):
		s.sequence("}", element)
	case s.take("["):
		s.sequence("]", element)
	case s.take("#{"):
		s.sequence("}", func() {
			key := s.erlang(depth + 1)
			s.expect("=>")
			t.fields = append(t.fields, field{key, s.erlang(depth + 1)})
		})
	case s.take("<<"):
		return s.binary()
	case c == '"':
		return term{kind: stringTerm, text: s.quoted(8, erlangEscapes)}
	case c == '\'':
		return term{kind: wordTerm, text: s.quoted(8, erlangEscapes)}
	case c == '<' || c == '#': // a process, a reference or a function
		n := bytes.IndexByte(s.in[s.pos:], '>')
		if n < 0 {
			return s.unexpected()
		}
		s.pos += n + 1
		return term{}
	default:
		return s.word()
	}
	return t
}

// sequence reads comma-separated elements up to a closing token.
func (s *scanner) sequence(end string, element func()) {
	if s.take(end) {
		return
	}
	for element(); s.take(",") || s.take("|"); {
		element()
	}
	s.expect(end)
}

func (s *scanner) binary() term {
	var b strings.Builder
	s.sequence(">>", func() {
		if s.peek() == '"' {
			b.WriteString(s.quoted(8, erlangEscapes))
			s.take("/utf8")
			return
		}
		n, err := strconv.ParseUint(s.word().text, 10, 8)
		if err != nil {
			s.unexpected()
		}
		b.WriteByte(byte(n))
	})
	return term{kind: stringTerm, text: b.String()}
}

// proplist returns a list of {Key, Value} tuples as a table.
func (t term) proplist() (table term) {
	for _, pair := range t.items {
		table.fields = append(table.fields, field{pair.at(0), pair.at(1)})
	}
	return table
}
