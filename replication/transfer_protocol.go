package replication

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"net"
	"regexp"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
)

// A snapshot is transferred over a dedicated connection between two nodes. Each message is a frame: a 4-byte length,
// a 4-byte CRC32C and the data.
//  1. The sender sends the snapshot's metadata (encodeMeta).
//  2. The receiver sends a transferReply with the position at which to resume.
//  3. The sender sends the contents of each remaining file. For a file listed in transferReply.Similar, it first sends
//     the SHA-256, and skips the contents if the receiver reports a match.
//  4. The receiver sends an empty transferReply once all files are fsynced.

const (
	frameHead     = 8
	maxHeader     = 16 << 20         // maximum size of a snapshot's metadata, in bytes
	maxFiles      = 100_000          // maximum number of files in one snapshot
	transferFrame = 64 << 10         // bytes of file content in one frame
	transferIdle  = 30 * time.Second // the sender reconnects after this long without traffic; a snapshot transfer has no overall timeout
)

func streamFault(text string) error {
	return fault.New(fault.BadRequest, "replication.snapshot", "", "the snapshot stream is damaged: "+text)
}

func transferStream(log string) string { return "snapshot/" + log }

// filePosition is a position in a snapshot's files.
type filePosition struct {
	File   int   `json:"file"`
	Offset int64 `json:"offset"`
}

// within reports whether p is a valid position in the given files. The position just after the last file is valid too.
func (p filePosition) within(files []snapFile) bool {
	return p == filePosition{File: len(files)} || p.File >= 0 && p.File < len(files) && p.Offset >= 0 && p.Offset <= files[p.File].Size
}

func totalSize(files []snapFile) (n int64) {
	for _, f := range files {
		n += f.Size
	}
	return n
}

// transferReply is a message from the node that receives a snapshot to the node that sends it.
type transferReply struct {
	Refused string       `json:"refused,omitempty"`
	From    filePosition `json:"from,omitzero"`
	Similar []int        `json:"similar,omitempty"` // ascending indexes of the files that the receiver already has with the same name and size
	Matches bool         `json:"matches,omitempty"`
}

func (r transferReply) isSimilar(file int) bool {
	_, found := slices.BinarySearch(r.Similar, file)
	return found
}

func writeReply(w io.Writer, r transferReply) error {
	text, _ := json.Marshal(r) // cannot fail: strings and numbers only
	return writeFrame(w, text)
}

func readReply(from io.Reader) (r transferReply, err error) {
	text, err := readFrame(from, nil, maxHeader)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	return r, err
}

// readOffer reads and validates a snapshot's description.
func readOffer(r io.Reader) (*snapMeta, error) {
	text, err := readFrame(r, nil, maxHeader)
	if err != nil {
		return nil, err
	}
	m, err := decodeMeta(text)
	if err != nil {
		return nil, err
	}
	return m, checkFiles(m.Files)
}

var safeName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,127}$`)

// checkFiles validates a file list from another node.
func checkFiles(files []snapFile) error {
	if len(files) > maxFiles {
		return streamFault("it has too many files")
	}
	seen := map[string]bool{}
	for _, f := range files {
		if !safeName.MatchString(f.Name) || f.Size < 0 || seen[f.Name] {
			return streamFault("it holds a bad file name")
		}
		seen[f.Name] = true
	}
	return nil
}

func writeFrame(w io.Writer, data []byte) error {
	var head [frameHead]byte
	binary.BigEndian.PutUint32(head[0:], uint32(len(data)))
	binary.BigEndian.PutUint32(head[4:], crc32.Checksum(data, castagnoli))
	if _, err := w.Write(head[:]); err != nil {
		return err
	}
	_, err := w.Write(data)
	return err
}

// readFrame reads and verifies a frame of at most limit bytes. It reuses buf.
func readFrame(r io.Reader, buf []byte, limit int64) ([]byte, error) {
	var head [frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:]))
	if n == 0 || n > limit {
		return nil, streamFault("a frame has a bad length")
	}
	buf = slices.Grow(buf[:0], int(n))[:n]
	if _, err := io.ReadFull(r, buf); err != nil {
		return nil, err
	}
	if crc32.Checksum(buf, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return nil, streamFault("a checksum is wrong")
	}
	return buf, nil
}

func hashFile(fs vfs.FS, path string) ([]byte, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return h.Sum(nil), err
}

// idleConn is a connection that fails after transferIdle without traffic.
type idleConn struct{ net.Conn }

// Read implements io.Reader.
func (c idleConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(transferIdle))
	return c.Conn.Read(b)
}

// Write implements io.Writer.
func (c idleConn) Write(b []byte) (n int, err error) {
	for part := range slices.Chunk(b, writeChunkSize) {
		_ = c.SetWriteDeadline(time.Now().Add(transferIdle))
		wrote, err := c.Conn.Write(part)
		if n += wrote; err != nil {
			return n, err
		}
	}
	return n, nil
}
