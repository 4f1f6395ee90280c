package files

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	duties "muster/feature/messaging/duties/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/process/panics"
	"muster/internal/rpc"
	"muster/internal/storage/fileid"
	"muster/router"
	"muster/router/stanza"
)

// The trail: who sent which file to whom, and who fetched it. What happens is gathered for a moment and written to the
// control log at once, so that a file that a whole room fetches costs one entry and not a hundred.

var remembered = config.Duration("files.log", 30*24*time.Hour, 0, 100*365*24*time.Hour, config.Cluster,
	"Retention period for the file transfer log (uploads, recipients and downloads). 0: no log.")

const (
	gatherTime = 2 * time.Second
	maxWaiting = 20_000 // events that wait for the log while it takes none; later ones are lost, and that is logged
	sameFetch  = 10 * time.Minute
	maxSeen    = 20_000          // fetches that are remembered, to recognise the parts of one
	whoTime    = 3 * time.Second // for the nodes to say who is at an address

	whoseQuery rpc.Node[[]string, map[string][]string] = "files.who" // the users at each of some IP addresses
)

// chronicle gathers what happens to files.
type chronicle struct {
	writes  sync.Mutex // held while some is written
	mu      sync.Mutex
	waiting []state.Event
	writing bool
	lost    int
	seen    map[fetch]time.Time
}

// fetch is a file and who fetches it: players and download managers ask for parts.
type fetch struct{ id, from string }

// Stored notes that a client's file has arrived, from a network address. It fails if the upload cannot be recorded.
func (f *Feature) Stored(ctx context.Context, id, from string) error {
	file, ok := state.Get(f.r.State(), id)
	if !ok {
		return nil
	}
	f.note(state.Event{What: state.Stored, File: id, Name: file.Name, Size: file.Size, Owner: file.Owner, Who: file.Owner, From: host(from)})
	return f.recordUpload(context.WithoutCancel(ctx), file, host(from))
}

// Fetched notes that somebody gets a file, or a part of it.
func (f *Feature) Fetched(id, from string) {
	file, ok := state.Get(f.r.State(), id)
	one, now := fetch{id, host(from)}, time.Now()
	c := &f.trail
	c.mu.Lock()
	again := now.Sub(c.seen[one]) < sameFetch
	if c.seen == nil || len(c.seen) >= maxSeen {
		c.seen = map[fetch]time.Time{}
	}
	c.seen[one] = now
	c.mu.Unlock()
	if ok && !again {
		f.note(state.Event{What: state.Fetched, File: id, Name: file.Name, Size: file.Size, Owner: file.Owner, From: one.from})
	}
}

func host(address string) string {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return address
	}
	return at.Addr().Unmap().String()
}

// sent notes the files whose addresses are in what a client sent.
func (f *Feature) sent(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindMessage || p.Type == stanza.TypeError {
		return
	}
	var named []string
	for id := range fileid.Linked(p.Inner) {
		if slices.Contains(named, id) { // clients name it in the text and beside it
			continue
		}

		file, stored := state.Get(c.State(), id)
		if !stored && !f.ours(id) {
			continue
		}

		named = append(named, id)
		event := state.Event{What: state.Sent, File: id, Who: c.User().String(), To: p.To.Bare().String()}
		event.Name, event.Size, event.Owner = file.Name, file.Size, file.Owner
		if c.Session != nil {
			event.From = host(c.Session.Remote)
		}
		f.note(event)
	}
}

func (f *Feature) note(e state.Event) {
	if f.r.Live().Duration(remembered) == 0 && !(e.What == state.Fetched && f.recorder.Active()) {
		return
	}
	e.Time, e.Mark = time.Now(), rand.Uint32()
	c := &f.trail
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.waiting) >= maxWaiting {
		if c.lost++; e.What == state.Fetched && f.covered(e.Owner) {
			f.recorder.Lose(&compliance.Record{Type: compliance.Download, From: e.Owner}, fault.New(fault.Overloaded, "file.trail", "", "too many file transfers are waiting to be logged; try again later"))
		}
		return
	}
	if c.waiting = append(c.waiting, e); !c.writing {
		c.writing = true
		time.AfterFunc(gatherTime, func() { f.write(proposeTime) })
	}
}

