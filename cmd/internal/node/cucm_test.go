package node

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	callmanagerstate "muster/feature/identity/cucm/state"
	"muster/feature/telephony/cucm"
	"muster/fsm/audit"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/internal/rpc"
)

// phoned is a node beside a call manager.
type phoned struct {
	*Node
	t  *testing.T
	cm *callmanager.Server
}

// beside starts a node, and gives it the call manager, which it takes at once.
func beside(t *testing.T, o callmanager.Options, faults ...string) *phoned {
	t.Helper()
	o.Password = "secret"
	cm, err := callmanager.Listen("127.0.0.1:0", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cm.Close() })
	for _, f := range faults {
		cm.Set(f, true)
	}
	c, _ := nodetest.NewCluster(t)
	p := &phoned{t: t, cm: cm}
	p.start(Options{Config: c, Logger: nodetest.Logger()})
	nodetest.AwaitReady(t, p)
	p.do("sync.password", url.Values{"password": {o.Password}})
	for name, value := range map[string]string{"cucm.user": "muster", "cucm.certificate": string(cm.Certificate)} {
		p.set(name, value)
	}
	p.set("cucm.servers", cm.Address)
	return p
}

func (p *phoned) start(o Options) {
	p.t.Helper()
	o.Features = modules.Features("test")
	p.Node = nodetest.Start(p.t, Open, o)
}

// await is nodetest.Await that also shows the CUCM synchronization status.
func (p *phoned) await(what string, check func() bool) {
	p.t.Helper()
	if !nodetest.Poll(check) {
		p.t.Fatalf("%s: %+v", what, p.status())
	}
}

func (p *phoned) isReady() bool { ok, _ := p.Runner().Ready(); return ok }

