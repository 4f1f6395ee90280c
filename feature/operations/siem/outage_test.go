package siem

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/auth/history"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/certs"
	"muster/internal/testutil/routertest"
	"muster/internal/testutil/simnet"
	"muster/internal/testutil/slow"
	"muster/router"
	"muster/router/jobs"
	"muster/router/presencestore"
)

const receiverAddress = "127.0.0.1:6514"

// exporter runs the feature on a router without Raft, whose timers would make a virtual day take minutes.
type exporter struct {
	*routertest.Node
	t  *testing.T
	fs vfs.FS
}

func (e *exporter) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *exporter) start() (f *Feature, stop func()) {
	e.Announce("test")
	rows, err := presencestore.Open(presencestore.Options{Self: 1})
	e.check(err)
	f = New()
	r, err := router.New(router.Options{NodeID: 1, State: e.Control.M, Live: e.Live, Proposer: e.Cluster.Control, PresenceStore: rows, Features: []router.Feature{f},
		Env: router.Env{FS: e.fs, DataDir: "/", Outside: outside.NewHub(outside.Options{})}, Incarnation: e.Incarnation, Logger: slog.New(slog.DiscardHandler)})
	e.check(err)
	e.Control.M.OnApply(r.Changes)
	e.check(r.Start())
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Jobs().Run(ctx, func(jobs.Placement) bool { return true }) })
	return f, func() {
		cancel()
		running.Wait()
		e.check(r.Stop(context.Background()))
	}
}

// receive runs a syslog server for a minute, and returns what it has read.
func (e *exporter) receive(ca *certs.CA) (text string) {
	source, err := ca.IssueSource(time.Now(), "127.0.0.1")
	e.check(err)
	listener, err := sockets.Listen("tcp", receiverAddress)
	e.check(err)
	time.AfterFunc(time.Minute, func() { listener.Close() })
	var mu sync.Mutex
	var readers sync.WaitGroup
	for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
		readers.Go(func() {
			c := tls.Server(conn, &tls.Config{GetCertificate: source.GetCertificate})
			defer c.Close()
			frames, _ := io.ReadAll(c) // a failure shows as missing events
			mu.Lock()
			defer mu.Unlock()
			text += string(frames)
		})
	}
	readers.Wait()
	return text
}

func TestSIEMSurvivesADaysOutage(t *testing.T) {
	slow.Test(t)
	synctest.Test(t, testSIEMSurvivesADaysOutage)
}

func testSIEMSurvivesADaysOutage(t *testing.T) {
	const hours, loginsPerHour = 24, maxRound / 20 // in all, more than one connection carries
	machine := simnet.NewMachine()
	defer sockets.Simulate(machine)()
	defer machine.Close()
	e := &exporter{t: t, fs: vfs.NewMem(), Node: routertest.Alone(t, []fsm.Module{cluster.Module(), config.Module(), audit.Module()}, nil)}
	ca, err := certs.NewCA("siem", time.Now())
	e.check(err)
	e.Cluster.Control.Must(config.SetEntry("siem.authorities", string(ca.PEM()), 0), config.SetEntry("siem.server", "tls://"+receiverAddress, 0))
	f, stop := e.start()
	defer func() { stop() }()

	var want []string
	next := func() string {
		want = append(want, fmt.Sprintf("%d event-%[1]d", len(want)+1))
		return fmt.Sprint("event-", len(want))
	}
	for hour := range hours {
		e.check(f.router.Propose(t.Context(), audit.Entry(audit.Event{Operation: "user.create", Subject: next()})))
		for range loginsPerHour {
			f.LoginEvent(history.Visit{At: time.Now(), User: next()})
		}
		if hour == hours/2 { // with these logins still in the spool
			stop()
			f, stop = e.start()
		}
		time.Sleep(time.Hour)
		if alarms := f.Alarms(); len(alarms) != 1 || alarms[0].Name != alarmFailed.Name {
			t.Fatalf("after hour %d, the alarms are %v", hour, alarms)
		}
	}

	var got []string
	for _, m := range regexp.MustCompile(`"seq":(\d+)[^}]*"(event-\d+)"`).FindAllStringSubmatch(e.receive(ca), -1) {
		got = append(got, m[1]+" "+m[2])
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d of %d events arrived, or they are out of order", len(got), len(want))
	}
	if q := f.queue(); q.Len() > 0 || len(f.Alarms()) > 0 {
		t.Errorf("afterwards, the queue is %+v, and the alarms are %v", q, f.Alarms())
	}
}
