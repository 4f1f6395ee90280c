package replication

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// problemSet tracks a node's current health problems and their start times, keyed by cause.
type problemSet struct {
	mu     sync.Mutex
	causes map[string]string
	since  map[string]time.Time
	notify func(reason string) // called with the text of all current problems after each change; may be nil
}

// set records a health problem, using its cause as the key.
func (t *problemSet) set(cause, reason string) { t.change(cause, reason) }

// clear removes the health problem with the given cause.
func (t *problemSet) clear(cause string) { t.change(cause, "") }

func (t *problemSet) change(cause, reason string) {
	t.mu.Lock()
	if t.causes[cause] == reason {
		t.mu.Unlock()
		return
	}
	if t.causes == nil {
		t.causes, t.since = map[string]string{}, map[string]time.Time{}
	}
	if reason == "" {
		delete(t.causes, cause)
		delete(t.since, cause)
	} else {
		if t.causes[cause] == "" {
			t.since[cause] = time.Now()
		}
		t.causes[cause] = reason
	}
	all, _ := t.lockedReason()
	t.mu.Unlock()
	if t.notify != nil {
		t.notify(all)
	}
}

// reason returns the joined texts of all problems and the start time of the oldest.
func (t *problemSet) reason() (string, time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lockedReason()
}

func (t *problemSet) lockedReason() (string, time.Time) {
	var texts []string
	var oldest time.Time
	for cause, text := range t.causes {
		texts = append(texts, text)
		if s := t.since[cause]; oldest.IsZero() || s.Before(oldest) {
			oldest = s
		}
	}
	slices.Sort(texts)
	return strings.Join(texts, "; "), oldest
}
