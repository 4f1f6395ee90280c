package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/cmd/internal/localcluster"
	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/security/scram"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
)

// Runner runs a cluster in the foreground.
type Runner struct {
	Plan    Plan
	Binary  string    // musterd
	Tool    string    // how muster is called, for what is said; "" for muster
	Release string    // as the nodes introduce themselves
	Out     io.Writer // what happens, for people

	cluster *Cluster // nil while this run has none to stop
	exits   chan exit
}

// exit is the end of a node's process.
type exit struct {
	node int
	*localcluster.Process
}

// Run brings the cluster up (the one in the folder, or a new one), says where
// it is, and stops it when ctx ends. A node that dies is reported and left dead.
func (r *Runner) Run(ctx context.Context) error {
	r.exits = make(chan exit, MaxNodes)
	binary, err := filepath.Abs(r.Binary)
	if err != nil {
		return fault.Wrap(err, fault.BadRequest, "demo.run", r.Binary)
	}
	r.Binary = binary

	existing, err := Load(r.Plan.Dir)
	unfounded := false
	switch {
	case err == nil:
		err = r.restart(ctx, existing)
	case fault.Is(err, fault.NotFound):
		err = r.found(ctx)
		unfounded = err != nil && r.cluster != nil
	}
	if err == nil {
		err = r.serve(ctx)
	}

	if stopErr := r.stop(); err == nil {
		err = stopErr
	}
	if unfounded && (ctx.Err() != nil || r.cluster.Nodes[0].PID == 0) { // otherwise the nodes' logs explain the failure
		r.cluster.discard()
	}
	if ctx.Err() != nil && fault.Is(err, fault.Timeout) {
		return nil // interrupted while coming up
	}
	return err
}

// serve runs the simulated company, if there is one, and watches the nodes until ctx ends.
func (r *Runner) serve(ctx context.Context) error {
	var busy sync.WaitGroup
	defer busy.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	if r.cluster.People {
		if err := r.openCompany(ctx, &busy); err != nil {
			return err
		}
	}

	r.describe()
	if r.Plan.People && !r.cluster.People {
		r.say("\n%s contains a cluster without simulated users; for a new one with them, add --clean (make run DEMO=1 CLEAN=1)", r.Plan.Dir)
	}
	r.watch(ctx)
	return nil
}

// command is a command line of muster that works from where this one was called.
func (r *Runner) command(args ...string) string {
	tool := r.Tool
	if tool == "" {
		tool = "muster"
	}
	return tool + " " + strings.Join(args, " ")
}

// again is the command that starts a node again.
func (r *Runner) again(number int) string {
	return r.command("demo", "node", "--dir", r.Plan.Dir, strconv.Itoa(number))
}

func (r *Runner) say(format string, args ...any) { fmt.Fprintf(r.Out, format+"\n", args...) }

// found makes a new cluster.
func (r *Runner) found(ctx context.Context) (err error) {
	if err := r.Plan.check(); err != nil {
		return err
	}
	wanted := r.Plan.Ports
	if r.Plan.Ports, err = r.Plan.freePorts(); err != nil {
		return err
	}
	if r.Plan.Ports != wanted {
		r.say("Some default ports are in use, so this cluster uses the port offset %d.", r.Plan.Ports-wanted)
	}
	if r.cluster, err = r.Plan.lay(); err != nil {
		return err
	}
	r.cluster.People = r.Plan.People
	for i := range r.cluster.Nodes {
		if err := r.enrol(ctx, i); err != nil {
			return err
		}
		if err := r.launch(ctx, i); err != nil {
			return err
		}
		if err := r.ready(ctx, i); err != nil {
			return err
		}
		if err := r.enableTURN(ctx, i); err != nil {
			return err
		}
	}
	if err := r.populate(ctx); err != nil {
		return err
	}
	if err := r.redundant(ctx); err != nil {
		return err
	}
	if r.Plan.People {
		r.cluster.Unfinished, r.cluster.BackupPassphrase = true, password()
	}
	return r.cluster.save()
}

// redundant waits until so many nodes vote that any one may go: a new member gets its vote a moment after it joined.
func (r *Runner) redundant(ctx context.Context) error {
	want := min(len(r.cluster.Nodes), 5)
	if want%2 == 0 {
		want--
	}
	first := r.cluster.Nodes[0]
	return first.Await(ctx, readyTime, "does not report enough voters", func(ctx context.Context) bool {
		var got adminapi.Replication
		if first.Admin.Call(ctx, http.MethodGet, "/replication", nil, &got) != nil {
			return false
		}
		voters := 0
		for _, n := range got.Nodes {
			if n.Voter {
				voters++
			}
		}
		for _, l := range got.Logs {
			n := 0
			for _, row := range l.Nodes {
				if row.Voter {
					n++
				}
			}
			if n < min(want, 3) {
				return false
			}
		}
		return voters >= want
	})
}

