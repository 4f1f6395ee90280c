package backup

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication/pki"
)

// Array indexes of the two logs in per-log pairs such as backupstore.Cut.
const (
	controlLog = iota
	messageLog
)

// Size limits for one segment of the log archive. A whole segment is held in memory when it is written or read.
const (
	segmentBytes   = 8 << 20 // a segment is full once its records total this many bytes
	segmentPoints  = 4096    // maximum number of restore points per segment
	recordOverhead = 32      // bytes added to each record's size, so that empty records also fill a segment
	maxSegment     = segmentBytes + log.MaxBatch + maxManifest
)

const segmentFormat = 1

// segment is one object of the log archive. It holds consecutive records of both logs.
//
// It is stored as length-prefixed items: this struct as JSON, the control log's records, then the message log's. The
// items are compressed with DEFLATE and encrypted by sealObject, with the segment's name as the ID.
type segment struct {
	Format int             `json:"format"`
	End    backupstore.Cut `json:"end"`
	// Points lists the restore points (times with their log indexes) that this segment's records reach. If the segment
	// filled up, the last point may lie beyond End. The next segment then lists that point again.
	Points  []backupstore.Point `json:"points"`
	Stored  []string            `json:"stored,omitempty"`  // IDs (see poolID) of the uploaded files whose copy has ended since the previous segment
	Omitted []string            `json:"omitted,omitempty"` // IDs of the uploaded files that these records add but that were not copied yet

	records [2][][]byte // the encoded records of each log; an empty element stands for a record without entries
}

// lastPoint returns the last restore point that the segment completes; zero if there is none.
func (s *segment) lastPoint() (last backupstore.Point) {
	for _, p := range s.Points {
		if s.End.Covers(p.Cut) {
			last = p
		}
	}
	return last
}

func (s *segment) encode(w io.Writer) error {
	header, err := json.Marshal(s)
	if err != nil {
		return err
	}
	z, _ := flate.NewWriter(w, flate.BestSpeed) // cannot fail: the compression level is valid
	for _, items := range [][][]byte{{header}, s.records[controlLog], s.records[messageLog]} {
		for _, item := range items {
			_, _ = z.Write(binary.AppendUvarint(nil, uint64(len(item)))) // a write error can be ignored here, because z.Close returns it too
			_, _ = z.Write(item)
		}
	}
	return z.Close()
}

// decodeSegment parses a decrypted and decompressed archive segment. The start argument holds each log's index just
// before the segment's first record.
func decodeSegment(plain []byte, start backupstore.Cut) (*segment, error) {
	next := func() (item []byte, ok bool) {
		size, n := binary.Uvarint(plain)
		if n <= 0 || size > uint64(len(plain)-n) {
			return nil, false
		}
		item, plain = plain[n:n+int(size)], plain[n+int(size):]
		return item, true
	}
	s := &segment{}
	if header, ok := next(); !ok || json.Unmarshal(header, s) != nil {
		return nil, errCorrupt
	}
	if s.Format != segmentFormat {
		return nil, fault.New(fault.NotSupported, "backup.open", "", "unsupported log segment format; use the release that wrote it, or a newer one")
	}
	for i := range s.records {
		for index := start[i]; index < s.End[i]; index++ {
			record, ok := next()
			if !ok {
				return nil, errCorrupt
			}
			s.records[i] = append(s.records[i], record)
		}
	}
	if len(plain) > 0 || !s.End.Covers(start) {
		return nil, errCorrupt
	}
	return s, nil
}

// write stores the segment and returns its stored size.
func (s *segment) write(ctx context.Context, to backupstore.Store, key pki.Secret, name string) (int64, error) {
	var sealed bytes.Buffer
	if err := sealObject(&sealed, key, name, s.encode); err != nil {
		return 0, err
	}
	size := int64(sealed.Len())
	return size, to.Put(ctx, name, size, &sealed)
}

func readSegment(ctx context.Context, from backupstore.Store, key pki.Secret, g backupstore.Segment) (s *segment, err error) {
	err = readObject(ctx, from, key, g.Name(), g.Name(), func(r io.Reader) error {
		plain, err := io.ReadAll(io.LimitReader(flate.NewReader(r), maxSegment))
		if err == nil {
			s, err = decodeSegment(plain, g.Start)
		}
		return err
	})
	return s, err
}

// lostObject reports whether an error means that an object is missing or damaged, as opposed to unreachable.
func lostObject(err error) bool {
	return fault.Is(err, fault.NotFound) || errors.Is(err, errLocked) || errors.Is(err, errCorrupt) || errors.Is(err, errDigest)
}
