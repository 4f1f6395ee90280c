package softphone

import (
	"sync"

	"muster/internal/jid"
)

// maxLane bounds a user's waiting stanzas. A call has a few dozen, most of them ICE candidates.
const maxLane = 512

// lanes runs each user's tasks in order, and those of different users concurrently.
type lanes struct {
	guard func(func())

	mu      sync.Mutex
	waiting map[jid.JID][]func() // has a key while a goroutine works for that user
}

// add returns false if the user's lane is full.
func (l *lanes) add(u jid.JID, task func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	tasks, working := l.waiting[u]
	if len(tasks) >= maxLane {
		return false
	}
	if l.waiting == nil {
		l.waiting = map[jid.JID][]func(){}
	}
	if l.waiting[u] = append(tasks, task); !working {
		go func() {
			for task := l.next(u); task != nil; task = l.next(u) {
				l.guard(task)
			}
		}()
	}
	return true
}

func (l *lanes) next(u jid.JID) func() {
	l.mu.Lock()
	defer l.mu.Unlock()
	tasks := l.waiting[u]
	if len(tasks) == 0 {
		delete(l.waiting, u)
		return nil
	}
	l.waiting[u] = tasks[1:]
	return tasks[0]
}

func (l *lanes) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.waiting) == 0
}
