package http

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	nethttp "net/http"
	"sync/atomic"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// Limits of event streams.
const (
	maxFollowers = 500              // streams of a node at a time
	followFor    = 15 * time.Minute // then the reader connects again, and is asked again who it is
	quietFor     = 15 * time.Second // without an event; then a line says that the stream lives
)

var followers atomic.Int64

// Event is an event of a stream.
type Event = adminapi.Event

type closingKey struct{}

// Follow answers with server-sent events until the reader goes, the server stops, or look fails. look is called at each interval.
func Follow(w nethttp.ResponseWriter, r *nethttp.Request, interval time.Duration, look func(context.Context) ([]Event, error)) error {
	sent := map[string][]byte{}
	var tick *time.Ticker
	defer func() {
		if tick != nil {
			tick.Stop()
		}
	}()
	return Tell(w, r, func(ctx context.Context, _ time.Duration) (news []Event, err error) {
		if tick == nil {
			tick = time.NewTicker(interval)
		} else {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-tick.C:
			}
		}
		events, err := look(ctx)
		for _, e := range events {
			if data, err := json.Marshal(e.Data); err == nil && !bytes.Equal(sent[e.Name], data) {
				sent[e.Name] = data
				news = append(news, Event{Name: e.Name, Data: json.RawMessage(data)})
			}
		}
		return news, err
	})
}

// Tell answers with server-sent events as next has them, until the reader goes, the server stops, or next fails. next
// waits for some, but not much longer than it is told. What it fails with at first is returned; later the reader connects again, and hears why.
func Tell(w nethttp.ResponseWriter, r *nethttp.Request, next func(ctx context.Context, most time.Duration) ([]Event, error)) error {
	if followers.Add(1) > maxFollowers {
		followers.Add(-1)
		return fault.New(fault.Overloaded, "http.follow", r.URL.Path, "this node has too many event streams: poll instead, or use another node")
	}
	defer followers.Add(-1)
	ctx, cancel := context.WithTimeout(r.Context(), followFor)
	defer cancel()
	if closing, ok := r.Context().Value(closingKey{}).(<-chan struct{}); ok { // a test's server has none
		go func() {
			select {
			case <-closing:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	events, err := next(ctx, quietFor)
	if err != nil {
		return err
	}
	rc := nethttp.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // without support the stream ends with the server's own, and the reader connects again
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no")
	_ = rc.Flush() // the reader learns that it is heard, also where there is nothing to tell yet
	for last := time.Now(); err == nil; events, err = next(ctx, quietFor) {
		var out bytes.Buffer
		for _, e := range events {
			if data, err := json.Marshal(e.Data); err == nil {
				fmt.Fprintf(&out, "event: %s\ndata: %s\n\n", e.Name, data)
			}
		}
		if out.Len() == 0 && time.Since(last) >= quietFor {
			out.WriteString(":\n\n")
		}
		if out.Len() == 0 {
			continue
		}
		last = time.Now()
		_ = rc.SetWriteDeadline(last.Add(WriteTime)) // likewise
		if _, err := w.Write(out.Bytes()); err != nil {
			return nil
		}
		if err := rc.Flush(); err != nil {
			return nil
		}
	}
	return nil
}
