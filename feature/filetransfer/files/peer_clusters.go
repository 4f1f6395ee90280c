package files

import (
	"context"
	"io"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/internal/storage/blob"
)

// Peer clusters share IM domains, so a download link may lead a client to a cluster that does not have the file.
// That cluster streams it from the one that does. The link is the authorization on both.

// Mesh reaches the peer clusters.
type Mesh interface {
	rpc.PeerLink
	// BeforeRemove registers fn to refuse the removal of a peer.
	BeforeRemove(fn func(ctx context.Context, peerID string) error)
	// PeerName returns the name of a peer.
	PeerName(peerID string) string
	// MapJID replaces this cluster's service domains by their aliases if outward is set, and else the reverse.
	MapJID(text string, outward bool) string
}

type (
	statRPC = rpc.Peer[string, *meshFile] // nil: the cluster has no file with that ID
	readRPC = rpc.Peer[meshRead, []byte]
)

const (
	statMethod statRPC = "files.stat"
	readMethod readRPC = "files.read"

	// The same for compliance exports: they also serve withdrawn files, and are not downloads.
	statEvidenceMethod statRPC = "files.stat-evidence"
	readEvidenceMethod readRPC = "files.read-evidence"

	meshChunk   = 1 << 20 // bytes of one read
	statTimeout = 10 * time.Second
	maxLookups  = 32 // that a node has under way: anybody can request an unknown ID
)

type meshFile struct {
	Name   string    `json:"name"`
	Type   string    `json:"type"`
	Size   int64     `json:"size"`
	Digest []byte    `json:"digest"`
	Time   time.Time `json:"time"`
}

type meshRead struct {
	ID     string `json:"id"`
	Offset int64  `json:"offset"`
}

// UseMesh lets clients download the files of peer clusters here. Call it before the router starts.
func (f *Feature) UseMesh(m Mesh) {
	f.mesh, f.lookups = m, make(chan struct{}, maxLookups)
	downloads, evidence := meshServer{f, f.findHere, true}, meshServer{f, f.findEvidence, false}
	statMethod.Handle(m, downloads.stat)
	readMethod.Handle(m, downloads.read)
	statEvidenceMethod.Handle(m, evidence.stat)
	readEvidenceMethod.Handle(m, evidence.read)
	claimsMethod.Handle(m, f.answerClaims)
	retractMethod.Handle(m, f.answerRetract)
	usesMethod.Handle(m, f.answerUses)
	linkedMethod.Handle(m, f.answerLinked)
	m.BeforeRemove(f.refuseRemoval)
}

func errNoFile(id string) error {
	return fault.New(fault.NotFound, "file.get", id, "file not found; it may have expired or been deleted")
}

// findOnPeers opens a file that this cluster did not issue, with a pair of methods.
func (f *Feature) findOnPeers(ctx context.Context, id string, stat statRPC, read readRPC) (*blob.Content, error) {
	r, err := f.locateOnPeers(ctx, id, stat, read)
	if err != nil {
		return nil, err
	}
	return &blob.Content{Name: blob.CleanName(r.file.Name), Type: blob.CleanType(r.file.Type), Digest: r.file.Digest, Time: r.file.Time, ReadSeekCloser: r}, nil
}

func (f *Feature) locateOnPeers(ctx context.Context, id string, stat statRPC, read readRPC) (*meshReader, error) {
	if b, err := letters.DecodeString(id); f.mesh == nil || err != nil || len(b) != randomID+markID {
		return nil, errNoFile(id)
	}
	lookup, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	complete, r := false, &meshReader{ctx: ctx, mesh: f.mesh, method: read, id: id}
	select {
	case f.lookups <- struct{}{}:
		defer func() { <-f.lookups }()
		complete = stat.CallAll(lookup, f.mesh, id, func(peerID string, file *meshFile) bool {
			if file != nil && file.Size >= 0 {
				r.peer, r.file = peerID, *file
			}
			return r.peer == ""
		})
	case <-lookup.Done():
	}
	switch {
	case r.peer != "":
		return r, nil
	case complete:
		return nil, errNoFile(id)
	}
	return nil, fault.New(fault.Unavailable, "file.get", id, "the file is not on this cluster, and a peer cluster that may have it cannot deliver it; try again later")
}

// meshServer serves files to peers.
type meshServer struct {
	f      *Feature
	find   func(ctx context.Context, id string) (*blob.Content, error)
	logged bool // as a download
}

func (s meshServer) stat(ctx context.Context, _, id string) (*meshFile, error) {
	content, err := s.find(ctx, id)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer content.Close()
	file, _ := state.Get(s.f.r.State(), id)
	return &meshFile{content.Name, content.Type, file.Size, content.Digest, content.Time}, nil
}

func (s meshServer) read(ctx context.Context, peerID string, q meshRead) ([]byte, error) {
	if q.Offset < 0 {
		return nil, fault.New(fault.BadRequest, string(readMethod), "", "a peer cluster sent a malformed request for an uploaded file; check that both clusters run compatible releases")
	}
	content, err := s.find(ctx, q.ID)
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if _, err := content.Seek(q.Offset, io.SeekStart); err != nil {
		return nil, err
	}
	if s.logged {
		s.f.Fetched(q.ID, "peer cluster "+s.f.mesh.PeerName(peerID))
	}
	return io.ReadAll(io.LimitReader(content, meshChunk))
}

// meshReader reads a peer's file in chunks.
type meshReader struct {
	ctx      context.Context // of the request that it answers
	mesh     Mesh
	method   readRPC
	peer, id string
	file     meshFile

	mu    sync.Mutex // net/http reads multipart ranges on another goroutine
	at    int64
	chunk []byte // from at
}

// Read implements io.Reader.
func (r *meshReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.at >= r.file.Size {
		return 0, io.EOF
	}
	if len(r.chunk) == 0 {
		ctx, cancel := context.WithTimeout(r.ctx, stallTime)
		defer cancel()
		chunk, err := r.method.Call(ctx, r.mesh, r.peer, meshRead{r.id, r.at})
		if err != nil {
			return 0, err
		}
		if len(chunk) == 0 {
			return 0, io.ErrUnexpectedEOF
		}
		r.chunk = chunk[:min(int64(len(chunk)), r.file.Size-r.at)]
	}
	n := copy(p, r.chunk)
	r.chunk, r.at = r.chunk[n:], r.at+int64(n)
	return n, nil
}

// Seek implements io.Seeker.
func (r *meshReader) Seek(offset int64, whence int) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.file.Size
	}
	if offset < 0 {
		return r.at, fault.New(fault.BadRequest, "file.get", r.id, "internal error: a negative offset was requested in a peer cluster's file")
	}
	if offset != r.at {
		r.at, r.chunk = offset, nil
	}
	return offset, nil
}

// Close implements io.Closer.
func (*meshReader) Close() error { return nil }
