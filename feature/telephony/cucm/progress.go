package cucm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/rpc"
)

// Questions to nodes.
const (
	askProgress rpc.Node[rpc.None, progressList] = "sync.progress"
	askWake     rpc.Node[rpc.Flag, rpc.Flag]     = "sync.wake"
)

// progress is what the node that synchronises knows besides the replicated state; the others have the zero value.
type progress struct {
	Name    string    `json:"name"`    // of the call manager; "": that of the settings
	Working bool      `json:"working"` // this node synchronises
	Server  string    `json:"server"`
	Doing   string    `json:"doing"` // "reading people"
	Done    int       `json:"done"`
	Of      int       `json:"of"`      // 0: unknown
	Waits   string    `json:"waits"`   // why the call manager lets it wait
	Read    time.Time `json:"read"`    // when everybody was last read and written
	Success time.Time `json:"success"` // when all was last known to be taken over
	Next    time.Time `json:"next"`
	Error   string    `json:"error"`  // of the last attempt
	Failed  time.Time `json:"failed"` // when that was
	Code    uint8     `json:"code"`
	Since   time.Time `json:"since"`  // when it first failed, if it does
	Unread  string    `json:"unread"` // why people's lines cannot be read, if so
	Homes   string    `json:"homes"`  // what is wrong with the assignment to nodes

	Config     []string  `json:"config,omitempty"`      // problems with service profiles, LDAP hosts and redundancy groups
	Missing    []string  `json:"missing,omitempty"`     // columns and tables that CUCM lacks
	DND        string    `json:"dnd,omitempty"`         // why do not disturb is not written back
	DNDRefused []Problem `json:"dnd_refused,omitempty"` // the latest users for whom CUCM refused it

	Others []progress `json:"others,omitempty"` // of the other call managers, in order of name

	omittedOfUsers, omittedOfConfig omissions // for the alarm
}

// text says in a line what is going on.
func (p progress) text() string {
	switch {
	case p.Waits != "":
		return p.Waits
	case p.Of > 0:
		return fmt.Sprintf("%s: %d of %d", p.Doing, p.Done, p.Of)
	case p.Doing != "":
		return p.Doing
	}
	return p.Error
}

func (f *follower) current() progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.progress
}

func (f *follower) update(fn func(p *progress)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn(&f.progress)
}

// busy notes why the call manager lets it wait, until there is an answer.
func (f *follower) busy(why string) { f.update(func(p *progress) { p.Waits = why }) }

// begins notes what is being done, with how many; 0: unknown.
func (f *follower) begins(what string, of int) {
	f.update(func(p *progress) { p.Doing, p.Done, p.Of, p.Waits = what, 0, of, "" })
}

// step notes how many are done. The call manager's own number is not exact.
func (f *follower) step(done int) {
	f.update(func(p *progress) { p.Done, p.Of, p.Waits = done, max(p.Of, done), "" })
}

func (f *follower) succeeded() {
	f.update(func(p *progress) {
		p.Doing, p.Done, p.Of, p.Waits = "", 0, 0, ""
		p.Success, p.Error, p.Code, p.Since = time.Now(), "", 0, time.Time{}
	})
}

// failed notes why an attempt failed, and returns since when they do.
func (f *follower) failed(err error) (since time.Time) {
	f.update(func(p *progress) {
		p.Doing, p.Done, p.Of, p.Waits = "", 0, 0, ""
		p.Error, p.Code = fault.Public(err), uint8(fault.CodeOf(err))
		p.Failed = time.Now()
		if p.Since.IsZero() {
			p.Since = p.Failed
		}
		since = p.Since
	})
	return since
}

// all returns how it is with each call manager that this node synchronises with, the one of the settings first.
func (f *Feature) all() []progress {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []progress
	for _, one := range f.running { // order: sorted below
		out = append(out, one.current())
	}
	slices.SortFunc(out, func(a, b progress) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// progressList is sent as its first element, with the rest in Others.
type progressList []progress

func (l *progressList) EncodeRPC() []byte {
	if len(*l) == 0 {
		return []byte("{}")
	}
	first := (*l)[0]
	first.Others = (*l)[1:]
	return rpc.Encode(first)
}

func (l *progressList) DecodeRPC(body []byte) error {
	first, err := rpc.Decode[progress](body)
	if first.Working {
		*l = append(progressList{first}, first.Others...)
	}
	return err
}

// wakeUp has this node synchronise at once, if it is the one that does, and reports whether it is.
func (f *Feature) wakeUp(everything rpc.Flag) rpc.Flag {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.running) == 0 {
		return false
	}
	for _, one := range f.running { // order: each by itself
		if everything { // an administrator asked, so rejected credentials get one more attempt
			f.cm.Resume(one.name)
		}
		one.mu.Lock()
		one.everything = one.everything || bool(everything)
		one.mu.Unlock()
		select {
		case one.wake <- struct{}{}:
		default: // somebody else has asked already
		}
	}
	return true
}