// write writes what has gathered; what the log does not take in that time waits for the next one.
func (f *Feature) write(limit time.Duration) {
	f.trail.writes.Lock()
	defer f.trail.writes.Unlock()
	defer panics.Recover(f.logger(), "file_log_panicked", nil)
	c := &f.trail
	c.mu.Lock()
	batch := slices.Clone(c.waiting[:min(len(c.waiting), state.MaxEvents)])
	lost := c.lost
	c.mu.Unlock()
	if len(batch) == 0 {
		return
	}
	f.name(batch)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := f.recordDownloads(ctx, batch)
	if err == nil && f.r.Live().Duration(remembered) > 0 {
		err = f.r.Propose(ctx, state.TrailEntry(batch...))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil || !fault.CodeOf(err).Retryable() {
		c.waiting = append(c.waiting[:0], c.waiting[len(batch):]...)
		c.lost -= lost
	}
	switch {
	case err != nil:
		f.logger().Info("file_log_waits", "events", len(c.waiting), "error", err)
	case lost > 0:
		f.logger().Warn("file_log_incomplete", "events", lost)
	}
	if c.writing = len(c.waiting) > 0 && f.running.Load(); c.writing {
		time.AfterFunc(gatherTime, func() { f.write(proposeTime) })
	}
}

// name finds out who fetched what: an address in a request says nobody's name, but people's clients are logged in from where they fetch.
func (f *Feature) name(events []state.Event) {
	var from []string
	for _, e := range events {
		if e.What == state.Fetched && !slices.Contains(from, e.From) {
			from = append(from, e.From)
		}
	}
	if len(from) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), whoTime)
	defer cancel()
	there := map[string][]string{}
	for _, some := range f.r.CallNodes(ctx, whoseQuery, from) { // order: the names are sorted
		for at, users := range some { // order: likewise
			there[at] = append(there[at], users...)
		}
	}
	for i := range events {
		if e := &events[i]; e.What == state.Fetched {
			e.Who = likely(there[e.From], f.recipients(e.File, events))
		}
	}
}

// likely returns who of the people at an address got a file: who was sent it, or the only one who is there.
func likely(there, recipients []string) string {
	slices.Sort(there)
	there = slices.Compact(there)
	known := slices.DeleteFunc(slices.Clone(there), func(u string) bool { return !slices.Contains(recipients, u) })
	switch {
	case len(known) == 1:
		return known[0]
	case len(there) == 1:
		return there[0]
	}
	return ""
}

// recipients returns whom a file was sent to, as far as the latest events tell.
func (f *Feature) recipients(id string, latest []state.Event) (out []string) {
	take := func(e state.Event) {
		if e.File == id && e.What == state.Sent {
			out = append(out, e.To)
		}
	}
	for _, e := range latest {
		take(e)
	}
	looked := 0
	state.Trail(f.r.State(), func(e state.Event) bool {
		take(e)
		looked++
		return looked < maxListed
	})
	return out
}

// answerWho answers another node that asks whose clients are at some addresses.
func (f *Feature) answerWho(from []string) map[string][]string {
	out := map[string][]string{}
	for _, s := range f.r.SessionList(maxSessions) {
		at := host(s.Remote)
		if u, err := jid.Parse(s.JID); err == nil && slices.Contains(from, at) && !slices.Contains(out[at], u.Bare().String()) {
			out[at] = append(out[at], u.Bare().String())
		}
	}
	return out
}

const maxSessions = 1_000_000 // of a node: all

