package replication

import (
	"bytes"
	"encoding/json"
	"io"

	"muster/internal/fault"
)

// The Raft library passes a snapshot as a stream of bytes. That stream only names the snapshot, whose files are already
// on the disk (DESIGN.md, 26). It consists of a magic string and one frame (transfer_protocol.go).
const (
	snapRefMagic   = "MUSTERS\x01"
	snapRefVersion = 2       // in version 1, the files followed
	maxSnapRef     = 1 << 10 // bytes
)

type snapRef struct {
	Version int    `json:"version"`
	ID      string `json:"id"` // in the store of the node that took the snapshot
}

var errSnapshotInline = fault.New(fault.NotSupported, "replication.snapshot", "",
	"the leader sends snapshots as release 1.5 or earlier does; stop all nodes, install this release on each and start them")

func encodeSnapRef(id string) []byte {
	doc, _ := json.Marshal(snapRef{snapRefVersion, id}) // cannot fail: a string and a number
	b := bytes.NewBufferString(snapRefMagic)
	_ = writeFrame(b, doc) // a Buffer accepts every write
	return b.Bytes()
}

// readSnapRef returns the ID of the snapshot that a stream names.
func readSnapRef(r io.Reader) (id string, err error) {
	magic := make([]byte, len(snapRefMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != snapRefMagic {
		return "", streamFault("it does not begin with a snapshot header")
	}
	doc, err := readFrame(r, nil, maxSnapRef)
	if err != nil {
		return "", err
	}

	var ref snapRef
	if json.Unmarshal(doc, &ref) != nil || ref.Version != snapRefVersion {
		return "", streamFault("its header is malformed, or of an unknown version")
	}
	return ref.ID, nil
}
