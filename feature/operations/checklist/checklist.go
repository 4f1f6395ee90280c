// Package checklist decides whether an installation is finished.
//
// Callers: the console's overview and the health check show its items. Invariants: an item is done only while the
// cluster's present state proves it; only dismissals are stored; no item raises an alarm or changes an exit status.
package checklist

import (
	"context"
	"crypto/x509"
	"slices"
	"sync"
	"time"

	"muster/feature/operations/activity"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/process/panics"
	"muster/monitor/health"
	"muster/router"
)

const (
	timeout = 3 * time.Second        // of all items, which are checked concurrently
	grace   = 200 * time.Millisecond // in which an item can still judge the answers that came in time
)

var (
	textUnknown = phrase.New("checklist.unknown", "This item could not be checked: %s")
	textAlarm   = phrase.New("checklist.alarm", "The alarm %s is active: %s")
)

// Probe returns what an item still lacks, with the remedy; "" if it is done.
type Probe func(ctx context.Context) (problem string, err error)

// Sources are the features that know an item's facts.
type Sources struct {
	Backups, Alarms Probe

	// UploadHosts returns the host names in new upload URLs, and whether files.address sets them.
	UploadHosts func() (hosts []string, configured bool)

	Activity *activity.Feature // knows who has logged in
}

// Host is what the checklist needs of its node.
type Host interface {
	// ServerCertificates returns the certificates that clients see, by the name of each node that answers.
	ServerCertificates(ctx context.Context) map[string][]Certificate
	// CertificateNames returns the names of muster certs request that a node's certificates must cover.
	CertificateNames(node cluster.Node) []string
	// Voters returns the number of voters of the Raft log that has the fewest.
	Voters() int
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// Certificate is a server certificate as its node reports it.
type Certificate struct {
	Leaf    *x509.Certificate // only the names and the issuer
	Problem string
}

// Feature serves the installation checklist.
type Feature struct {
	r       *router.Router
	host    Host // nil without a node
	alarms  *health.Alarms
	sources Sources
}

// New returns the feature.
func New(s Sources) *Feature { return &Feature{sources: s} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r, f.host = reg.Router(), router.Part[Host](reg.Env())
	f.alarms = router.Part[*health.Alarms](reg.Env())
	return nil
}

// facts are what one evaluation reads.
type facts struct {
	Sources
	host         Host
	state        fsm.Reader
	certificates func() map[string][]Certificate
}

// Checklist checks the items that are not dismissed. It returns shortly after ctx ends, even if a disk or a node hangs.
func (f *Feature) Checklist(ctx context.Context) []health.Item {
	if f.host == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	known := f.facts(ctx)
	steps, skipped := known.steps(), dismissed(known.state)
	items := make([]health.Item, len(steps))
	var running sync.WaitGroup
	for i, s := range steps {
		items[i] = health.Item{Name: s.name, State: health.ItemDismissed, Title: s.title, Page: s.page}
		switch problem := f.alarmAbout(s.name); {
		case slices.Contains(skipped, s.name):
		case problem != "":
			items[i].State, items[i].Problem = health.ItemOpen, problem
		default:
			running.Go(func() { items[i].State, items[i].Problem = f.judge(ctx, s.probe) })
		}
	}
	running.Wait()
	return items
}

// alarmAbout returns the reason of an alarm that reopens an item; "" if none is active.
func (f *Feature) alarmAbout(item string) string {
	for _, a := range health.Distinct(f.alarms.Active()) {
		if a.Condition().Checklist == item {
			return textAlarm.Text(a.Name, a.Reason)
		}
	}
	return ""
}

// Certificates checks the item of that name, even if it is dismissed, but not the host names, which a load balancer may
// make unnecessary. It requires a Host.
func (f *Feature) Certificates(ctx context.Context) (item health.Item) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	item.State, item.Problem = f.judge(ctx, f.facts(ctx).serverCertificates)
	return item
}

func (f *Feature) facts(ctx context.Context) facts {
	return facts{f.sources, f.host, f.r.State(), sync.OnceValue(func() map[string][]Certificate { return f.host.ServerCertificates(ctx) })}
}

func (f *Feature) judge(ctx context.Context, probe Probe) (health.ItemState, string) {
	var problem string
	ended := make(chan error, 1)
	go func() {
		ended <- panics.Call(f.r.Logger(), "check_panicked", func() (err error) {
			problem, err = probe(ctx)
			return err
		}, "check", "checklist")
	}()
	deadline, _ := ctx.Deadline()
	var err error
	select {
	case err = <-ended:
	case <-time.After(time.Until(deadline) + grace):
		err = context.DeadlineExceeded
	}
	switch {
	case err != nil:
		return health.ItemUnknown, textUnknown.Text(fault.Explain(err))
	case problem != "":
		return health.ItemOpen, problem
	}
	return health.ItemDone, ""
}
