package files

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/internal/storage/blob"
	"muster/router"
)

// Between nodes a copy has a name of its own, and HTTP carries it over their links: PUT /COPY?size=N, GET and HEAD /COPY.
// POST /COPY has the node verify or fetch its replica, and POST /survey has it register the replicas on its disk.
// POST /check has it look for the replicas that it should have. DELETE /COPY withdraws the replica of a refused upload.

const (
	stallTime  = 20 * time.Second       // for another node to take or give the next piece
	syncTime   = 2 * time.Minute        // for another node's disk to have all of a file
	lookStep   = 200 * time.Millisecond // between looks whether a node is still up
	digestHead = "Digest"               // SHA-256 in hexadecimal, in the answer to a PUT and in a GET

	sizeHead = "File-Size" // in a GET, since the node may not have the row yet

	checkPath   = "check"
	surveyPath  = "survey"
	surveyTime  = time.Hour // for another node to survey its disk
	slowestCopy = 128 << 10 // bytes per second below which a node's verification or fetch is given up
	succeeded   = "ok"      // body of the answer to a POST; any other is an error text
)

var errNoAnswer = fault.New(fault.Unavailable, "file.peer", "", "the node or its file service does not respond; check the node with muster status")

// newPeers returns the client that reaches other nodes: the host of an address is a node's id.
func newPeers(dial func(ctx context.Context, node uint32) (net.Conn, error)) *http.Client {
	return &http.Client{Transport: &http.Transport{
		DisableCompression: true, MaxIdleConnsPerHost: 4, IdleConnTimeout: 30 * time.Second, ResponseHeaderTimeout: syncTime, WriteBufferSize: 64 << 10, ReadBufferSize: 64 << 10,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			node, err := strconv.ParseUint(host, 10, 32)
			if err != nil {
				return nil, err
			}
			conn, err := dial(ctx, uint32(node))
			if err != nil {
				return nil, err
			}
			return impatient{conn}, nil
		},
	}}
}

// impatient is a connection whose other end must take what is written within stallTime.
type impatient struct{ net.Conn }

func (c impatient) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

func addressOf(node uint32, name string) string { return fmt.Sprintf("http://%d/%s", node, name) }

// give sends a replica to another node and returns the digest that the node computed. It closes body.
func (f *Feature) give(ctx context.Context, node uint32, body io.ReadCloser, file state.File) ([]byte, error) {
	ctx, cancel := f.whileUp(ctx, node)
	defer cancel()
	defer body.Close()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, addressOf(node, file.Copy)+"?size="+strconv.FormatInt(file.Size, 10), body)
	if err != nil {
		return nil, err
	}
	res, err := f.peers.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusCreated {
		why, _ := io.ReadAll(io.LimitReader(res.Body, 1024))
		return nil, errors.New(res.Status + ": " + strings.TrimSpace(string(why)))
	}
	return hex.DecodeString(res.Header.Get(digestHead))
}

// whileUp returns a context that ends when the log says that a node is down.
func (f *Feature) whileUp(ctx context.Context, node uint32) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		tick := time.NewTicker(lookStep)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if n, ok := cluster.NodeByID(f.r.State(), node); !ok || !n.Up {
					cancel()
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, cancel
}

// post asks another node to do long work. The response header comes at once and the outcome in the body.
func (f *Feature) post(ctx context.Context, node uint32, name string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ctx, stop := f.whileUp(ctx, node)
	defer stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, addressOf(node, name), nil)
	if err != nil {
		return err
	}
	req.Header["Idempotency-Key"] = nil // lets the transport retry after a stale connection
	res, err := f.peers.Do(req)
	if err != nil {
		return errNoAnswer
	}
	defer res.Body.Close()
	outcome, err := io.ReadAll(io.LimitReader(res.Body, 1024))
	switch {
	case err != nil || res.StatusCode != http.StatusOK:
		return errNoAnswer
	case string(outcome) != succeeded:
		return fault.New(fault.Unavailable, "file.peer", "", string(outcome))
	}
	return nil
}

// ensure returns nil once a node has a verified replica of a file.
func (f *Feature) ensure(ctx context.Context, node uint32, file state.File) error {
	if node == f.r.Node() {
		return f.repair(ctx, file)
	}
	return f.post(ctx, node, file.Copy, syncTime+time.Duration(file.Size/slowestCopy)*time.Second)
}

