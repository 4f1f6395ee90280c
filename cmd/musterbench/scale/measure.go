package scale

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

const mebibyte = 1 << 20

// reading holds the cumulative counters at a phase boundary, and the peak RSS since the previous one.
type reading struct {
	time                     time.Time
	messages                 int
	controlTerm, messageTerm uint64
	clients                  poolStatus
	nodes                    []NodeUsage
}

func (r *run) read(ctx context.Context) (reading, error) {
	_, _, termErr := r.cluster.replication(context.WithoutCancel(ctx))
	if termErr != nil {
		r.logf("cannot read the Raft terms; changes may be counted late or not at all: %v", termErr)
	}
	err := r.poll(request{Reset: true, Attendance: true})
	now := reading{time: time.Now(), messages: r.chatters.ledger.Count(), clients: r.clients,
		controlTerm: r.cluster.controlTerm, messageTerm: r.cluster.messageTerm}
	for _, n := range r.cluster.nodes {
		now.nodes = append(now.nodes, NodeUsage{Name: n.Name, CPU: r.cluster.cpu(n).Seconds(), PeakRSS: n.peakRSS.Reset() / mebibyte})
	}
	return now, err
}

// measure runs the steps of a phase, observes for the hold time, and waits for the phase's messages and for a healthy
// cluster. The phase is reported even if it fails.
func (r *run) measure(ctx context.Context, name string, hold time.Duration, steps ...func(context.Context) error) (err error) {
	r.logf("== %s", name)
	before := r.last
	r.unprofiled = name
	steps = append(steps,
		func(ctx context.Context) error { return r.observe(ctx, hold) },
		func(ctx context.Context) error { return r.drain(ctx, before.messages) },
		func(ctx context.Context) error { return r.awaitOnline(ctx, r.started) },
		r.awaitHealthy)
	for _, step := range steps {
		if err = step(ctx); err != nil {
			break
		}
	}
	after, readErr := r.read(ctx)
	r.last = after
	p := between(name, before, after)
	p.chatPaused = r.chatters.chatPaused.Load()
	r.report.Phases = append(r.report.Phases, p)
	m := summarize(r.chatters.ledger, before.messages, after.messages)
	r.logf("%s: %.1f s, clients back after %.1f s, longest offline %.1f s, slowest message %.0f ms, %d bounced, terms +%d/+%d, %.1f CPU s",
		name, p.Seconds, p.ClientsBack, p.LongestOffline, m.Slowest, m.Bounced, p.ControlTerms, p.MessageTerms, p.CPU)
	if p.FailedAttempts > 0 {
		r.logf("%d connection attempts failed, for example: %s", p.FailedAttempts, after.clients.LastError)
	}
	if r.Profile > 0 && readErr == nil { // the next phase begins when the profile has ended
		r.profiles.Wait()
		r.last, readErr = r.read(ctx)
	}
	if err = cmp.Or(err, readErr); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func between(name string, before, after reading) Phase {
	p := Phase{
		Name: name, Start: before.time, Seconds: after.time.Sub(before.time).Seconds(), firstMessage: before.messages,
		ControlTerms:     after.controlTerm - before.controlTerm,
		MessageTerms:     after.messageTerm - before.messageTerm,
		ClientsBack:      max(0, after.clients.LastOnline.Sub(before.time).Seconds()),
		LongestOffline:   after.clients.LongestOffline.Seconds(),
		Resumed:          after.clients.Resumed - before.clients.Resumed,
		Logins:           after.clients.Logins - before.clients.Logins,
		Joins:            after.clients.Attendance.Attendees - before.clients.Attendance.Attendees,
		RoomPresence:     after.clients.Attendance.PresenceBytes - before.clients.Attendance.PresenceBytes,
		measuredMessages: after.messages - before.messages,
		FailedAttempts:   after.clients.Failed - before.clients.Failed,
		Abandoned:        after.clients.Abandoned - before.clients.Abandoned,
		TimedOut:         after.clients.TimedOut - before.clients.TimedOut,
		GeneratorCPU:     (after.clients.CPU - before.clients.CPU).Seconds(),
		GeneratorRSS:     after.clients.RSS / mebibyte,
	}
	for i, n := range after.nodes {
		n.CPU, n.Clients = n.CPU-before.nodes[i].CPU, after.clients.ByNode[i]
		p.CPU += n.CPU
		p.Nodes = append(p.Nodes, n)
	}
	return p
}
