package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
)

// assignKeys starts the keys that are new, wakes those that remain, and stops the others.
func (r *Runner) assignKeys(ctx context.Context, e *entry) {
	wanted, lastSuccess := e.Keys(), e.summary().LastSuccess
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, k := range e.keys {
		if _, ok := wanted[key]; ok {
			k.Wake.Send()
			continue
		}
		k.cancel()
		delete(e.keys, key)
	}
	for key, j := range wanted {
		if e.keys[key] == nil {
			// Until its first success, a key keeps the job's last success from advancing.
			k := &entry{Job: j, status: Status{Name: j.Name, Running: true, OwnAlarm: j.OwnAlarm, LastSuccess: lastSuccess}}
			k.Name, k.Wake = e.Name, NewSignal()
			r.startKey(ctx, e, key, k)
		}
	}
}

// startKey runs k once the key's previous goroutine has exited. The caller holds e.mu.
func (r *Runner) startKey(ctx context.Context, e *entry, key string, k *entry) {
	var listed context.Context
	listed, k.cancel = context.WithCancel(ctx)
	previous, ended := e.keyEnded[key], make(chan struct{})
	e.keys[key], e.keyEnded[key] = k, ended
	e.keyWorkers.Go(func() {
		defer close(ended)
		if previous != nil {
			<-previous
		}
		r.repeat(listed, ctx, k)
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.keyEnded[key] == ended {
			delete(e.keyEnded, key)
		}
	})
}

// dropKeys waits for the steps of a job whose context has ended, and deletes its keys.
func (e *entry) dropKeys() {
	e.keyWorkers.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.keys)
}

// summary returns a job's status. A job with keys is only as healthy as its worst key.
func (e *entry) summary() Status {
	e.mu.Lock()
	s, keys := e.status, slices.Collect(maps.Values(e.keys))
	e.mu.Unlock()
	for i, key := range keys {
		k := key.summary()
		s.Held = s.Held || k.Held
		if i == 0 || k.LastSuccess.Before(s.LastSuccess) {
			s.LastSuccess = k.LastSuccess
		}
		if s.FailingSince.IsZero() && k.LastFailure.After(s.LastFailure) {
			s.LastFailure, s.LastError = k.LastFailure, k.LastError
		}
		if !k.FailingSince.IsZero() {
			s.FailingKeys = append(s.FailingKeys, k)
		}
	}
	slices.SortFunc(s.FailingKeys, func(a, b Status) int {
		return cmp.Or(a.FailingSince.Compare(b.FailingSince), strings.Compare(a.Name, b.Name))
	})
	if len(s.FailingKeys) > 0 {
		s.FailingSince, s.LastError = s.FailingKeys[0].FailingSince, s.FailingKeys[0].LastError
	}
	return s
}

// KeyStatus returns the status of one key of a job. It is the zero Status unless this node runs that key.
func (r *Runner) KeyStatus(job, key string) Status {
	e := r.find(job)
	if e == nil {
		return Status{}
	}
	e.mu.Lock()
	k := e.keys[key]
	e.mu.Unlock()
	if k == nil {
		return Status{}
	}
	return k.summary()
}