// withdraw deletes the other nodes' replicas of an upload that was refused. Those that it misses expire as orphans.
func (f *Feature) withdraw(file state.File) {
	ctx, cancel := context.WithTimeout(context.Background(), askTime)
	defer cancel()
	for _, node := range file.Holders {
		req, err := http.NewRequestWithContext(ctx, http.MethodDelete, addressOf(node, file.Copy), nil)
		if err != nil || node == f.r.Node() {
			continue
		}
		if res, err := f.peers.Do(req); err == nil {
			_ = res.Body.Close()
		}
	}
}

// surveyAt has a node register the replicas on its disk. On failure, its periodic survey remains.
func (f *Feature) surveyAt(ctx context.Context, node uint32) {
	var err error
	if node == f.r.Node() {
		err = f.survey(ctx)
	} else {
		err = f.post(ctx, node, surveyPath, surveyTime)
	}
	if err != nil {
		f.logger().Info("files_not_listed", "node", node, "error", err)
	}
}

// has reports whether a node has a replica that is not known to be damaged.
func (f *Feature) has(ctx context.Context, node uint32, file state.File) bool {
	if node == f.r.Node() {
		return f.hasHere(file)
	}
	ctx, cancel := context.WithTimeout(ctx, stallTime)
	defer cancel()
	ctx, stop := f.whileUp(ctx, node)
	defer stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, addressOf(node, file.Copy), nil)
	if err != nil {
		return false
	}
	res, err := f.peers.Do(req)
	if err != nil {
		return false
	}
	_ = res.Body.Close()
	return res.StatusCode == http.StatusOK && res.ContentLength == file.Size
}

// take opens another node's copy from an offset on. The reader ends with an error when nothing comes for stallTime.
func (f *Feature) take(ctx context.Context, node uint32, file state.File, from int64) (io.ReadCloser, error) {
	ctx, cancel := f.whileUp(ctx, node)
	alarm := time.AfterFunc(stallTime, cancel)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, addressOf(node, file.Copy), nil)
	if err == nil {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", from))
		req.Header.Set(digestHead, hex.EncodeToString(file.Digest))
		req.Header.Set(sizeHead, strconv.FormatInt(file.Size, 10))
		var res *http.Response
		if res, err = f.peers.Do(req); err == nil {
			if res.StatusCode == http.StatusPartialContent && res.ContentLength == file.Size-from {
				return &patient{res.Body, alarm, cancel}, nil
			}
			_ = res.Body.Close()
			err = fault.New(fault.NotFound, "file.take", file.ID, "node "+strconv.Itoa(int(node))+" does not have the file")
		}
	}
	alarm.Stop()
	cancel()
	return nil, err
}

type patient struct {
	io.ReadCloser
	alarm  *time.Timer
	cancel context.CancelFunc
}

func (p *patient) Read(b []byte) (int, error) {
	p.alarm.Reset(stallTime)
	n, err := p.ReadCloser.Read(b)
	p.alarm.Stop() // whoever reads may take its time with it
	return n, err
}

func (p *patient) Close() error {
	p.alarm.Stop()
	p.cancel()
	return p.ReadCloser.Close()
}

// serve answers other nodes until theirs and this one's connections end.
func (f *Feature) serve() {
	server := &http.Server{Handler: http.HandlerFunc(f.answer), ReadHeaderTimeout: time.Minute, IdleTimeout: time.Minute}
	err := server.Serve(accepting{f.means.Listen()})
	f.logger().Debug("file_links_closed", "error", err)
}

// accepting is a Listener of the standard library's kind.
type accepting struct{ router.Listener }

func (a accepting) Accept() (net.Conn, error) {
	conn, _, err := a.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return impatient{conn}, nil
}

func (a accepting) Addr() net.Addr { return &net.UnixAddr{Name: "files"} }

