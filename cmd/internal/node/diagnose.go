package node

import (
	"bytes"
	"context"
	"fmt"
	"net"
	nethttp "net/http"
	"net/url"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/diagnosis"
	"muster/edges/http/adminapi"
	"muster/feature/clients/jabber"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/rpc"
)

const (
	askDiagnosis  rpc.Member[diagnosisQuery, []byte] = "diagnosis"      // the name of the request between nodes
	diagnosisTime                                    = 20 * time.Second // for a node's answer, besides its profile
	describeTime                                     = 10 * time.Second // of that, for what the node asks of the others
	maxSlowdown                                      = 6                // of diagnosisTime during a CPU shortage

	longestDiagnosis = maxSlowdown*diagnosisTime + diagnosis.MaxProfile
)

// diagnosisQuery is what nodes are asked.
type diagnosisQuery struct {
	Profile time.Duration `json:"profile_ns"` // how long the processor's work is watched; 0: not at all
}

// serveDiagnosis answers another node, or this one, with a ZIP archive about this node.
func (n *Node) serveDiagnosis(ctx context.Context, _ uint32, q diagnosisQuery) ([]byte, error) {
	var b bytes.Buffer
	f := diagnosis.New(&b, n.secrets()...)
	f.ProfileCPU(ctx, q.Profile) // first, because the rest can take longer than the problem lasts
	n.describe(ctx, f)
	err := f.Close()
	return b.Bytes(), err
}

// secrets are those that this node could tell by mistake.
func (n *Node) secrets() [][]byte {
	all := [][]byte{n.identity.ClusterKey}
	v := vault{n}
	for name, sealed := range cluster.SecretTable.All(n.machine) {
		all = append(all, slices.Clone(sealed))
		if secret, err := v.Open(name); err == nil {
			all = append(all, []byte(secret))
		}
	}

	webhook, _, _ := config.Effective(n.machine, "notify.webhook", 0)
	if u, err := url.Parse(webhook); err == nil && net.ParseIP(u.Hostname()) == nil { // some services put the token into the host name
		all = append(all, []byte(u.Hostname()))
	}
	return all
}

func (n *Node) describe(ctx context.Context, f *diagnosis.File) {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()

	var build strings.Builder
	fmt.Fprintf(&build, "musterd %s\n%s %s/%s, %d processors\nprocess %d, since %s\ncluster version %d\n", n.o.Release, runtime.Version(), runtime.GOOS, runtime.GOARCH,
		runtime.NumCPU(), os.Getpid(), n.began.UTC().Format(time.RFC3339), n.machine.Version())
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			build.WriteString(m.Path + " " + m.Version + "\n")
		}
	}
	f.Text("version.txt", []byte(build.String()))
	op := n.Operator()
	status, err := op.Status(ctx)
	f.JSON("status", status, err)
	replication, err := op.Replication(ctx)
	f.JSON("replication", replication, err)
	services, err := op.Services(ctx)
	f.JSON("services", services, err)
	alarms, err := op.Alarms(ctx)
	f.JSON("alarms", alarms, err)
	ha, err := op.HA(ctx)
	f.JSON("ha", ha, err)
	settings, err := op.Settings(ctx, n.identity.Name)
	changed := map[string]string{}
	for _, s := range settings {
		if s.Source != "default" {
			changed[s.Name] = s.Value + " (" + s.Source + ")"
		}
	}
	f.JSON("settings", changed, err)
	if j := part[interface{ Unsupported() []jabber.Unsupported }](n); j != nil {
		f.Namespaces("jabber-unsupported", j.Unsupported())
	}
	for name, m := range map[string]*fsm.Machine{n.controlProgress.name: n.machine, n.messageProgress.name: n.messageMachine} {
		index, digests, err := m.Digests()
		f.JSON("digests-"+name, map[string]any{"index": index, "tables": digests}, err)
	}
	var metrics bytes.Buffer
	for _, s := range n.samples() {
		fmt.Fprintf(&metrics, "%s%v %v\n", s.Name, s.Labels, s.Value)
	}
	f.Text("metrics.txt", metrics.Bytes())
	if n.o.Recent != nil {
		f.Text("log.txt", n.o.Recent.Bytes())
	}
	describeProcess(f)
}

// describeProcess adds the goroutines and a heap profile.
func describeProcess(f *diagnosis.File) {
	var b bytes.Buffer
	write := func(name string, detail int) {
		b.Reset()
		_ = pprof.Lookup(name).WriteTo(&b, detail) // to memory
	}
	write("goroutine", 1)
	f.Text("goroutines.txt", b.Bytes())
	write("heap", 0)
	f.Raw("heap.pprof", b.Bytes())
}

// answerDiagnosis sends one archive with a folder for each node.
func (n *Node) answerDiagnosis(w nethttp.ResponseWriter, r *nethttp.Request) {
	profile, _ := time.ParseDuration(r.URL.Query().Get("profile"))                                          // none: 0
	_ = nethttp.NewResponseController(w).SetWriteDeadline(time.Now().Add(longestDiagnosis + diagnosisTime)) // a profile takes its time
	w.Header().Set("Content-Type", "application/zip")
	if _, err := n.router.Executor().Do(r.Context(), n.diagnoseOperation(), &adminapi.Diagnose{Profile: profile, To: w}); err != nil {
		n.logger.Warn("diagnosis_broken_off", "error", err)
		panic(nethttp.ErrAbortHandler) // the client must not take a part for the whole
	}
}

func (n *Node) diagnoseOperation() operation.Operation {
	return adminapi.OpClusterDiagnose.Handle(n.collectDiagnosis)
}

func (n *Node) collectDiagnosis(ctx context.Context, in *adminapi.Diagnose) (*struct{}, error) {
	slowdown := time.Duration(min(n.shortage.factor(), maxSlowdown))
	ctx, cancel := context.WithTimeout(ctx, slowdown*diagnosisTime+min(in.Profile, diagnosis.MaxProfile))
	defer cancel()
	var (
		mu    sync.Mutex
		asked sync.WaitGroup
		all   = map[string][]byte{}
		fails = map[string]string{}
	)
	for _, peer := range cluster.Nodes(n.machine) {
		asked.Go(func() {
			answer, err := n.group.Call(ctx, peer.ID, askDiagnosis, diagnosisQuery{in.Profile})
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				fails[peer.Name] = fault.Public(err)
				return
			}
			all[peer.Name] = answer
		})
	}
	asked.Wait()
	f := diagnosis.New(in.To, n.secrets()...)
	for name, archive := range all {
		f.Include(name+"/", archive)
	}
	for name, why := range fails {
		f.Text(name+"/"+diagnosis.NoAnswer, []byte(why+"\n"))
	}
	return &struct{}{}, f.Close()
}
