package bots

import (
	"context"
	"crypto/rand"
	"maps"
	"sync"
	"time"
)

const (
	abandonedFor  = time.Minute // within which an identical request counts as the retry
	disconnectLag = time.Second // by which a retry may overtake the news of its predecessor's disconnection
	maxAbandoned  = 10_000      // requests that a node remembers
)

// abandoned has the idempotency keys of webhook requests whose sender disconnected before the response. Their messages
// are posted anyway. A sender with a timeout below maxWait would otherwise fill the queue with its own retries for good.
type abandoned struct {
	mu   sync.Mutex
	keys map[string]*attempt // by digest of the sender and the text
}

// attempt is a request that is in progress or was abandoned. It is immutable.
type attempt struct {
	key          string
	at           time.Time
	disconnected chan struct{}
}

// wasAbandoned may wait for disconnectLag, unless the attempt is too young to have timed out.
func (t *attempt) wasAbandoned() bool {
	select {
	case <-t.disconnected:
		return time.Since(t.at) <= abandonedFor
	default:
	}
	if time.Since(t.at) < disconnectLag {
		return false
	}
	select {
	case <-t.disconnected:
		return true
	case <-time.After(disconnectLag):
		return false
	}
}

// keyFor returns the key for a request that has none. ctx ends when the sender disconnects; done takes the outcome.
func (a *abandoned) keyFor(ctx context.Context, identity, text string) (key string, done func(error)) {
	request := string(digest(identity + " " + text))
	a.mu.Lock()
	earlier := a.keys[request]
	a.mu.Unlock()
	own := &attempt{rand.Text(), time.Now(), make(chan struct{})}
	stop := context.AfterFunc(ctx, func() { close(own.disconnected) })
	if earlier != nil && earlier.wasAbandoned() {
		own.key = earlier.key
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.keys) < maxAbandoned {
		a.keys[request] = own
	}
	return own.key, func(err error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		switch connected := stop(); {
		case !connected || a.keys[request] != own:
		case err != nil && earlier != nil && own.key == earlier.key: // the sender will retry again
			a.keys[request] = earlier
		default: // the next identical request is a new message
			delete(a.keys, request)
		}
	}
}

func (a *abandoned) expire() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.keys, func(_ string, k *attempt) bool { return time.Since(k.at) > abandonedFor })
}
