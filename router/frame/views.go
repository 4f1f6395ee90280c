package frame

import (
	"encoding/binary"

	"muster/router/wire"
)

// Digest summarizes a set of presence versions in buckets, so that two nodes can find out which parts of their sets are equal.
type Digest [DigestBuckets]uint32

// DigestBuckets is the number of buckets in a Digest.
const DigestBuckets = 32

// Buckets is a set of a Digest's buckets.
type Buckets uint32

// Term returns the bucket of a version and the amount that the version adds to it. Versions are CRCs, whose differences
// could cancel in a sum, so they are mixed first. The function is part of the protocol between nodes.
func Term(version uint32) (bucket int, amount uint32) {
	const multiplier = 0x9e3779b97f4a7c15
	x := uint64(version) * multiplier
	x = (x ^ x>>32) * multiplier
	x = (x ^ x>>29) * multiplier
	return int(x >> 59), uint32(x >> 24)
}

// Add includes a version. Version 0 changes nothing.
func (d *Digest) Add(version uint32) {
	bucket, amount := Term(version)
	d[bucket] += amount
}

// Match returns the buckets in which two digests are equal.
func (d *Digest) Match(other *Digest) (equal Buckets) {
	for i := range d {
		if d[i] == other[i] {
			equal |= 1 << i
		}
	}
	return equal
}

// Has reports whether a version belongs to one of the buckets. Version 0 belongs to none.
func (b Buckets) Has(version uint32) bool {
	bucket, _ := Term(version)
	return version != 0 && b&(1<<bucket) != 0
}

// AppendTo appends the encoded digest.
func (d *Digest) AppendTo(b []byte) []byte {
	for _, sum := range d {
		b = binary.BigEndian.AppendUint32(b, sum)
	}
	return b
}

// ReadDigest decodes a digest.
func ReadDigest(r *wire.Reader) (d Digest) {
	b := r.Next(4 * DigestBuckets)
	for i := range len(b) / 4 {
		d[i] = binary.BigEndian.Uint32(b[4*i:])
	}
	return d
}
