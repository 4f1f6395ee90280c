package gramindex

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Searches normalize text in different ways. A text's skeleton is what all of them preserve. It is computed character by
// character, so a word that a search finds in a text has a skeleton that is a substring of the text's.

const (
	firstIdeograph, lastIdeograph = 0x4e00, 0x9fff // the common Chinese characters, which no normalization changes

	// alphabetsEnd is the first character that keeps its three bytes. A letter becomes one byte, so that sequences
	// are as long in Russian as in English.
	alphabetsEnd = 0x2e80

	// iotaLetter is dropped like a mark, because case folding turns the Greek mark U+0345 into it.
	iotaLetter = 'ι'
)

// skeletons computes skeletons. The zero value is ready for use.
type skeletons struct {
	buffer []byte
	known  map[rune][]byte
}

// of returns a text's skeleton, which is valid until the next call.
func (s *skeletons) of(text string) []byte {
	out := s.buffer[:0]
	for _, r := range text {
		switch {
		case 'A' <= r && r <= 'Z':
			out = append(out, byte(r-'A'+'a'))
		case r < utf8.RuneSelf:
			out = append(out, byte(r))
		case firstIdeograph <= r && r <= lastIdeograph:
			out = utf8.AppendRune(out, r)
		default:
			out = append(out, s.ofRune(r)...)
		}
	}

	s.buffer = out
	return out
}

func (s *skeletons) ofRune(r rune) []byte {
	if skeleton, ok := s.known[r]; ok {
		return skeleton
	}

	var skeleton []byte
	for _, c := range norm.NFKD.String(cases.Fold().String(norm.NFKD.String(string(r)))) {
		c = unicode.ToLower(c)
		switch {
		case c == iotaLetter || unicode.In(c, unicode.M, unicode.Cf):
		case utf8.RuneSelf <= c && c < alphabetsEnd:
			skeleton = append(skeleton, byte(c)|0x80)
		default:
			skeleton = utf8.AppendRune(skeleton, c)
		}
	}

	if s.known == nil {
		s.known = map[rune][]byte{}
	}
	s.known[r] = skeleton
	return skeleton
}
