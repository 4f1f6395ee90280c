package files

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/feature/files/state"
	"muster/fsm/cluster"
	"muster/internal/blob"
	"muster/internal/fault"
)

// Between nodes a copy has a name of its own, and HTTP carries it over their links: PUT /COPY?size=N, GET and HEAD /COPY.

const (
	stallTime  = 20 * time.Second // for another node to take or give the next piece
	syncTime   = 2 * time.Minute  // for another node's disk to have all of a file
	lookStep   = time.Second      // between looks whether a node is still up
	digestHead = "Digest"         // SHA-256 in hexadecimal, in the answer to a PUT
)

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

// others returns the other nodes that are up and know files, in the order in which they are to take a copy.
func (f *Feature) others(name string) []uint32 {
	var all []cluster.Node
	kind := state.Since()
	for _, n := range cluster.Nodes(f.r.State()) {
		if n.Up && n.ID != f.r.Node() && n.NewestVersion >= kind {
			all = append(all, n)
		}
	}
	return rank(name, all)
}

// rank orders nodes for a name, each name in another way.
func rank(name string, nodes []cluster.Node) (ids []uint32) {
	for len(nodes) > 0 {
		seats := cluster.SeatsOf(nodes)
		home, ok := seats.Home(name)
		if !ok {
			break
		}
		ids = append(ids, home.Node)
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(n cluster.Node) bool { return n.ID == home.Node })
	}
	return ids
}

// held says that a node has a copy, or whether the bucket has the file.
type held struct {
	node   uint32 // 0: none has
	digest []byte
	err    error // of the bucket
}

// second gives another node a copy of a file that is still arriving. If one fails, the next one gets it from the start.
func (f *Feature) second(ctx context.Context, draft *blob.Draft, file state.File) held {
	for _, node := range f.others(file.Copy) {
		digest, err := f.give(ctx, node, draft, file)
		if err == nil {
			return held{node: node, digest: digest}
		}
		if ctx.Err() != nil {
			break
		}
		f.logger().Warn("file_copy_failed", "file", file.ID, "node", node, "error", err)
	}
	return held{}
}

func (f *Feature) give(ctx context.Context, node uint32, draft *blob.Draft, file state.File) ([]byte, error) {
	ctx, cancel := f.whileUp(ctx, node)
	defer cancel()
	body := draft.Follow()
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

// has reports whether another node has a copy.
func (f *Feature) has(ctx context.Context, node uint32, file state.File) bool {
	ctx, cancel := context.WithTimeout(ctx, stallTime)
	defer cancel()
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
type accepting struct{ Listener }

func (a accepting) Accept() (net.Conn, error) {
	conn, _, err := a.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return impatient{conn}, nil
}

func (a accepting) Addr() net.Addr { return &net.UnixAddr{Name: "files"} }

func (f *Feature) answer(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			if v != http.ErrAbortHandler {
				f.logger().Error("file_link_panicked", "panic", v, "stack", string(debug.Stack()))
			}
			panic(http.ErrAbortHandler)
		}
	}()
	shelf, name := f.shelf.Load(), strings.TrimPrefix(r.URL.Path, "/")
	if shelf == nil || !f.running.Load() {
		http.Error(w, "files are not served here now", http.StatusServiceUnavailable)
		return
	}
	if id, ok := strings.CutPrefix(name, partPath); ok && (r.Method == http.MethodHead || r.Method == http.MethodPatch) {
		f.answerPart(w, r, id)
		return
	}
	switch r.Method {
	case http.MethodPut:
		f.keepCopy(w, r, shelf, name)
	case http.MethodGet, http.MethodHead:
		file, err := shelf.Open(name)
		if err != nil {
			http.Error(w, fault.Public(err), http.StatusNotFound)
			return
		}
		defer file.Close()
		w.Header().Set("Content-Type", blob.Unknown)
		http.ServeContent(w, r, "", time.Time{}, file)
	default:
		http.Error(w, "", http.StatusMethodNotAllowed)
	}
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
		http.Error(w, "the copy broke off", http.StatusBadRequest)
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
