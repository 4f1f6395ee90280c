//go:build chaos && linux

package crashtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// chaos is one case of the matrix.
type chaos struct {
	id, name string
	short    bool   // part of the short run
	stage    string // what the cluster stands on
	strike   func(c *trial)
	prepare  func(c *trial) // before the load; nil: nothing
	rooms    bool           // people talk in rooms
	home     bool           // a home node is killed: its clients must resume
	byHand   bool           // runs only if CHAOS_ONLY names it
	needs    string         // a program
}

var matrix = []chaos{
	{id: "F1", name: "kill -9 of the message log's leader", short: true, strike: killLeader, home: true},
	{id: "F2", name: "kill -9 of a follower, twice, then of the leader", strike: killTwice, home: true},
	{id: "F3", name: "kill -9 of a home node", short: true, strike: killHome, home: true},
	{id: "F3", name: "kill -9 of the node with most rooms", short: true, rooms: true, strike: killRooms, home: true},
	{id: "F4", name: "kill -9 of all at once", short: true, strike: killAll},
	{id: "F6", name: "SIGSTOP of the leader, 5 s", short: true, strike: freezeLeader(5 * time.Second)},
	{id: "F6", name: "SIGSTOP of the leader, 20 s", strike: freezeLeader(20 * time.Second)},
	{id: "F6", name: "SIGSTOP of a follower, 20 s", strike: freezeFollower(20 * time.Second)},
	{id: "F8", name: "ends of files cut, node killed", strike: tornLogs},
	{id: "F9", name: "bits of files flipped, node killed", strike: flippedBits},
	{id: "F10", name: "disk of a follower full, at once", stage: onVolume, strike: diskFull(false, (*volume).fill)},
	{id: "F10", name: "disk of the leader full, at once", stage: onVolume, strike: diskFull(true, (*volume).fill)},
	{id: "F10", name: "disk of the leader down to 190 MiB", stage: onVolume, strike: diskFull(true, func(v *volume) error { return v.leave(190 << 20) })},
	{id: "F11", name: "slow disk of a follower (sync +300 ms)", strike: slowDisk(false), needs: "strace"},
	{id: "F11", name: "slow disk of the leader (sync +300 ms)", strike: slowDisk(true), needs: "strace"},
	{id: "F12", name: "hung disk of a follower", stage: onVolume, prepare: lead(false), strike: hungDisk},
	{id: "F12", name: "hung disk of the leader", stage: onVolume, prepare: lead(true), strike: hungDisk},
	{id: "F13", name: "EIO of a sync of the leader", strike: brokenSync(true), needs: "strace"},
	{id: "F15", name: "leader cut off, 12 s", stage: onLinks, strike: isolateLeader},
	{id: "F15", name: "follower cut off, 12 s", stage: onLinks, strike: isolateFollower},
	{id: "F15", name: "each node alone, 12 s", stage: onLinks, strike: isolateAll},
	{id: "F16", name: "leader and follower apart, 24 s", stage: onLinks, strike: cutPair},
	{id: "F16", name: "leader hears, is not heard, 12 s", stage: onLinks, strike: deafLeader},
	{id: "F16", name: "followers apart, 24 s", stage: onLinks, strike: cutFollowers},
	{id: "F17", name: "links cut and mended at random", stage: onLinks, strike: swizzle},
	{id: "F18", name: "50 ms delay, 5 % loss", stage: onLinks, strike: badWeather(weather{delay: 50 * time.Millisecond, loss: 0.05})},
	{id: "F18", name: "100±100 ms delay, 30 % loss", stage: onLinks, strike: badWeather(weather{delay: 50 * time.Millisecond, jitter: 100 * time.Millisecond, loss: 0.3})},
	{id: "F19", name: "SIGTERM of the leader", strike: stopLeader, home: true},
	{id: "F19", name: "restart in turn", short: true, strike: restartInTurn, home: true},
	{id: "F19", name: "drain and restart in turn", short: true, strike: drainInTurn, home: true},
	{id: "F20", name: "node removed, wiped, joined again", strike: removeAndRejoin},
	{id: "F21", name: "follower behind a snapshot", strike: behindSnapshot},
	{id: "F22", name: "backup, restored elsewhere", strike: backupAndRestore},
	{id: "F30", name: "300 more clients of a killed node", prepare: gather, strike: killHerded, home: true},
	{id: "F31", name: "no file descriptors left, 10 s", strike: starve},
	{id: "F32", name: "a node starts and hears no other", stage: onLinks, strike: neverSynced(false)},
	{id: "F32", name: "the publisher starts and hears no other", stage: onLinks, strike: neverSynced(true)},
	{id: "F33", name: "leader killed, slow lossy links, then SIGSTOP of another", stage: onLinks, strike: killInBadWeather},
	{id: "F37", name: "all nodes short of CPU time, 300 more clients", short: true, prepare: gather, strike: throttle},
	{id: "F36", name: "all cores saturated, 10 min", byHand: true, strike: saturate},
}

// notHere are faults of the matrix that no case injects, and why.
var notHere = []string{
	"F5 (named failpoints), F7 (power loss), F14 (clocks): not run: real processes have no hooks for them; the virtual clusters of make sim do",
	"F9: not run: 1,000 random flips take hours with processes; a few per kind of file are done here",
	"F19: not run: there is no second release to upgrade from; nodes are restarted in turn",
	"F23-F29: not run: certificates are in make crash; there is no DNS, LDAP, archive database, IdP or Exchange to break yet",
	"F31: not run for memory: a limit by cgroup needs delegation; only file descriptors are",
	"F34: not run: a soak of 24 hours",
	"F36: runs only with CHAOS_ONLY=F36: it takes ten minutes",
}

