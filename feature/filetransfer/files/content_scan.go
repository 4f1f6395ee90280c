package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"muster/feature/filetransfer/files/state"
	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/process/panics"
	"muster/internal/security/tlspolicy"
	"muster/router"
	"muster/router/stanza"
)

// The check: a program of the administrators', such as a virus scanner behind HTTP, says of each file whether people may
// have it. Nobody gets a file before that. It is asked over HTTP and is no command that the server runs: whoever may
// change a setting, or steals such an account, could run programs on all nodes otherwise.

var (
	checkAt = config.String("files.check", "", checkCheck, config.Cluster,
		"URL of a content scanner, such as an antivirus service, that must approve each upload before it can be downloaded: https://scanner.example.com/check. Empty: no scanning.")
	checkTime = config.Duration("files.check_time", 2*time.Minute, 10*time.Second, time.Hour, config.Cluster,
		"Timeout for the content scanner's verdict on one file, including retries.")
	checkNeeded = config.Bool("files.check_required", true, config.Cluster,
		"Whether a file is quarantined if the content scanner gives no verdict within files.check_time. false: it is released unscanned.")
)

func checkCheck(text string) error {
	if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
		return errors.New("must be an address as https://scanner.example.com/check")
	}
	return nil
}

const (
	senderWaits   = 20 * time.Second       // for the verdict, before the sender is told that the file has arrived
	receiverWaits = 10 * time.Second       // for the same, before a receiver is told to come back
	verdictStep   = 100 * time.Millisecond // between looks for it
	checkPause    = 2 * time.Second        // between questions to a service that does not answer
	maxAnswer     = 300                    // bytes of a service's reason
	leftAlone     = 30 * time.Second       // after which a file that waits is another node's to ask about, when its own may have died
	refusedTime   = 7 * 24 * time.Hour     // for which a refused file is kept, for administrators to look at and release
)

// verdict is what a service said.
type verdict struct {
	good   bool
	reason string
}

// judge asks about a file until there is an answer or the time for it is over, and writes down what follows.
func (f *Feature) judge(ctx context.Context, file state.File) (verdict, error) {
	limit := f.r.Live().Duration(checkTime)
	asking, cancel := context.WithDeadline(ctx, file.Time.Add(limit))
	defer cancel()
	v, err := f.ask(asking, file)
	for err != nil && asking.Err() == nil {
		f.logger().Warn("file_not_judged", "file", file.ID, "error", err)
		select {
		case <-time.After(checkPause):
			v, err = f.ask(asking, file)
		case <-asking.Done():
		}
	}
	if err != nil && ctx.Err() != nil {
		return v, ctx.Err() // this node stops: another one asks
	}
	if err != nil {
		f.count.unjudged()
		v = verdict{good: !f.r.Live().Bool(checkNeeded), reason: "the content scan timed out"}
	}
	now, word := state.Good, ""
	if !v.good {
		now, word = state.Refused, v.reason
		f.note(state.Event{What: state.Held, File: file.ID, Name: file.Name, Size: file.Size, Owner: file.Owner, Who: file.Owner, From: host(operation.CallerOf(ctx).From)})
	}
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), proposeTime)
	defer cancel()
	return v, f.r.Propose(ctx, state.JudgeEntry(file.ID, now, word))
}

// ask sends the file to the service.
func (f *Feature) ask(ctx context.Context, file state.File) (verdict, error) {
	at := f.r.Live().String(checkAt)
	if at == "" {
		return verdict{good: true}, nil // turned off meanwhile
	}
	content := &reader{f: f, ctx: ctx, file: file}
	defer content.Close()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, at, io.NopCloser(content))
	if err != nil {
		return verdict{}, err
	}
	q.ContentLength = file.Size
	if file.Size == 0 {
		q.Body = http.NoBody
	}
	for name, value := range map[string]string{"Content-Type": "application/octet-stream", "Muster-File": file.ID, "Muster-Name": url.PathEscape(file.Name),
		"Muster-Type": url.PathEscape(file.Type), "Muster-Sender": url.PathEscape(file.Owner), "Muster-Sha256": fmt.Sprintf("%x", file.Digest)} {
		q.Header.Set(name, value)
	}
	a, err := f.checker.Do(q)
	if err != nil {
		return verdict{}, err
	}
	defer a.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(a.Body, maxAnswer)) // what came of it
	switch a.StatusCode {
	case http.StatusOK, http.StatusNoContent:
		return verdict{good: true}, nil
	case http.StatusForbidden, http.StatusNotAcceptable, http.StatusUnprocessableEntity:
		return verdict{reason: firstLine(string(text))}, nil
	}
	return verdict{}, fault.New(fault.Unavailable, "file.check", at, "the content scanner answered "+a.Status+"; check files.check and the scanner's log")
}

