package scale

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/localcluster"
	"muster/cmd/musterbench/testbed"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// run is the coordinator's state.
type run struct {
	Options
	progress    io.Writer
	cluster     *cluster
	chatters    *pool
	idle        []int // user numbers
	workers     []*worker
	started     int        // clients that should be online
	clients     poolStatus // of all pools, at the last poll
	stopTraffic func()
	last        reading // at the end of the previous phase
	report      Report
	posts       int    // to the all-hands room
	unprofiled  string // the current phase, until its profile has begun
	profiles    sync.WaitGroup
}

// Run runs the test. It returns a report once the cluster has started, and an error unless the test passed.
func Run(ctx context.Context, o Options, progress io.Writer) (report *Report, err error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if err := o.FindPrograms(); err != nil {
		return nil, err
	}
	if o.Data == "" {
		if o.Data, err = os.MkdirTemp("", "scale"); err != nil {
			return nil, err
		}
		defer func() {
			if err == nil { // a failed run keeps its logs
				err = os.RemoveAll(o.Data)
			}
		}()
	}

	r := &run{Options: o, progress: progress, stopTraffic: func() {},
		report: Report{Dataset: o.Dataset, Teams: o.Teams, Behavior: o.Behavior, Login: o.Login, Certificate: o.Certificate,
			ChatPaused: o.PauseChat, QuietLogins: o.QuietLogins, Rate: o.Rate, PresenceRate: o.PresenceRate}}
	bed := testbed.Bed{Options: o.Options, Dir: o.Data, Domain: domain, Nodes: o.Nodes, Users: 1, Dataset: o.Dataset, Fill: r.importDataset, Logf: r.logf}
	err = bed.Run(ctx, func(c *localcluster.Cluster) (err error) {
		if !o.PrepareOnly {
			r.cluster = newCluster(c)
			report, err = r.execute(ctx)
		}
		return err
	})
	return report, err
}

func (r *run) execute(ctx context.Context) (_ *Report, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		r.cluster.Kill()
		for _, w := range r.workers {
			w.kill()
		}
	}()
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	err = r.phases(ctx)
	r.stopTraffic()
	if ignoreTimeout(err) == nil {
		err = errors.Join(err, r.verify(ctx))
	}
	if err != nil {
		r.report.Failures = append(r.report.Failures, "run incomplete: "+err.Error())
	}
	r.report.Refused = r.clients.Refused
	r.report.Activity = r.clients.Activity
	r.report.finish(r.chatters.ledger, r.MaxLatency)
	var text bytes.Buffer
	if err = r.report.WriteJSON(&text); err == nil {
		err = os.WriteFile(filepath.Join(r.cluster.Dir, "report.json"), text.Bytes(), 0o600)
	}
	if len(r.report.Failures) > 0 {
		err = errors.Join(err, fmt.Errorf("%s (logs and data: %s)", strings.Join(r.report.Failures, "; "), r.cluster.Dir))
	}
	return &r.report, err
}

// start brings up the cluster and chooses the chatting users.
func (r *run) start(ctx context.Context) (err error) {
	if r.Certificate == "rsa" {
		if err := r.cluster.useRSA(); err != nil {
			return err
		}
	}

	// A shuffle makes the choice independent of home nodes and rosters.
	users := rand.New(rand.NewPCG(3, 4)).Perm(r.Users)
	config := poolConfig{Dataset: r.Dataset, Teams: r.Teams, Behavior: r.Behavior, Login: r.Login, Members: users[:r.Chatters], Logins: r.Logins}
	r.idle = users[r.Chatters:]
	for _, n := range r.cluster.nodes {
		address := n.Addresses.ClientTLS
		if r.web() {
			address = n.Addresses.HTTPS
		}
		config.Addresses = append(config.Addresses, address)
		if err := r.startNode(n); err != nil {
			return err
		}
	}
	if r.chatters, err = newPool(config); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{r.raiseVersion, r.configure, r.awaitHealthy, r.createRooms, r.importRoomHistory, r.createGroups} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	r.last, err = r.read(ctx)
	r.report.Startup = r.last.nodes
	return err
}

func (r *run) raiseVersion(ctx context.Context) error {
	if !r.RaiseVersion {
		return nil
	}
	// A node that started late must fall back first. The other settings may need the new version.
	if err := r.set(ctx, map[string]string{"ha.fallback_delay": r.FallbackDelay.String()}); err != nil {
		return err
	}
	if err := r.awaitHealthy(ctx); err != nil {
		return err
	}
	return r.muster(ctx, r.cluster.survivor(), "cluster", "version", "raise")
}

func (r *run) configure(ctx context.Context) error {
	settings := map[string]string{"c2s.unlimited_networks": "127.0.0.0/8", "ha.fallback_delay": r.FallbackDelay.String()}
	if r.Rooms > 0 {
		settings["rooms.max_persistent"] = strconv.Itoa(r.Rooms*divideUp(r.Users, r.RoomSize) + 1)
	}
	if r.selected("all-hands") {
		settings["rooms.max_occupants"] = strconv.Itoa(max(r.AllHands, r.RoomSize))
	}
	maps.Copy(settings, r.Set)
	return r.set(ctx, settings)
}

func (r *run) set(ctx context.Context, settings map[string]string) error {
	for name, value := range settings {
		err := r.await(ctx, r.Timeout, func() (string, error) {
			err := r.cluster.survivor().call(ctx, http.MethodPut, "/settings/"+name, adminapi.SettingChange{Value: value}, nil)
			if fault.Is(err, fault.NotFound) || fault.Is(err, fault.BadRequest) || fault.Is(err, fault.NotAcceptable) {
				return "", err
			}
			return unless(err == nil, "setting %s: %v", name, err), r.cluster.crashed()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) startNode(n *node) error {
	drainTimeout := r.Timeout
	if r.FollowProgress { // the node's own limit cannot follow it
		drainTimeout = max(drainTimeout, time.Hour)
	}
	n.Env = []string{"MUSTER_DRAIN_TIMEOUT=" + drainTimeout.String()}
	if err := n.Start(filepath.Join(r.Bin, "musterd")); err != nil {
		return err
	}

	n.peakRSS.Watch(n.Process)
	r.logf("started %s (PID %d)", n.Name, n.PID)
	return nil
}

// poll tells all pools which node is down and updates r.clients. It fails if a worker or node has crashed.
func (r *run) poll(q request) error {
	q.Down = r.cluster.down
	sum := r.chatters.poll(q)
	for _, w := range r.workers {
		status, err := w.poll(q)
		if err != nil {
			return fmt.Errorf("client process %d failed: %w", w.cmd.Process.Pid, err)
		}
		sum.add(status)
	}
	if r.clients = sum; sum.Violation != "" {
		return errors.New("invalid acknowledgement: " + sum.Violation)
	}
	return r.cluster.crashed()
}