func (p *phoned) set(name, value string) {
	p.t.Helper()
	if _, err := p.propose(p.t.Context(), config.SetEntry(name, value, 0)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *phoned) do(name string, in any) any {
	p.t.Helper()
	for _, o := range modules.Operations(p.o.Features) {
		if o.Name == name {
			if form, ok := in.(url.Values); ok {
				in, _ = o.Fill(form) // only a number can be malformed
			}
			out, err := p.router.Do(operation.As(p.t.Context(), operation.Caller{Name: "test", Surface: "cli", Role: operation.Administrator}), o, in)
			if err != nil {
				p.t.Fatal(err)
			}
			return out
		}
	}
	p.t.Fatal("there is no operation " + name)
	return nil
}

func (p *phoned) status() *cucm.Status { return p.do("sync.status", &operation.None{}).(*cucm.Status) }

// wake has it ask for changes at once.
func (p *phoned) wake() {
	p.t.Helper()
	if _, err := p.router.CallNode(p.t.Context(), p.Identity().NodeID, rpc.Node[[]byte, []byte]("sync.wake"), nil); err != nil {
		p.t.Fatal(err)
	}
}

// reads has everybody read again, and waits until that has ended.
func (p *phoned) reads(state string) *cucm.Status {
	p.t.Helper()
	last := p.status().Read
	time.Sleep(time.Millisecond) // on virtual time, the next read could otherwise have the same timestamp
	p.do("sync.now", &operation.None{})
	var s *cucm.Status
	p.await("everybody is never read again", func() bool { s = p.status(); return s.Read.After(last) && s.State == state })
	return s
}

// enabled counts the users who may log in.
func (p *phoned) enabled() (n int) {
	user.Scan(p.State(), "", "", func(u user.User) bool {
		if u.IM {
			n++
		}
		return true
	})
	return n
}

func TestCallManagersPeopleAreUsers(t *testing.T) { nodetest.Run(t, testCallManagersPeopleAreUsers) }

func testCallManagersPeopleAreUsers(t *testing.T) {
	p := beside(t, callmanager.Options{People: 38, Named: []string{"o'brien", "Ada", "ada"}})
	p.await("its people do not come", func() bool { return p.status().State == cucm.StateGood })
	if s := p.status(); p.enabled() != 40 || s.People != 41 || s.Enabled != 40 || s.Node != "n1" || len(s.Problems) != 1 || s.Problems[0].User != "Ada" {
		t.Errorf("%d users, %+v", p.enabled(), s)
	}
	p.await("no alarm tells of the pair", func() bool { return p.alarm("sync-duplicates") })
	before, _ := user.Get(p.State(), `o\27brien@x.test`)
	p.reads(cucm.StateGood)
	if after, _ := user.Get(p.State(), `o\27brien@x.test`); after.Revision != before.Revision {
		t.Error("a repetition has written somebody again")
	}

	phones := func(number string) int { return len(callmanagerstate.Reached(p.State(), number)) }
	p.await("the lines do not come", func() bool { return phones("20000") == 1 })
	p.cm.Change("phone", "user00001")
	p.cm.Share("user00001", "user00002")
	p.cm.Change("nophone", "user00003")
	p.wake()
	p.await("changes of phones do not arrive", func() bool { return phones("20000") == 2 && phones("200000") == 1 && phones("20002") == 0 })

	p.cm.Change("disable", "user00001")
	p.cm.Restart() // the list of changes is lost
	p.cm.Change("add", "new")
	p.set("cucm.interval", "5s") // counts at once, though it waits for longer now
	p.await("the changes do not arrive", func() bool {
		gone, _ := user.Get(p.State(), "user00001@x.test")
		return !gone.IM && user.Exists(p.State(), "new@x.test")
	})

	for i := range 10 {
		p.cm.Change("remove", fmt.Sprintf("user%05d", i+11))
	}
	if s := p.reads(cucm.StateWaiting); s.Waiting != 10 || p.enabled() != 40 {
		t.Errorf("10 of 40 are gone: %d users, %+v", p.enabled(), s)
	}
	p.await("no alarm tells of the losses", func() bool { return p.alarm("sync-losses") })
	p.do("sync.confirm", &operation.None{})
	p.await("a confirmation changes nothing", func() bool { return p.enabled() == 30 && p.status().State == cucm.StateGood })

	var audited []string
	audit.ScanBack(p.State(), 0, func(e audit.Event) bool {
		if e.Operation == "sync.disable" {
			audited = append(audited, strings.Split(e.Subject, ", ")...)
		}
		return true
	})
	if len(audited) != 10 || !slices.Contains(audited, "user00020@x.test") {
		t.Errorf("the audit log names %q", audited)
	}

	if old := p.do("sync.forget", &cucm.Old{Days: 1, Delete: true}).(*cucm.Forgotten); len(old.Users) != 0 || !user.Exists(p.State(), "user00001@x.test") {
		t.Errorf("who has just gone is forgotten: %+v", old)
	}
	p.cm.Close()
	p.do("sync.now", &operation.None{})
	p.await("it does not say that the call manager is gone", func() bool { return p.status().State == cucm.StateFailing })
	if s := p.status(); p.enabled() != 30 || !strings.Contains(s.Text, "Existing users are unchanged") || s.Disabled != 11 {
		t.Errorf("without a call manager: %d users, %+v", p.enabled(), s)
	}
}

func (p *phoned) alarm(name string) bool {
	for _, a := range p.Alarms().Active() {
		if a.Name == name {
			return true
		}
	}
	return false
}

// TestServicesWaitForTheFirstSynchronisation: who logs in to a new publisher finds all people there.
func TestServicesWaitForTheFirstSynchronisation(t *testing.T) {
	nodetest.Run(t, testServicesWaitForTheFirstSynchronisation)
}

func testServicesWaitForTheFirstSynchronisation(t *testing.T) {
	p := beside(t, callmanager.Options{People: 3}, "password")
	p.await("it does not say that its password is refused", func() bool { return p.status().State == cucm.StateFailing })
	p.Kill()
	p.start(p.o)
	p.await("its services do not wait", func() bool {
		ok, why := p.Runner().Ready()
		return !ok && strings.Contains(why, "first full CUCM synchronization (") && strings.Contains(why, "password")
	})
	p.cm.Set("password", false)
	p.do("sync.now", &operation.None{})
	p.await("its services wait for ever", p.isReady)
	if p.enabled() != 3 {
		t.Errorf("%d users", p.enabled())
	}
}

// TestSeveralCallManagers: a central cluster serves the people of two, tells who is in both, and brings nodes and servers together.
func TestSeveralCallManagers(t *testing.T) { nodetest.Run(t, testSeveralCallManagers) }

func testSeveralCallManagers(t *testing.T) {
	p := beside(t, callmanager.Options{People: 3, Named: []string{"ada"}, Servers: []string{"n1"}})
	berlin, err := callmanager.Listen("127.0.0.1:0", callmanager.Options{Named: []string{"ada", "carl"}, Password: "another"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { berlin.Close() })
	p.await("the first one's people do not come", func() bool { return p.enabled() == 4 })
	p.do("sync.connect", &cucm.Further{Name: "berlin", Servers: berlin.Address, User: "muster", Certificate: string(berlin.Certificate)})
	p.await("it does not say that there is no password", func() bool {
		s := p.status()
		return len(s.CallManagers) == 2 && s.CallManagers[0].State == cucm.StateGood && strings.Contains(s.CallManagers[1].Text, "muster secret set cucm --callmanager berlin")
	})
	p.do("sync.password", url.Values{"password": {"another"}, "callmanager": {"berlin"}})
	p.await("the second one's people do not come", func() bool { return p.enabled() == 5 && p.status().State == cucm.StateGood })
	s := p.status()
	if len(s.Problems) != 1 || s.Problems[0].User != "ada" || !strings.Contains(s.Problems[0].Problem, "two CUCM clusters") || s.People != 6 || s.Enabled != 5 {
		t.Errorf("ada is in both: %+v", s)
	}
	p.await("no alarm tells of her", func() bool { return p.alarm("sync-duplicates/berlin") })
	p.cm.Change("disable", "ada")
	p.set("cucm.interval", "5s")
	p.await("she is still told to be in both", func() bool { return len(p.status().Problems) == 0 })
	if p.enabled() != 5 {
		t.Errorf("ada moved to berlin, and there are %d users", p.enabled())
	}
	p.cm.Close()
	p.do("sync.now", &operation.None{})
	p.await("the first one is gone, and the second one does not go on", func() bool {
		s := p.status()
		return s.CallManagers[0].State == cucm.StateFailing && s.CallManagers[1].State == cucm.StateGood
	})
	p.do("sync.disconnect", &cucm.Which{Name: "berlin"})
	p.await("it is not forgotten", func() bool { return len(p.status().CallManagers) == 1 })
	if p.enabled() != 5 {
		t.Errorf("%d users are left", p.enabled())
	}
}

func TestAssignmentIsWrittenBack(t *testing.T) { nodetest.Run(t, testAssignmentIsWrittenBack) }

func testAssignmentIsWrittenBack(t *testing.T) {
	p := beside(t, callmanager.Options{People: 3, Servers: []string{"imp9", "n1"}})
	p.await("its people do not come", func() bool { return p.enabled() == 3 && p.status().State == cucm.StateGood })
	if p.cm.Assigned("user00001") != "" {
		t.Error("it writes to the call manager without having been told to")
	}
	p.cm.Change("assign", "user00002") // to imp9, which is no node
	p.set("cucm.assignment", "manual")
	p.set("cucm.write_assignment", "true")
	p.wake()
	p.await("the node is not written back", func() bool { return p.cm.Assigned("user00001") == "n1" && p.cm.Assigned("user00003") == "n1" })
	p.await("it does not say that imp9 is unknown", func() bool {
		s := p.status()
		return len(s.Problems) == 1 && strings.Contains(s.Problems[0].Problem, "imp9")
	})
	if p.cm.Assigned("user00002") != "imp9" {
		t.Error("what the call manager's administrators chose was overwritten")
	}
	p.set("cucm.assignment", "balanced")
	p.wake()
	p.await("a balanced assignment is not written back", func() bool { return p.cm.Assigned("user00002") == "n1" })
}

func TestMissingCUCMColumnIsReported(t *testing.T) { nodetest.Run(t, testMissingCUCMColumnIsReported) }

func testMissingCUCMColumnIsReported(t *testing.T) {
	p := beside(t, callmanager.Options{Named: []string{"ada"}})
	p.await("the first synchronization does not end", func() bool { return p.status().State == cucm.StateGood })
	p.cm.DropColumn("n.allowcticontrolflag")
	p.cm.SetLine("ada", "8001", "RTP")
	if s := p.reads(cucm.StateGood); len(s.Problems) != 1 || !strings.Contains(s.Problems[0].Problem, "numplan.allowcticontrolflag") {
		t.Errorf("the status is %+v", s)
	}
	p.await("the line is not synchronized", func() bool {
		lines := callmanagerstate.Lines(p.State(), "ada@x.test")
		return len(lines) == 1 && lines[0].Partition == "RTP"
	})
}