// newChecker returns the content scanner's client, which uses no proxy and follows no redirect.
func newChecker(policy *tlspolicy.Policy) *http.Client {
	return &http.Client{
		Transport: policy.Transport(tlspolicy.Link{}, &http.Transport{
			ResponseHeaderTimeout: time.Hour,
			TLSHandshakeTimeout:   10 * time.Second,
			IdleConnTimeout:       time.Minute,
			MaxConnsPerHost:       8,
			ForceAttemptHTTP2:     true,
		}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func firstLine(text string) string {
	text, _, _ = strings.Cut(strings.TrimSpace(text), "\n")
	text = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, strings.ToValidUTF8(text, ""))
	if text == "" {
		return "rejected by the content scanner"
	}
	return text
}

// settle has a new file judged. A sender whose file is refused soon hears it at once, else by a message.
func (f *Feature) settle(ctx context.Context, file state.File) error {
	type outcome struct {
		v   verdict
		err error
	}
	done, told := make(chan outcome, 1), make(chan struct{})
	file.Time = time.Now()
	go func() {
		defer panics.Recover(f.logger(), "file_check_panicked", nil, "file", file.ID) // another node asks again
		v, err := f.judge(context.WithoutCancel(ctx), file)
		done <- outcome{v, err}
		select {
		case <-told:
			f.tell(file, v)
		case <-time.After(senderWaits): // it was heard
		}
	}()
	select {
	case o := <-done:
		if o.err == nil && !o.v.good {
			return refusal(file.ID, o.v.reason)
		}
	case <-time.After(senderWaits):
		close(told)
	}
	return nil
}

func refusal(id, reason string) error {
	return fault.New(fault.Forbidden, "file.check", id, "this file is quarantined: "+reason)
}

// tell writes to a sender whose file was refused after it had been told that it has arrived.
func (f *Feature) tell(file state.File, v verdict) {
	owner, err := jid.Parse(file.Owner)
	if err != nil || v.good {
		return
	}
	from, _ := jid.New("", "upload."+owner.Domain, "")
	text := fmt.Sprintf("Your file %q was quarantined and cannot be downloaded: %s.", file.Name, strings.TrimSuffix(v.reason, "."))
	f.r.RoutePacket(stanza.WithInner(stanza.KindMessage, stanza.TypeNormal, "", from, owner, stanza.NewBuilder("").TextElement("body", "", text).Bytes()))
}

// judged waits for a file's verdict for a moment. The fault says why its receiver cannot have it, now or ever.
func (f *Feature) judged(ctx context.Context, file state.File) error {
	for late := time.Now().Add(receiverWaits); file.Verdict == state.Awaited && time.Now().Before(late) && ctx.Err() == nil; {
		time.Sleep(verdictStep)
		file, _ = state.Get(f.r.State(), file.ID)
	}
	switch file.Verdict {
	case state.Awaited:
		return fault.New(fault.Unavailable, "file.get", file.ID, "this file is being scanned; try again in a moment")
	case state.Refused:
		return refusal(file.ID, file.Reason)
	}
	return nil
}

// scheduleRescans declares the job that scans the files whose node may have died during their scan. A scan can take
// minutes, so it does not share a job with the expiry.
func (f *Feature) scheduleRescans(reg *router.Registry) {
	var searching time.Duration // the latest search of all rows took
	reg.Schedule(router.Job{Name: "files/rescan", Every: tendEvery,
		Pause: func(time.Duration) time.Duration { return max(tendEvery, tendShare*searching) },
		Step: func(ctx context.Context) (bool, error) {
			begun := time.Now()
			abandoned := f.abandonedScans(ctx)
			searching = time.Since(begun)

			for _, file := range abandoned {
				file.Time = time.Now()
				if v, err := f.judge(ctx, file); err == nil {
					f.tell(file, v)
				}
			}
			return false, nil
		}})
}

func (f *Feature) abandonedScans(ctx context.Context) (all []state.File) {
	after := leftAlone + f.r.Live().Duration(checkTime)
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Verdict == state.Awaited && time.Since(file.Time).Abs() > after {
			all = append(all, file)
		}
		return ctx.Err() == nil
	})
	return all
}

// dropRefused deletes the files that were refused long ago.
func (f *Feature) dropRefused(ctx context.Context, peers *claims) error {
	old := f.newDeletion()
	state.Each(f.r.State(), "", func(file state.File) bool {
		if file.Verdict == state.Refused && old.guard.Now().Sub(file.Time) > refusedTime && !file.Orphan {
			old.add(file, compliance.Removal)
		}
		return ctx.Err() == nil
	})
	old.decide(ctx, peers)
	err := old.commit(ctx)
	if err != nil {
		f.logger().Info("refused_files_not_removed", "files", len(old.remove), "error", err)
	}
	return err
}

func (f *Feature) opRelease(ctx context.Context, in *Which) (*Shown, error) {
	file, ok := f.lookup(in.File)
	switch {
	case !ok:
		return nil, noSuchFile("file.release", in.File)
	case file.Verdict == state.Good:
		return nil, fault.New(fault.Conflict, "file.release", in.File, "this file is not quarantined")
	}
	if err := f.r.Propose(ctx, state.JudgeEntry(file.ID, state.Good, "")); err != nil {
		return nil, err
	}
	return f.opShow(ctx, in)
}
