package search

const (
	// gramBits sets the number of bitmaps. With 1,024, an account takes 128 bytes and sets about a tenth of its bits.
	gramBits = 10
	wordBits = 64
)

// gramFilter is a bit-sliced signature index. Each sequence of two or three bytes selects bitmaps that have one bit per
// account. An account whose text contains a term is in all of the term's bitmaps; a few others are too.
type gramFilter [1 << gramBits][]uint64

func newGramFilter(slots int) *gramFilter {
	f, words := new(gramFilter), (slots+wordBits-1)/wordBits
	for i := range f {
		f[i] = make([]uint64, words)
	}
	return f
}

// bitmaps appends the bitmaps that a text selects. A pair selects two, because it may be the whole term.
func (f *gramFilter) bitmaps(all [][]uint64, text string) [][]uint64 {
	for i := 1; i < len(text); i++ {
		pair := uint32(text[i-1])<<8 | uint32(text[i])
		all = append(all, f.bitmap(1<<24|pair), f.bitmap(2<<24|pair))
		if i > 1 {
			all = append(all, f.bitmap(uint32(text[i-2])<<16|pair))
		}
	}
	return all
}

func (f *gramFilter) bitmap(gram uint32) []uint64 {
	const golden = 0x9e3779b1 // multiplicative hashing
	gram *= golden
	return f[(gram^gram>>15)*golden>>(32-gramBits)]
}

// replace changes the text of a slot.
func (f *gramFilter) replace(slot int, before, after string) {
	var buffer [128][]uint64
	for _, b := range f.bitmaps(buffer[:0], before) {
		b[slot/wordBits] &^= 1 << (slot % wordBits)
	}
	for _, b := range f.bitmaps(buffer[:0], after) {
		b[slot/wordBits] |= 1 << (slot % wordBits)
	}
}

// intersect returns one word of the bitmaps' intersection.
func intersect(bitmaps [][]uint64, word int) uint64 {
	set := ^uint64(0)
	for _, b := range bitmaps {
		if set &= b[word]; set == 0 {
			break
		}
	}
	return set
}
