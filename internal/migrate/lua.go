package migrate

var luaEscapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// parseLua reads "return VALUE;" or "item(VALUE);" as Prosody's serializer writes them. It knows only literals.
func parseLua(record []byte) (t term, err error) {
	s := &scanner{in: record}
	if s.take("item(") {
		t = s.lua(0)
		s.expect(")")
	} else {
		s.expect("return")
		t = s.lua(0)
	}
	if s.take(";"); s.peek() != 0 {
		s.unexpected()
	}
	return t, s.err
}

func (s *scanner) lua(depth int) term {
	if !s.enter(depth) {
		return term{}
	}
	if c := s.peek(); c == '"' || c == '\'' {
		return term{kind: stringTerm, text: s.quoted(10, luaEscapes)}
	}
	if !s.take("{") {
		return s.word()
	}
	t := term{kind: listTerm}
	for s.err == nil && !s.take("}") {
		bracketed := s.take("[")
		first := s.lua(depth + 1)
		if bracketed {
			s.expect("]")
			s.expect("=")
		}
		switch {
		case bracketed && first.kind == wordTerm && first.number() == int64(len(t.items)+1): // old releases number list items
			t.items = append(t.items, s.lua(depth+1))
		case bracketed || s.take("="):
			t.fields = append(t.fields, field{first, s.lua(depth + 1)})
		default:
			t.items = append(t.items, first)
		}
		if !s.take(";") && !s.take(",") && s.peek() != '}' {
			s.unexpected()
		}
	}
	return t
}
