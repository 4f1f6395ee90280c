//go:build (crash || chaos) && linux

package crashtest

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/target"
)

const (
	sayStep     = 200 * time.Millisecond // between two messages of a device
	partnersOf  = 4
	settleTime  = 60 * time.Second // for everybody to be online, and every message to have an outcome
	drainTime   = 20 * time.Second // for what waits to arrive at the end
	coolTime    = 5 * time.Second  // of load after the last of a fault
	onlineLimit = 60 * time.Second
)

// warmTime is how long the load runs before a fault.
func warmTime() time.Duration {
	if testing.Short() {
		return 3 * time.Second
	}
	return 10 * time.Second
}

// devicesFor makes users p00 to pNN's devices. Partners are spread over all, so that every pair of homes and nodes occurs.
func devicesFor(t *testing.T, users []target.User, places []place, ca, mechanism string) []*device {
	t.Helper()
	conf, err := client.TLSConfig(ca, domain, client.Direct, false)
	if err != nil {
		t.Fatal(err)
	}
	var all []*device
	for i, u := range users {
		all = append(all, &device{user: u, tls: conf, mechanism: mechanism, source: net.IPv4(127, 0, 1, byte(1+i%250)), places: places, seat: i % len(places), blind: i%2 == 0})
	}
	for i, d := range all {
		for k := range partnersOf {
			d.partners = append(d.partners, all[(i+1+k*(len(all)/partnersOf-1))%len(all)])
		}
	}
	return all
}

// crowd runs the load around strike, which breaks something, mends it, and
// returns; then it waits until all has come to rest, and lets everybody fetch what waits.
func crowdAround(t *testing.T, devices []*device, b *ledger.Ledger, strike func()) (stuck int) {
	defer func() {
		if t.Failed() {
			everybody(devices, (*device).Stop) // strike may have ended the test
		}
	}()
	for _, d := range devices {
		d.begin(b)
	}
	if !eventually(onlineLimit, 50*time.Millisecond, func() bool { return !slices.ContainsFunc(devices, func(d *device) bool { return !d.online() }) }) {
		t.Errorf("at the beginning not everybody is online")
	}
	ctx, cancel := context.WithCancel(context.Background())
	var load sync.WaitGroup
	for i, d := range devices {
		if len(d.partners) == 0 {
			continue
		}
		load.Go(func() { d.talk(ctx, time.Duration(i)*sayStep/time.Duration(len(devices))) })
	}
	time.Sleep(warmTime())
	strike()
	time.Sleep(coolTime)
	cancel()
	load.Wait()
	eventually(settleTime, 50*time.Millisecond, func() bool {
		return ledger.Count(b.All(), ledger.Message.Undecided) == 0 && !slices.ContainsFunc(devices, func(d *device) bool { return !d.idle() })
	})
	for _, d := range devices {
		if !d.online() {
			stuck++
		}
		d.Lock()
		stuck += d.UnansweredResumptions()
		d.Unlock()
	}
	everybody(devices, (*device).Stop)
	return stuck
}

// drain lets everybody log in once more and fetch what waits.
func drain(devices []*device, b *ledger.Ledger) {
	for _, d := range devices {
		d.again()
	}
	eventually(settleTime, 50*time.Millisecond, func() bool { return !slices.ContainsFunc(devices, func(d *device) bool { return !d.idle() }) })
	eventually(drainTime, 50*time.Millisecond, func() bool { return ledger.Count(b.All(), ledger.Message.Lost) == 0 })
	time.Sleep(time.Second) // what should not come any more
	everybody(devices, (*device).Stop)
}

func everybody(devices []*device, fn func(d *device)) {
	var all sync.WaitGroup
	for _, d := range devices {
		all.Go(func() { fn(d) })
	}
	all.Wait()
}

// talk sends a message every step until ctx ends.
func (d *device) talk(ctx context.Context, after time.Duration) {
	time.Sleep(after)
	tick := time.NewTicker(cmp.Or(d.step, sayStep))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			d.say()
		}
	}
}

// comeback is what the devices' outages come to.
type comeback struct {
	lost, tried, resumed int
	first, last          time.Duration // until the first and the last was back, after the fault
	refusals             map[string]int
}

func comebacks(devices []*device, at time.Time) comeback {
	c := comeback{refusals: map[string]int{}}
	for _, d := range devices {
		for _, o := range d.outages() {
			c.lost++
			if o.Resumed {
				c.tried++
				c.resumed++
			} else if o.Refusal != "" {
				c.tried++
				c.refusals[o.Refusal]++
			}
			if back := o.Back.Sub(at); !o.Back.IsZero() && back > 0 {
				if c.first == 0 || back < c.first {
					c.first = back
				}
				c.last = max(c.last, back)
			}
		}
	}
	return c
}

// crowd makes so many users, and a device of each.
func (c *testCluster) crowd(size int) []*device {
	t := c.t
	t.Helper()
	users := numberedUsers("p%02d", size)
	c.check(c.nodes[0].createUsers(users...))
	var places []place
	for _, n := range c.nodes {
		places = append(places, place{n.name, func() string { return n.Addresses.ClientTLS }})
	}
	return devicesFor(t, users, places, c.CA, "SCRAM-SHA-256")
}
