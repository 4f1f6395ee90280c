package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"muster/internal/process/pause"
)

const (
	transferRetry = time.Second           // delay before retrying an interrupted snapshot transfer
	transferBurst = 20 * time.Millisecond // burst allowance of the rate limit: at most this much idle time is credited to the sender
)

var (
	errRefused   = errors.New("the node refused the snapshot")
	errPinnedLow = errors.New("the snapshot was released because disk space is low")
)

// sending is an outgoing snapshot transfer. It protects its snapshot from deletion. It reconnects after a connection
// failure, and continues even if this node loses leadership.
type sending struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid once done is closed

	g          *Group
	node       uint32
	meta       *snapMeta
	dir        string
	progressed time.Time
	hadSpace   bool // true if the disk had spare space (SpareSpace.ForLog) at some time during this transfer
}

// senders holds a group's outgoing snapshot transfers, which share one bandwidth limit.
type senders struct {
	mu     sync.Mutex
	byNode map[uint32]*sending
	paidTo time.Time // earliest time at which the bandwidth limit allows sending more data
}

// startSending starts sending the latest snapshot to a node. If a transfer to that node is already running, it returns
// that transfer instead.
func (g *Group) startSending(node uint32) *sending {
	all := &g.senders
	all.mu.Lock()
	defer all.mu.Unlock()
	if s := all.byNode[node]; s != nil {
		return s
	}
	s := &sending{done: make(chan struct{}), g: g, node: node, progressed: time.Now()}
	if g.ctx.Err() != nil {
		return s
	}
	ctx, cancel := context.WithCancel(g.ctx)
	s.cancel, all.byNode[node] = cancel, s
	g.done.Go(func() {
		defer close(s.done)
		defer cancel()
		s.err = s.run(ctx)
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.byNode, node)
	})
	return s
}

func (g *Group) stopSending(node uint32) {
	g.senders.mu.Lock()
	defer g.senders.mu.Unlock()
	if s := g.senders.byNode[node]; s != nil {
		s.cancel()
	}
}

// awaitSending waits for a snapshot transfer to end and returns its error. It returns nil if the transfer is still
// running after catchUpPoll.
func (g *Group) awaitSending(s *sending) error {
	select {
	case <-s.done:
		return s.err
	case <-time.After(catchUpPoll):
		return nil
	case <-g.ctx.Done():
		return g.ctx.Err()
	}
}

func (s *sending) run(ctx context.Context) (err error) {
	g := s.g
	if !g.stores(g.snaps.latest().end()) {
		// The log lacks the snapshot's last record, because the snapshot was received or restored. Replication could
		// not continue from such a snapshot once a newer one exists, so take a new snapshot to send.
		_ = g.Snapshot(ctx)
	}
	if s.meta, s.dir, err = g.snaps.find(g.snaps.latest().ID); err != nil {
		return err
	}
	defer g.snaps.release(s.meta.ID)
	g.retention.holdForTransfer(s.node, s.meta.Index)
	var logged time.Time
	for {
		err := s.attempt(ctx)
		switch {
		case err == nil:
			g.cfg.Logger.Info("snapshot_sent", "log", g.cfg.Name, "peer", s.node, "index", s.meta.Index, "bytes", totalSize(s.meta.Files))
			return nil
		case ctx.Err() != nil, errors.Is(err, errRefused), errors.Is(err, errPinnedLow), !g.Lists(s.node), time.Since(s.progressed) >= transferIdleLimit:
			return err
		case !logged.Equal(s.progressed):
			logged = s.progressed
			g.cfg.Logger.Warn("snapshot_interrupted", "log", g.cfg.Name, "peer", s.node, "err", err)
		}
		_ = pause.For(ctx, transferRetry) // the next attempt checks ctx
	}
}

// checkSpace fails the transfer if the disk is filling up and a newer snapshot exists. The snapshot being sent takes
// extra space, because it keeps files on disk that the state store has since replaced.
func (s *sending) checkSpace() error {
	disk := s.g.cfg.Limits().Disk
	switch {
	case disk == nil || disk.ForLog > 0:
		s.hadSpace = true
	case s.meta != s.g.snaps.latest() && (s.hadSpace || disk.ForSnapshot < 0):
		return errPinnedLow
	}
	return nil
}

// attempt opens one connection and sends the parts of the snapshot that the receiver does not have yet.
func (s *sending) attempt(ctx context.Context) error {
	if err := errors.Join(ctx.Err(), s.checkSpace()); err != nil {
		return err
	}
	raw, err := s.g.cfg.Mesh.Dial(ctx, s.node, transferStream(s.g.cfg.Name))
	if err != nil {
		return err
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := idleConn{raw}
	if err := writeFrame(conn, encodeMeta(s.meta)); err != nil {
		return err
	}
	reply, err := readReply(conn)
	switch {
	case err != nil:
		return err
	case reply.Refused != "":
		return fmt.Errorf("%w: %s", errRefused, reply.Refused)
	case !reply.From.within(s.meta.Files):
		return streamFault("the receiver's offset is beyond the end of the snapshot")
	}
	for at := reply.From; at.File < len(s.meta.Files); at = (filePosition{File: at.File + 1}) {
		if err := s.sendFile(ctx, conn, at, reply.isSimilar(at.File)); err != nil {
			return err
		}
	}
	_, err = readReply(conn)
	return err
}

func (s *sending) sendFile(ctx context.Context, conn io.ReadWriter, at filePosition, similar bool) error {
	fs, file := s.g.cfg.FS, s.meta.Files[at.File]
	path := fs.PathJoin(s.dir, file.Name)
	if similar {
		sum, err := hashFile(fs, path)
		if err == nil {
			err = s.sendFrame(ctx, conn, sum)
		}
		if err != nil {
			return err
		}
		if reply, err := readReply(conn); err != nil || reply.Matches {
			return err
		}
	}
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, min(transferFrame, file.Size))
	for offset := at.Offset; offset < file.Size; offset += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), file.Size-offset)]
		if n, err := f.ReadAt(buf, offset); n < len(buf) {
			return errors.Join(io.ErrUnexpectedEOF, err)
		}
		if err := s.sendFrame(ctx, conn, buf); err != nil {
			return err
		}
	}
	return nil
}

func (s *sending) sendFrame(ctx context.Context, w io.Writer, data []byte) error {
	if err := errors.Join(s.checkSpace(), s.g.pace(ctx, s.node, s.meta.Index, len(data))); err != nil {
		return err
	}
	s.progressed = time.Now()
	return writeFrame(w, data)
}

// pace waits until the bandwidth limit allows sending n more bytes of the snapshot taken at index. It also renews the
// request to keep the log records that the receiver needs after that snapshot.
func (g *Group) pace(ctx context.Context, node uint32, index uint64, n int) error {
	g.retention.holdForTransfer(node, index)
	rate := g.cfg.Limits().TransferRate
	if rate == 0 {
		return nil
	}
	all := &g.senders
	all.mu.Lock()
	now := time.Now()
	wait := max(all.paidTo.Sub(now), -transferBurst) + time.Duration(n)*time.Second/time.Duration(max(rate, slowestLink))
	all.paidTo = now.Add(wait)
	all.mu.Unlock()
	if wait <= 0 {
		return nil
	}
	return pause.For(ctx, wait)
}