// enrol gives a node its identity: the first founds the cluster, the others join it.
func (r *Runner) enrol(ctx context.Context, i int) error {
	n := r.cluster.Nodes[i]
	conf, err := bootstrap.Load(n.Config)
	if err != nil {
		return err
	}
	me := cluster.Member{Name: n.Name, ClusterAddr: conf.ClusterAdvertise, Addrs: conf.Listeners(), Software: r.Release, NewestVersion: log.NewestVersion}
	var id *pki.Identity
	if i == 0 {
		id, err = replication.Init(replication.InitOptions{Dir: n.Data, ClusterName: "demo", Node: me, Domain: r.cluster.Domain})
	} else {
		id, err = r.join(ctx, n.Data, me)
	}
	if err == nil {
		n.ID = id.NodeID
	}
	return err
}

func (r *Runner) join(ctx context.Context, data string, me cluster.Member) (*pki.Identity, error) {
	first := r.cluster.Nodes[0]
	var invitation adminapi.Token
	if err := first.Admin.Call(ctx, http.MethodPost, "/tokens", nil, &invitation); err != nil {
		return nil, err
	}
	token, err := pki.ParseToken(invitation.Token)
	if err != nil {
		return nil, err
	}
	return replication.Join(ctx, replication.JoinOptions{Dir: data, Addr: first.Addresses.Cluster, Token: token, Node: me})
}

// launch starts a node's process and waits until it answers on its socket.
func (r *Runner) launch(ctx context.Context, i int) error {
	n := r.cluster.Nodes[i]
	if err := r.cluster.start(i, r.Binary); err != nil {
		return err
	}
	ended := exit{i, n.Process}
	go func() {
		<-ended.Exited
		r.exits <- ended
	}()

	if err := r.cluster.writePIDFile(i, n.PID); err != nil {
		return err
	}
	return awaitAnswer(ctx, n)
}

func (r *Runner) ready(ctx context.Context, i int) error {
	n := r.cluster.Nodes[i]
	if err := n.AwaitServices(ctx, readyTime); err != nil {
		return err
	}
	r.say("%s is up (process %d)", n.Name, n.PID)
	return nil
}

