package gramindex

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"testing"
)

func exampleSegment(blocks int) *segment {
	seg := newSegment(Key{})
	for i := range blocks {
		var f Filter
		f.AddText(fmt.Sprintf("Größe %03d 合同 цена", i))
		f.AddTerm(NewTerm(8, "block", fmt.Sprint(i)))
		seg.addBlock(&f, 1, Key{Low: uint64(i + 1)})
	}
	return seg
}

func TestSegmentOfEverySizeFindsItsBlocks(t *testing.T) {
	for blocks := 1; blocks <= maxBlocks; blocks++ {
		seg := exampleSegment(blocks)
		stored, err := openSegment(bytes.NewReader(seg.encode()))
		if err != nil {
			t.Fatal(err)
		}
		if loaded, err := stored.load(); err != nil || loaded.sets != seg.sets {
			t.Fatalf("%d blocks differ after loading: %v", blocks, err)
		}

		var q Query
		q.Contains("grösse", "合", "ЦЕН")
		q.HasAny(NewTerm(8, "block", "0"), NewTerm(8, "block", fmt.Sprint(blocks-1)))
		if got, err := stored.matching(q); err != nil || got != 1|1<<(blocks-1) {
			t.Errorf("%d blocks: matching %b, %v", blocks, got, err)
		}
	}
}

func TestStoredFormatIsStable(t *testing.T) {
	const want = 0xbeb081a0
	if got := crc32.ChecksumIEEE(exampleSegment(3).encode()); got != want {
		t.Errorf("the checksum is %#x: raise the number in Format, or existing files hide rows", got)
	}
}

func FuzzDamagedSegment(f *testing.F) {
	intact := exampleSegment(9).encode()
	f.Add(uint(0), byte(1), false)
	f.Add(uint(headerSize+checksumSize), byte(0x80), false)
	f.Add(uint(len(intact)-1), byte(1), true)
	f.Fuzz(func(t *testing.T, at uint, flip byte, cut bool) {
		raw := bytes.Clone(intact)
		at %= uint(len(raw))
		raw[at] ^= max(flip, 1)
		if cut {
			raw = raw[:at]
		}

		stored, err := openSegment(bytes.NewReader(raw))
		if err == nil {
			_, err = stored.load()
		}
		if err == nil {
			t.Error("the damage was not noticed")
		}
	})
}
