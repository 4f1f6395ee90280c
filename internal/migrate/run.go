package migrate

import (
	"context"
	"hash/fnv"
	"strings"
	"sync"
	"time"

	"muster/internal/fault"
)

// Bounds of sending.
const (
	lanes      = 8  // requests at once
	attempts   = 20 // of a request, while the cluster elects a leader
	retryPause = 500 * time.Millisecond
)

// Caller runs a declared operation. in and out are encoded as JSON.
type Caller func(ctx context.Context, operation string, in, out any) error

// Import is one run over a source.
type Import struct {
	Source *Source
	Call   Caller
	DryRun bool
	Domain func() (string, error) // of the users of an export that names none

	Recreate bool // accounts and rooms that were deleted or renamed after an earlier import

	mu       sync.Mutex
	report   Report
	accounts map[string]bool // of the export, in lower case: whether the cluster accepted them
	rooms    map[string]bool // likewise
}

// Progress returns a copy of the report so far and the percentage of the source that was read. It may be called during Run.
func (im *Import) Progress() (r Report, percent int) {
	im.mu.Lock()
	defer im.mu.Unlock()
	r.Add(im.report...)
	return r, im.Source.percent()
}

// Run imports the source. After an error, Progress tells what was imported until then.
func (im *Import) Run(ctx context.Context) error {
	im.accounts, im.rooms = map[string]bool{}, map[string]bool{}
	im.Source.done.Store(0)
	im.Source.more.Store(0)
	read := map[Format]func(*stream) error{
		XEP0227: im.Source.readPIE, Openfire: im.Source.readOpenfire, Prosody: im.Source.readProsody, Ejabberd: newDump(im.Source).read,
	}[im.Source.Format]
	for _, stage := range stages {
		if err := im.pass(ctx, stage, read); err != nil {
			return err
		}
	}
	im.mu.Lock()
	defer im.mu.Unlock()
	if isXML := im.Source.Format == XEP0227 || im.Source.Format == Openfire; isXML && len(im.accounts) == 0 && len(im.report) > 0 {
		cause := im.report[0].Reasons[0] // without accounts, the report has only unknown elements
		im.report = nil
		return invalid(im.Source.name, "no account was found, so nothing was imported: "+strings.Join(cause.Examples, ", ")+": "+cause.Text)
	}
	return nil
}

// pass reads the source once. The pieces of one owner are sent in order.
func (im *Import) pass(ctx context.Context, stage stage, read func(*stream) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var senders sync.WaitGroup
	var queues [lanes]chan *piece
	for i := range queues {
		queues[i] = make(chan *piece, 1)
		senders.Go(func() {
			for p := range queues[i] {
				if ctx.Err() != nil {
					continue
				}
				if err := im.send(ctx, stage, p); err != nil {
					cancel(err)
				}
			}
		})
	}
	s := &stream{ctx: ctx, stage: stage, domain: im.Domain, skipped: im.skip, pieces: map[string]*piece{}, send: func(p *piece) {
		h := fnv.New32a()
		_, _ = h.Write([]byte(p.owner)) // never fails
		queues[h.Sum32()%lanes] <- p
	}}
	if err := read(s); err != nil {
		cancel(err)
	}
	s.flushAll()
	for _, q := range queues {
		close(q)
	}
	senders.Wait()
	return context.Cause(ctx)
}

func (im *Import) skip(k Kind, n int, example, reason string) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.report.Count(Finding{Kind: k, Result: Skipped, Item: example, Count: n, Reason: reason})
}

// send imports a piece. Its error ends the import.
func (im *Import) send(ctx context.Context, stage stage, p *piece) error {
	owners, kind, operation := im.accounts, Accounts, "user.import"
	in := map[string]any{"user": p.owner, "password": p.password, "xml": p.xml.String()}
	if p.asOf != "" {
		in["as_of"] = p.asOf
	}
	if p.room {
		owners, kind, operation = im.rooms, Rooms, "room.migrate"
		in = map[string]any{"room": p.owner, "definition": p.define, "xml": p.xml.String()}
	}
	if im.DryRun {
		operation += "-check"
	}
	creates, key := stage == accountStage || p.define != "", strings.ToLower(p.owner)
	if im.Recreate && (creates || im.DryRun) {
		in["recreate"] = true
	}
	im.mu.Lock()
	accepted, announced := owners[key]
	im.mu.Unlock()

	var out struct{ Kinds Report }
	refusal := ""
	switch {
	case creates || accepted:
		err := im.Call.Retry(ctx, operation, in, &out)
		if p.room && fault.Is(err, fault.Gone) {
			refusal = strings.TrimPrefix(fault.Public(err), p.owner+": ") + ": to create it again, run `muster user import --recreate`"
		} else if err != nil && !IsRefusal(err) {
			return err
		} else if err != nil {
			refusal = strings.TrimPrefix(fault.Public(err), p.owner+": ")
		}
	case announced:
		refusal = "their " + strings.TrimSuffix(string(kind), "s") + " was skipped"
	case p.room:
		refusal = "the export has no persistent room with this JID"
	default:
		refusal = "the export has no account with this JID"
	}

	im.mu.Lock()
	defer im.mu.Unlock()
	if creates {
		owners[key] = refusal == ""
	}
	im.report.Add(out.Kinds...)
	for k, n := range p.counts {
		if refusal != "" && n > 0 {
			im.report.Count(Finding{Kind: k, Result: Skipped, Item: p.owner, Count: n, Reason: refusal})
		}
	}
	return nil
}

// IsRefusal reports whether an error concerns only one account or room, so that the import continues.
func IsRefusal(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.BadRequest || code == fault.NotAcceptable || code == fault.TooLarge || code == fault.Conflict
}

// Retry runs an operation, and repeats it while the cluster elects a leader.
func (call Caller) Retry(ctx context.Context, operation string, in, out any) error {
	for attempt := 1; ; attempt++ {
		err := call(ctx, operation, in, out)
		if err == nil || attempt == attempts || !fault.CodeOf(err).Retryable() {
			return err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