func (f *Feature) answer(w http.ResponseWriter, r *http.Request) {
	defer panics.Recover(f.logger(), "file_link_panicked", func(error) { panic(http.ErrAbortHandler) })
	shelf, name := f.shelf.Load(), strings.TrimPrefix(r.URL.Path, "/")
	if shelf == nil || !f.running.Load() {
		http.Error(w, "the file service is not running on this node", http.StatusServiceUnavailable)
		return
	}
	if id, ok := strings.CutPrefix(name, partPath); ok && (r.Method == http.MethodHead || r.Method == http.MethodPatch) {
		f.answerPart(w, r, id)
		return
	}
	switch r.Method {
	case http.MethodPut:
		f.keepCopy(w, r, shelf, name)
	case http.MethodGet:
		f.sendCopy(w, r, shelf, name)
	case http.MethodHead:
		if row, ok := f.fileOf(name); ok && !f.hasHere(row) {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		file, err := shelf.Open(name)
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		defer file.Close()
		if w.Header().Set("Content-Length", strconv.FormatInt(file.Size(), 10)); shelf.Damaged(name) {
			w.WriteHeader(http.StatusNotFound)
		}
	case http.MethodDelete:
		if _, acknowledged := f.fileOf(name); !acknowledged {
			_ = shelf.Remove(name) // else it expires as an orphan
		}
	case http.MethodPost:
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush() // else the caller times out
		outcome := succeeded
		if err := f.answerPost(r.Context(), name); err != nil {
			outcome = words(err)
		}
		_, _ = io.WriteString(w, outcome) // the caller sees a broken connection
	default:
		http.Error(w, "", http.StatusMethodNotAllowed)
	}
}

func (f *Feature) answerPost(ctx context.Context, name string) error {
	switch name {
	case surveyPath:
		return f.survey(ctx)
	case checkPath:
		return f.checkDisk(ctx)
	}
	file, ok := f.awaitRow(ctx, idOf(name))
	if !ok || file.Copy != name {
		return fault.New(fault.NotFound, "file.replicate", name, "the node does not know this uploaded file; it was deleted, or has not been replicated there yet")
	}
	return f.repair(ctx, file)
}

// sendCopy serves verified content. At a damaged block the response ends early, and the other node continues elsewhere.
func (f *Feature) sendCopy(w http.ResponseWriter, r *http.Request, shelf *blob.Shelf, name string) {
	ref := blob.Ref{Name: name}
	if file, ok := f.fileOf(name); ok {
		ref = refOf(file)
	} else {
		ref.Digest, _ = hex.DecodeString(r.Header.Get(digestHead)) // checked below
		ref.Size, _ = strconv.ParseInt(r.Header.Get(sizeHead), 10, 64)
	}
	content, err := shelf.Read(ref)
	if err != nil {
		http.Error(w, fault.Public(err), http.StatusNotFound)
		return
	}
	defer content.Close()
	if len(ref.Digest) != sha256.Size {
		http.Error(w, "the node does not know this uploaded file; it was deleted, or has not been replicated there yet", http.StatusNotFound)
		return
	}
	w.Header().Set("Content-Type", blob.Unknown)
	http.ServeContent(w, r, "", time.Time{}, content)
}

func (f *Feature) keepCopy(w http.ResponseWriter, r *http.Request, shelf *blob.Shelf, name string) {
	size, err := strconv.ParseInt(queryOf(r.URL, "size"), 10, 64)
	if err != nil || size < 0 {
		http.Error(w, "the size is missing", http.StatusBadRequest)
		return
	}
	f.mu.Lock()
	f.dropRest(idOf(name)) // it begins anew
	f.mu.Unlock()
	draft, err := shelf.Begin(name, size)
	if err != nil {
		f.count.full()
		http.Error(w, fault.Public(err), http.StatusInsufficientStorage)
		return
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{draft}, r.Body, make([]byte, piece))
	if fault.CodeOf(err) == fault.Internal { // the connection's word, not the disk's: the other node may be dead
		f.keepRest(name, draft)
		http.Error(w, "the file transfer between nodes was interrupted", http.StatusBadRequest)
		return
	}
	defer draft.Abort()
	if err != nil {
		http.Error(w, fault.Public(err), http.StatusBadRequest)
		return
	}
	digest, err := draft.Finish()
	if err != nil {
		http.Error(w, fault.Public(err), http.StatusInsufficientStorage)
		return
	}
	w.Header().Set(digestHead, hex.EncodeToString(digest))
	w.WriteHeader(http.StatusCreated)
}

func queryOf(u *url.URL, name string) string { return u.Query().Get(name) }
