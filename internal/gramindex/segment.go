package gramindex

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// A segment stores its filters transposed: for each bit, the set of the blocks that have it. A search thus reads a few
// pages of a segment instead of all filters. The file has a header and the pages, each followed by a checksum.

// Format belongs in every Series.Dir. Raise its number with any change to the files, the hashes or what callers add.
const Format = "1-" + unicode.Version + "-" + norm.Version

const (
	maxBlocks    = 64  // of a segment
	pageBits     = 128 // whose block sets are on one page
	checksumSize = 4   // bytes
	headerSize   = 8 * (3 + 2*(maxBlocks+1))
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("a file of the search index is damaged")
)

// blockSet has a bit for each block of a segment.
type blockSet uint64

// header describes a segment.
type header struct {
	applied uint64 // log index of the rows from which it was last written
	rows    uint64 // that were added
	bounds  []Key  // block i has the keys from bounds[i] on and below bounds[i+1]
}

func (h *header) blocks() int { return len(h.bounds) - 1 }

func (h *header) end() Key { return h.bounds[h.blocks()] }

// width returns the bytes of a stored blockSet.
func (h *header) width() int { return (h.blocks() + 7) / 8 }

// segment is a segment in memory.
type segment struct {
	header
	sets [filterBits]blockSet
}

func newSegment(first Key) *segment { return &segment{bounds: []Key{first}} }

// addBlock appends the block that has some rows below a key.
func (s *segment) addBlock(f *Filter, rows int, end Key) {
	block := uint(s.blocks()) % maxBlocks
	for b := range s.sets {
		s.sets[b] |= blockSet(f.bits[b]) << block
	}

	s.bounds = append(s.bounds, end)
	s.rows += uint64(rows)
}

func (s *segment) encode() []byte {
	width := s.width()
	out := make([]byte, 0, headerSize+filterBits*width+(filterBits/pageBits+3)*checksumSize)
	for _, n := range []uint64{s.applied, s.rows, uint64(s.blocks())} {
		out = binary.LittleEndian.AppendUint64(out, n)
	}
	for _, k := range s.bounds {
		out = binary.LittleEndian.AppendUint64(out, k.High)
		out = binary.LittleEndian.AppendUint64(out, k.Low)
	}
	out = out[:headerSize]
	seed := crc32.Checksum(out, castagnoli)
	out = binary.LittleEndian.AppendUint32(out, seed)

	for page := range filterBits / pageBits {
		start := len(out)
		for _, set := range s.sets[page*pageBits:][:pageBits] {
			out = binary.LittleEndian.AppendUint64(out, uint64(set))[:len(out)+width]
		}
		out = binary.LittleEndian.AppendUint32(out, crc32.Update(seed+uint32(page), castagnoli, out[start:]))
	}
	return out
}

// segmentFile reads a stored segment.
type segmentFile struct {
	header
	file   io.ReaderAt
	seed   uint32 // the header's checksum, on which those of the pages depend
	buffer [headerSize + checksumSize]byte
}

func openSegment(file io.ReaderAt) (*segmentFile, error) {
	s := &segmentFile{file: file}
	raw, err := s.read(0, headerSize, 0)
	if err != nil {
		return nil, err
	}

	number := func(i int) uint64 { return binary.LittleEndian.Uint64(raw[8*i:]) }
	blocks := number(2)
	if blocks == 0 || blocks > maxBlocks {
		return nil, errDamaged
	}

	s.header = header{applied: number(0), rows: number(1), bounds: make([]Key, blocks+1)}
	for i := range s.bounds {
		s.bounds[i] = Key{number(3 + 2*i), number(4 + 2*i)}
	}
	s.seed = crc32.Checksum(raw, castagnoli)
	return s, nil
}

// read returns bytes that are followed by their checksum. They are valid until the next call.
func (s *segmentFile) read(offset, size int, seed uint32) ([]byte, error) {
	raw := s.buffer[:size+checksumSize]
	if n, err := s.file.ReadAt(raw, int64(offset)); n < len(raw) {
		return nil, errors.Join(errDamaged, err)
	}

	if crc32.Update(seed, castagnoli, raw[:size]) != binary.LittleEndian.Uint32(raw[size:]) {
		return nil, errDamaged
	}
	return raw[:size], nil
}

func (s *segmentFile) page(n int) ([]byte, error) {
	size := pageBits * s.width()
	return s.read(headerSize+checksumSize+n*(size+checksumSize), size, s.seed+uint32(n))
}

// setAt returns the blocks that have a bit, from its page.
func (s *segmentFile) setAt(page []byte, b bit) blockSet {
	var raw [8]byte
	width := s.width()
	copy(raw[:], page[int(b%pageBits)*width:][:width])
	return blockSet(binary.LittleEndian.Uint64(raw[:]))
}

// load reads and verifies the whole segment.
func (s *segmentFile) load() (*segment, error) {
	out := &segment{header: s.header}
	for n := range filterBits / pageBits {
		page, err := s.page(n)
		if err != nil {
			return nil, err
		}

		for b := n * pageBits; b < (n+1)*pageBits; b++ {
			out.sets[b] = s.setAt(page, bit(b))
		}
	}
	return out, nil
}

// matching returns the blocks that meet all conditions of a query.
func (s *segmentFile) matching(q Query) (blockSet, error) {
	left := ^blockSet(0)
	for _, alternatives := range q.conditions {
		var met blockSet
		for _, bits := range alternatives {
			found, err := s.having(bits, left&^met)
			if err != nil {
				return 0, err
			}
			met |= found
		}
		left = met
	}
	return left, nil
}

// having returns those of some blocks that have all bits.
func (s *segmentFile) having(bits []bit, among blockSet) (blockSet, error) {
	for _, b := range bits {
		if among == 0 {
			break
		}

		page, err := s.page(int(b / pageBits))
		if err != nil {
			return 0, err
		}
		among &= s.setAt(page, b)
	}
	return among, nil
}