// newReport is the table of what the faults cost.
func newReport(title string) *table {
	return newTable(title, "", "fault", "sent", "acknowledged", "lost", "repeated", "kept twice", "reordered", "bounced", "and delivered", "bounced, sent again, delivered",
		"connections lost", "resumed/tried", "stuck", "noticed", "first back", "last back", "ack p99", "longest wait", "no ack for", "slowest between connected", "remarks")
}

// TestChaos breaks clusters in every way that this machine can, under load from clients that resume.
func TestChaos(t *testing.T) {
	report := newReport(fmt.Sprintf("Chaos (3 nodes, %d clients, %.0f messages a second)", crowdSize, float64(crowdSize)/sayStep.Seconds()))
	missed := slices.Clone(notHere)
	defer func() {
		report.print(t)
		fmt.Println(strings.Join(missed, "\n"))
	}()
	only := os.Getenv("CHAOS_ONLY") // comma-separated ids
	stages := map[string]*arena{}
	for i, f := range matrix {
		if (testing.Short() && !f.short || f.byHand) && only == "" || only != "" && !slices.Contains(strings.Split(only, ","), f.id) {
			continue
		}
		a, err := stages[f.stage], f.possible()
		if a == nil && err == nil {
			a, err = newArena(t, f.stage)
		}
		if err != nil {
			missed = append(missed, fmt.Sprintf("%s %s: not run: %v", f.id, f.name, err))
			continue
		}
		stages[f.stage] = a
		if !t.Run(f.id+" "+f.name, func(t *testing.T) { f.run(t, a, report, i) }) {
			a.end()
			delete(stages, f.stage) // what failed may have left the cluster broken
		}
	}
}

// possible says why this machine cannot do the case; nil if it can.
func (f *chaos) possible() error {
	if f.stage == onVolume && os.Getuid() != 0 {
		return errors.New("only root can mount a file system")
	}
	if f.needs != "" {
		_, err := exec.LookPath(f.needs)
		return err
	}
	return nil
}

func (f *chaos) run(t *testing.T, a *arena, report *table, i int) {
	a.t = t
	c := &trial{arena: a, name: f.name, ledger: newLedger(fmt.Sprintf("c%d", i))}
	if f.prepare != nil {
		f.prepare(c)
	}
	devices := slices.Concat(a.devices, c.herded)
	if f.rooms {
		f.runRooms(t, c, report)
		return
	}
	stuck := crowdAround(t, devices, c.ledger, func() { f.strike(c) })
	back := comebacks(devices, c.at)
	drain(a.devices, c.ledger)
	sum := accountOf(c.ledger, devices)
	judge(t, f, sum, back, stuck)
	addChaosRow(report, f.id, f.name, sum, back, stuck, c)
}

// gather makes the herd.
func gather(c *trial) { c.herded = c.herd(c.t) }

// lead lets the node on the volume lead the message log, or not.
func lead(want bool) func(c *trial) {
	return func(c *trial) { c.makeLead(c.onVolume(), want) }
}

// makeLead lets a node lead the message log, or not: who leads is stopped until another one does.
func (c *trial) makeLead(n *node, want bool) {
	c.t.Helper()
	for range 15 {
		if !n.running() {
			return
		}
		who := c.leader("message")
		if (who == n) == want {
			return
		}
		who.signal(syscall.SIGSTOP)
		time.Sleep(2 * time.Second)
		who.signal(syscall.SIGCONT)
		who.awaitReady(readyTime)
		time.Sleep(time.Second)
	}
	c.remark("%s does not get to lead", n.name)
}

// judge fails the case for what must never happen.
func judge(t *testing.T, f *chaos, a account, back comeback, stuck int) {
	if a.Accepted == 0 || a.Lost+a.StoredTwice+a.Reordered+a.FalseBounces+a.Unconfirmed+stuck > 0 {
		t.Errorf("acknowledged %d, lost %d, kept twice %d, reordered %d, bounced and delivered %d, without outcome %d, stuck %d",
			a.Accepted, a.Lost, a.StoredTwice, a.Reordered, a.FalseBounces, a.Unconfirmed, stuck)
	}
	checkIntact(t, a.Summary)
	if len(a.invalid) > 0 {
		t.Errorf("invalid acknowledgements: %q", a.invalid)
	}
	if f.home && (back.tried == 0 || back.resumed*100 < back.tried*99) {
		t.Errorf("%d of %d clients that tried resumed: %v", back.resumed, back.tried, back.refusals)
	}
	for _, p := range a.problems {
		t.Log(p)
	}
}

func addChaosRow(report *table, id, name string, a account, back comeback, stuck int, c *trial) {
	for why, n := range a.Conditions {
		c.remark("%d× %s", n, why)
	}
	for why, n := range back.refusals {
		c.remark("%d× %.60s", n, strings.NewReplacer(" xmlns='urn:xmpp:sm:3'", "", " xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'", "").Replace(why))
	}
	slices.Sort(c.remarks)
	noticed, first, last := "-", "-", "-"
	if c.noticed > 0 {
		noticed = fmt.Sprintf("%.1f s", c.noticed.Seconds())
	}
	if back.last > 0 {
		first, last = fmt.Sprintf("%.2f s", back.first.Seconds()), fmt.Sprintf("%.2f s", back.last.Seconds())
	}
	report.row(id, name, a.Sent, a.Accepted, a.Lost, a.Repeated, a.StoredTwice, a.Reordered, a.Bounced, a.FalseBounces, a.Retried, back.lost,
		fmt.Sprintf("%d/%d", back.resumed, back.tried), stuck, noticed, first, last, a.AckLatency.P99, a.LongestWait, a.AckGap, a.slowest, strings.Join(c.remarks, "; "))
}
