package scale

import (
	"context"
	"os"
	"syscall"
	"time"

	"muster/internal/process/pause"
)

// phases runs the selected phases until one fails.
func (r *run) phases(ctx context.Context) error {
	err := r.startChatters(ctx)
	if err == nil && r.selected("baseline") {
		err = r.measure(ctx, "baseline", r.Steady)
	}
	if err == nil && r.selected("large-group") {
		err = r.largeGroup(ctx)
	}
	if err == nil {
		err = r.measureConnections(ctx, "logins", r.logins)
	}
	if err == nil && r.selected("steady") {
		err = r.measure(ctx, "steady", 0, r.steady)
	}
	if err == nil && r.selected("all-hands") {
		err = r.allHands(ctx)
	}
	if err == nil && r.selected("stall") {
		err = r.measure(ctx, "stall", r.Settle, r.stall, r.limited(r.awaitRecovery))
	}
	if err == nil && r.selected("drop") {
		err = r.measureConnections(ctx, "drop", r.limited(r.dropClients))
	}
	if err == nil && r.selected("failover") {
		err = r.measureConnections(ctx, "failover", r.limited(r.killLeader))
	}
	if err == nil { // only a load balancer brings clients back to a node that returns
		err = r.poll(request{Balance: true})
	}
	killed := r.cluster.down
	if err == nil && r.selected("fallback") {
		err = r.measureConnections(ctx, "fallback", r.restartNode)
	}
	for turn := 1; err == nil && r.selected("rolling") && turn <= r.Nodes; turn++ {
		i := (killed + turn) % r.Nodes
		stop := func(ctx context.Context) error { return r.stopNode(ctx, i, syscall.SIGTERM) }
		err = r.measureConnections(ctx, "rolling "+r.cluster.nodes[i].Name, stop, r.restartNode)
	}
	return err
}

// measureConnections measures a phase in which clients log in or resume.
func (r *run) measureConnections(ctx context.Context, name string, steps ...func(context.Context) error) (err error) {
	paused := r.PauseChat || r.QuietLogins && name == "logins"
	defer r.chatters.pauseChat(paused)()
	if paused { // begin after the last message
		if r.last, err = r.read(ctx); err != nil {
			return err
		}
	}
	return r.measure(ctx, name, r.Settle, steps...)
}

// startChatters logs in the chatting clients and starts their traffic. The first phase begins with the traffic.
func (r *run) startChatters(ctx context.Context) (err error) {
	r.started = r.Chatters
	go r.chatters.login(ctx)
	if err := r.awaitOnline(ctx, r.started); err != nil {
		return err
	}
	if err := pause.For(ctx, r.Settle); err != nil {
		return err
	}
	if r.last, err = r.read(ctx); err == nil {
		r.stopTraffic = r.chatters.startTraffic(ctx, r.Rate, r.PresenceRate)
	}
	return err
}

// logins starts the remaining idle clients.
func (r *run) logins(ctx context.Context) error {
	n, perWorker := r.Users-r.started, clientsPerWorker
	if r.asPage() { // a page may wait at all running nodes at once
		perWorker /= r.Nodes - 1
	}

	// At least two workers, so that small runs exercise the same code as large ones.
	return r.loginIdle(ctx, n, max(2, divideUp(n, perWorker)))
}

// loginIdle starts the next n idle clients in new workers.
func (r *run) loginIdle(ctx context.Context, n, workers int) error {
	users := r.idle[r.started-r.Chatters:]
	r.started += n
	for i := range workers {
		config := r.chatters.config
		config.Members = users[i*n/workers : (i+1)*n/workers]
		config.Logins, config.Reconnects = divideUp(r.Logins, workers), divideUp(r.Reconnects, workers)
		w, err := startWorker(config)
		if err != nil {
			return err
		}
		r.workers = append(r.workers, w)
	}
	return r.awaitOnline(ctx, r.started)
}

func divideUp(a, b int) int { return (a + b - 1) / b }

func (r *run) killLeader(ctx context.Context) error {
	leader := r.cluster.messageLeader // the previous phase has ended with a healthy cluster
	r.report.Killed = r.cluster.nodes[leader].Name
	r.logf("%s leads the message log, %s the control log", r.report.Killed, r.cluster.controlLeader)
	return r.stopNode(ctx, leader, os.Kill)
}

// stopNode removes a node from load balancing, signals it, and waits until its clients are back and its users have failed over.
func (r *run) stopNode(ctx context.Context, i int, signal os.Signal) error {
	n := r.cluster.nodes[i]
	r.cluster.down = i
	if err := r.poll(request{}); err != nil {
		return err
	}
	if err := n.Process.Signal(signal); err != nil {
		return err
	}
	r.logf("%s %s with %d clients", signal, n.Name, r.Users-r.clients.Online)
	if err := r.awaitOnline(ctx, r.Users); err != nil {
		return err
	}
	err := r.await(ctx, r.Timeout, func() (string, error) { return unless(!n.Running(), "%s has not exited", n.Name), nil })
	if err != nil {
		return err
	}
	if state := n.Process.State(); signal != os.Kill && !state.Success() {
		r.report.Failures = append(r.report.Failures, n.Name+" did not shut down cleanly: "+state.String())
	}
	return r.awaitHealthy(ctx)
}

// restartNode starts the node that is down and waits for the automatic fallback and the rebalancing of the clients.
func (r *run) restartNode(ctx context.Context) error {
	if err := r.startNode(r.cluster.nodes[r.cluster.down]); err != nil {
		return err
	}
	returned := r.cluster.down
	r.cluster.down = noNode
	if err := r.awaitHealthy(ctx); err != nil {
		return err
	}
	return r.awaitRebalancing(ctx, returned)
}

// rebalancingPause is the time without a new client after which the rebalancing to a node counts as finished. A large,
// busy cluster can pause for longer before the node has its share.
func (d Dataset) rebalancingPause(clients int) time.Duration {
	const least = 2 * time.Second
	if clients >= d.Users/d.Nodes*9/10 {
		return least
	}
	return max(least, time.Duration(d.Users)*time.Millisecond)
}

// awaitRebalancing waits until a node gains no more clients.
func (r *run) awaitRebalancing(ctx context.Context, node int) error {
	had, gained := 0, time.Now()
	elsewhere := func() int { return r.Users - had }
	return r.awaitProgress(ctx, r.Timeout, elsewhere, func() (string, error) {
		if err := r.poll(request{}); err != nil {
			return "", err
		}
		if has := r.clients.ByNode[node]; has > had {
			had, gained = has, time.Now()
		}
		return unless(time.Since(gained) > r.rebalancingPause(had), "clients by node: %v", r.clients.ByNode), nil
	})
}
