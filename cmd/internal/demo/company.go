package demo

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/edges/http/adminapi"
	"muster/feature/presence/endpoints"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/monitor"
)

const (
	stepTime  = 3 * time.Minute // for which a step of the setup is retried
	retryTime = 500 * time.Millisecond
	renewTime = 10 * time.Minute // between two reports of a meeting or a call; one lasts for an hour
)

// openCompany finishes the setup if necessary, and returns when the colleagues are online. They work until ctx ends.
func (r *Runner) openCompany(ctx context.Context, busy *sync.WaitGroup) error {
	c := r.cluster
	since := time.Now().Truncate(time.Second)

	if err := c.receiveAlarms(ctx, busy); err != nil {
		r.say("Alarms are not written to %s: %v", c.alarmLog(), err)
	}
	if err := c.fallBack(ctx); err != nil && ctx.Err() == nil {
		r.say("Some users have not returned to their home nodes: %v", err)
	}
	if c.Unfinished {
		if err := r.setUp(ctx); err != nil {
			return err
		}
	}

	busy.Go(func() { c.reportEngagements(ctx) })
	c.startColleagues(ctx, busy, since)
	return nil
}

// fallBack returns all users to their home nodes. They fail over when the demo stops, and would otherwise stay away,
// with an alarm, for the first minute of the next run. A manual failover is left alone.
func (c *Cluster) fallBack(ctx context.Context) error {
	first := c.Nodes[0]
	return first.Await(ctx, readyTime, "does not report the fallback", func(ctx context.Context) bool {
		var ha adminapi.HA
		if first.Admin.Call(ctx, http.MethodGet, "/ha", nil, &ha) != nil {
			return false
		}

		settled := true
		for _, n := range ha.Nodes {
			settled = settled && slices.Contains([]monitor.HAState{monitor.HANormal, monitor.HABackupMode, monitor.HAIdle}, n.State)
			if n.State == monitor.HAFailedOver {
				_ = first.Admin.Call(ctx, http.MethodPost, "/ha/"+n.Node+"/fallback", nil, nil) // the next look shows the outcome
			}
		}
		return settled
	})
}

// setUp installs the cluster and creates the company. Every step can be repeated, so an interrupted setup continues at
// the next start.
func (r *Runner) setUp(ctx context.Context) error {
	c := r.cluster
	r.say("Setting up backups, alarms, rooms and the chat history …")
	for _, step := range []struct {
		what string
		run  func(context.Context) error
	}{
		{"configure the cluster", c.install},
		{"create the rosters", c.createRosters},
		{"create the departments", c.createDepartments},
		{"create the rooms", c.createRooms},
		{"create the service desk", c.createServiceDesk},
		{"write the chat history", func(ctx context.Context) error { return c.seed(ctx, history) }},
		{"finish the installation checklist", c.checkInstalled},
	} {
		if err := retry(ctx, step.run); err != nil {
			text := fmt.Sprintf("cannot %s: %v; start the demo again to continue, or with --clean for a new cluster", step.what, err)
			return &fault.Error{Code: fault.Timeout, Op: "demo.setup", Subject: c.Dir, Text: text, Err: err}
		}
	}

	c.Unfinished = false
	return c.save()
}

// retry repeats a step until it succeeds, ctx ends or stepTime has passed. It returns the last error.
func retry(ctx context.Context, step func(context.Context) error) error {
	end := time.Now().Add(stepTime)
	for {
		err := step(ctx)
		if err == nil || time.Now().After(end) || pause.For(ctx, retryTime) != nil {
			return err
		}
	}
}

func (c *Cluster) createRosters(ctx context.Context) error {
	return c.Nodes[0].AddContacts(ctx, pairs(c.Domain))
}

// createRooms also adds the members. They get bookmarks, so the visitor's client joins her rooms.
func (c *Cluster) createRooms(ctx context.Context) error {
	for _, r := range companyRooms {
		create := roomsapi.RoomNew{Room: r.jid(c.Domain), Owner: r.host + "@" + c.Domain}
		create.Name, create.Description = r.name, r.about
		if r.local == newsRoom {
			create.Announcements = operation.On
		}
		if err := c.Nodes[0].Admin.Operate(ctx, "room.create", create, nil); err != nil && !fault.Is(err, fault.Conflict) {
			return err
		}

		for _, p := range append([]person{visitor}, r.members...) {
			if p.local() == r.host {
				continue
			}
			member := roomsapi.RoomAffiliation{Room: create.Room, JID: p.jid(c.Domain), Affiliation: "member"}
			if err := c.Nodes[0].Admin.Operate(ctx, "room.affiliation", member, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// reportEngagements publishes the meeting and the phone call through the presence API until ctx ends.
func (c *Cluster) reportEngagements(ctx context.Context) {
	for node := 0; ctx.Err() == nil; node++ {
		wait := renewTime
		for _, p := range colleagues {
			if p.engaged == "" {
				continue
			}
			report := endpoints.Said{User: p.jid(c.Domain), Endpoint: "demo", State: p.engaged}
			if c.Nodes[node%len(c.Nodes)].Admin.Operate(ctx, "endpoint.set", report, nil) != nil {
				wait = retryTime
			}
		}
		_ = pause.For(ctx, wait)
	}
}

// startColleagues spreads the colleagues over the nodes, and waits until all are online. It waits no longer than
// requestTime, because an administrator may have disabled one in an earlier run.
func (c *Cluster) startColleagues(ctx context.Context, busy *sync.WaitGroup, since time.Time) {
	answers, known, arrived := &script{}, newRoomList(), make(chan struct{}, len(colleagues))
	for i, p := range colleagues {
		one := &colleague{
			person:  p,
			cluster: c,
			script:  answers,
			rooms:   known,
			since:   since,
			online:  sync.OnceFunc(func() { arrived <- struct{}{} }),
		}
		busy.Go(func() { one.run(ctx, i) })
	}

	limit, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	for range colleagues {
		select {
		case <-arrived:
		case <-limit.Done():
		}
	}
}