// forget removes what is older than it may be, on one node of the cluster.
func (f *Feature) forget(ctx context.Context) error {
	before := f.deletionTime().Add(-f.r.Live().Duration(remembered))
	for old, ok := state.Oldest(f.r.State()); ok && old.Before(before); old, ok = state.Oldest(f.r.State()) {
		ctx, cancel := context.WithTimeout(ctx, proposeTime)
		err := f.r.Propose(ctx, state.ForgetEntry(before))
		cancel()
		if err != nil {
			f.logger().Info("file_log_not_shortened", "error", err)
			return err
		}
	}
	return nil
}

// LogQuery says which part of the trail is wanted.
type LogQuery struct {
	User   string `json:"user" label:"User" arg:"" optional:"" account:"any" also:"former,federated,room" help:"JID of a sender or recipient. Omit it to show all users."`
	File   string `json:"file" label:"File ID or URL" audited:"" help:"Show only the file with this ID or download URL."`
	Days   int    `json:"days" label:"Number of days" help:"Number of recent days to show. 0: the whole log."`
	Search string `json:"search" label:"Search text" audited:"" help:"Show only events whose users, file name or IP address contain these words."`
}

// LogLines are what happened, the latest first.
type LogLines struct {
	operation.Sentence
	Events []LogLine `json:"events"`
	operation.Overflow
}

// LogLine is one thing that happened.
type LogLine struct {
	Time time.Time `json:"time"`
	What string    `json:"what"`
	Who  string    `json:"who"`
	To   string    `json:"to"`
	Name string    `json:"name"`
	MB   string    `json:"mb"`
	From string    `json:"from"`
	File string    `json:"file"`
}

// concernsDuty reports whether a recipient is a duty or a conversation with one, which says who has consulted it.
func (f *Feature) concernsDuty(recipient string) bool {
	to, err := jid.Parse(recipient)
	return err == nil && (duties.IsConversation(to) || user.IsDuty(f.r.State(), recipient))
}

// sentToDuties maps each logged file of a conversation with a duty to the latest such recipient.
func (f *Feature) sentToDuties() map[string]string {
	all := map[string]string{}
	state.Trail(f.r.State(), func(e state.Event) bool {
		if e.What == state.Sent && all[e.File] == "" && f.concernsDuty(e.To) {
			all[e.File] = e.To
		}
		return true
	})
	return all
}

func (f *Feature) opLog(ctx context.Context, in *LogQuery) (*LogLines, error) {
	user := ""
	if in.User != "" {
		u, err := jid.Parse(in.User)
		if err != nil {
			return nil, err
		}
		user = u.Bare().String()
	}
	since := time.Time{}
	if in.Days > 0 {
		since = time.Now().AddDate(0, 0, -in.Days)
	}
	var confidential map[string]string
	if !operation.CallerOf(ctx).May(operation.Compliance) {
		confidential = f.sentToDuties()
	}
	out, id := &LogLines{Events: []LogLine{}}, idIn(in.File)
	state.Trail(f.r.State(), func(e state.Event) bool {
		if e.Time.Before(since) {
			return false
		}
		if user != "" && e.Who != user && e.To != user && e.Owner != user || id != "" && !fileid.Matches(e.File, id) {
			return true
		}
		if confidential[e.File] != "" && (e.What != state.Sent || f.concernsDuty(e.To)) { // a download links the asker to the holder
			return true
		}
		if !operation.Matches(in.Search, e.What, e.Who, e.To, e.Name, e.From, fileid.Public(e.File)) {
			return true
		}

		out.More = len(out.Events) == maxListed
		if !out.More {
			out.Events = append(out.Events, LogLine{e.Time.UTC().Truncate(time.Second), e.What, e.Who, e.To, e.Name, megabytes(e.Size), e.From, fileid.Public(e.File)})
		}
		return !out.More
	})
	switch {
	case f.r.Live().Duration(remembered) == 0:
		out.Text = textFilesLogOff.Text()
	case out.More:
		out.Text = textFilesLogCut.Text()
	}
	return out, nil
}