// restart starts all nodes of an existing cluster. If one runs already, the cluster is left alone.
func (r *Runner) restart(ctx context.Context, existing *Cluster) error {
	if err := existing.requireStopped(); err != nil {
		return err
	}

	r.cluster = existing
	if len(r.cluster.Nodes) != r.Plan.Nodes || r.cluster.Domain != r.Plan.Domain {
		r.say("%s contains a cluster of %s for %s: starting it; use --clean for a new one", r.Plan.Dir, plural.Count(len(r.cluster.Nodes), "node", "nodes"), r.cluster.Domain)
	}
	for i := range r.cluster.Nodes {
		launched := r.launch(ctx, i)
		if err := r.cluster.save(); err != nil { // also if it failed: whoever stops the cluster finds its processes there
			return err
		}
		if launched != nil {
			return launched
		}
	}
	for i := range r.cluster.Nodes {
		if err := r.ready(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// populate makes the administrator and the users.
func (r *Runner) populate(ctx context.Context) error {
	c := r.cluster
	c.Admin = localcluster.User{JID: "admin@" + c.Domain, Password: password()}
	names := []string{"alice", "bob", "carol"}
	if r.Plan.Users > 0 {
		names = names[:0]
		for i := range r.Plan.Users {
			names = append(names, "user"+strconv.Itoa(i+1))
		}
	}
	if r.Plan.People {
		names = names[:0]
		for _, one := range cast {
			names = append(names, one.local())
		}
	}
	for _, name := range names {
		c.Users = append(c.Users, localcluster.User{JID: name + "@" + c.Domain, Password: password()})
	}

	users, err := newUsers(append([]localcluster.User{c.Admin}, c.Users...))
	if err != nil {
		return err
	}
	users[0].Admin, users[0].DisplayName = true, "Administrator"
	if r.Plan.People {
		for i, one := range cast {
			users[i+1].DisplayName, users[i+1].Email = one.name, users[i+1].JID
		}
	}
	if err := c.Nodes[0].CreateUsers(ctx, users); err != nil {
		return err
	}

	// A demo has no second disk.
	if err := c.Nodes[0].Admin.Operate(ctx, "checklist.dismiss", map[string]string{"item": "backups"}, nil); err != nil {
		return err
	}
	// whoever is on this machine may play the call manager
	return c.Nodes[0].Set(ctx, "sip.trunks", "127.0.0.1")
}

// newUsers derives the users' verifiers on all processors.
func newUsers(users []localcluster.User) ([]adminapi.NewUser, error) {
	out, errs := make([]adminapi.NewUser, len(users)), make([]error, len(users))
	var wg sync.WaitGroup
	workers := runtime.GOMAXPROCS(0)
	for w := range workers {
		wg.Go(func() {
			for i := w; i < len(users); i += workers {
				out[i], errs[i] = newUser(users[i])
			}
		})
	}
	wg.Wait()
	return out, cmp.Or(errs...)
}

func newUser(u localcluster.User) (adminapi.NewUser, error) {
	salt := make([]byte, scram.SaltSize)
	_, _ = rand.Read(salt) // never fails
	user, err := localcluster.WithPassword(u.Password, salt)
	local := localOf(u.JID)
	user.JID, user.DisplayName = u.JID, strings.ToUpper(local[:1])+local[1:]
	return user, err
}

// password makes a random password of 75 bits without letters that look alike.
func password() string {
	const letters = "abcdefghijkmnpqrstuvwxyz23456789"
	var b [15]byte
	_, _ = rand.Read(b[:]) // never fails
	for i := range b {
		b[i] = letters[b[i]%32]
	}
	return string(b[:])
}

// localOf returns the part of an address by which somebody logs in where there is one domain.
func localOf(address string) string {
	local, _, _ := strings.Cut(address, "@")
	return local
}

// watch reports nodes that end or come back until ctx ends.
func (r *Runner) watch(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-r.exits:
			n := r.cluster.Nodes[e.node]
			r.say("%s (process %d) has ended: %s. Its messages are in %s; %s starts it again", n.Name, e.PID, e.State(), n.Log, r.again(e.node+1))
		case <-tick.C:
			r.reread()
			r.cluster.removeStalePIDFiles()
		}
	}
}

// reread takes in what run-node wrote to the description.
func (r *Runner) reread() {
	c, err := Load(r.cluster.Dir)
	if err != nil || len(c.Nodes) != len(r.cluster.Nodes) {
		return
	}
	for i, n := range c.Nodes {
		if n.PID != r.cluster.Nodes[i].PID {
			r.cluster.Nodes[i].PID, r.cluster.Nodes[i].Process = n.PID, nil
			r.say("%s runs again (process %d)", n.Name, n.PID)
		}
	}
}

// stop ends all nodes at once.
func (r *Runner) stop() error {
	if r.cluster == nil {
		return nil
	}
	r.reread()
	r.say("stopping …")
	errs := make([]error, len(r.cluster.Nodes))
	var wg sync.WaitGroup
	for i, n := range r.cluster.Nodes {
		// A process that is starting does not answer yet. Any other ID may have passed to another program.
		if n.Process != nil || listens(n) {
			wg.Go(func() { errs[i] = n.Stop() })
		}
	}
	wg.Wait()
	r.cluster.removeStalePIDFiles()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	r.say("stopped")
	return nil
}

// RunNode starts one node (counted from 1) of the cluster in dir again, notes
// its process in the description, and returns when it serves clients or says why it waits.
func RunNode(ctx context.Context, dir, binary string, number int, out io.Writer) error {
	c, err := Load(dir)
	if err != nil {
		return err
	}
	if number < 1 || number > len(c.Nodes) {
		return fault.New(fault.NotFound, "demo.node", strconv.Itoa(number), fmt.Sprintf("no such node: the demo cluster has the nodes 1 to %d", len(c.Nodes)))
	}
	if binary, err = filepath.Abs(binary); err != nil {
		return fault.Wrap(err, fault.BadRequest, "demo.node", binary)
	}
	n := c.Nodes[number-1]
	if err := c.start(number-1, binary); err != nil {
		return err
	}
	if err := setPID(dir, number-1, n.PID); err != nil {
		return err
	}
	if err := c.writePIDFile(number-1, n.PID); err != nil {
		return err
	}
	if err := awaitAnswer(ctx, n); err != nil {
		return err
	}
	if err := n.AwaitServices(ctx, readyTime); err != nil {
		if fault.Is(err, fault.Timeout) {
			fmt.Fprintf(out, "%s runs (process %d) and waits: see muster --data %s services\n", n.Name, n.PID, n.Data)
			return nil
		}
		return err
	}
	fmt.Fprintf(out, "%s is up (process %d)\n", n.Name, n.PID)
	return nil
}
