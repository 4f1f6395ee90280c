//go:build crash && linux

package journal

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm/config"
	"muster/internal/outside"
	"muster/internal/testutil/freeport"
	"muster/router/jobs"
)

// exim is the server of testdata/smtp.sh.
type exim struct{ dir, address, tlsAddress string }

func startExim(t *testing.T) *exim {
	dir, err := os.MkdirTemp("", "muster-smtp")
	if err != nil {
		t.Fatal(err)
	}
	x := &exim{dir, freeport.Address(t), freeport.Address(t)}
	port := func(address string) string { return address[strings.LastIndex(address, ":")+1:] }
	cmd := exec.Command("../../../testdata/smtp.sh", dir, port(x.address), port(x.tlsAddress))
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-exited
		_ = os.RemoveAll(dir)
	})
	await(t, 5*time.Minute, "Exim is not installed and started", func() bool {
		select {
		case <-exited:
			t.Fatal("Exim has ended")
		default:
		}
		c, err := net.Dial("tcp", x.address)
		return err == nil && c.Close() == nil
	})
	return x
}

func await(t testing.TB, timeout time.Duration, failure string, done func() bool) {
	t.Helper()
	for limit := time.Now().Add(timeout); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal(failure)
		}
	}
}

// mailRig journals to Exim.
type mailRig struct {
	*rig
	*exim
	sender    *sender
	lastRound jobs.Status // try takes the place of the job runner
}

// TestExim needs Exim, so it runs with `make crash`.
func TestExim(t *testing.T) {
	x := startExim(t)
	certificate, err := os.ReadFile(filepath.Join(x.dir, "server.crt"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		run  func(*testing.T, *mailRig)
	}{
		{"days and flushing", testDays},
		{"crash before the cursor moves", testRepeat},
		{"deferral", testDeferral},
		{"refusal", testRefusal},
		{"files", testFiles},
		{"concurrent connections", testConcurrent},
		{"misconfiguration", testMisconfiguration},
		{"XOAUTH2", testOAuth},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &mailRig{rig: newRig(t), exim: x}
			r.sender = &sender{Feature: r.Feature}
			r.lastRound.Running = true
			r.job = func() jobs.Status { return r.lastRound }
			r.set("journal.authorities", string(certificate))
			r.set("journal.user", "muster")
			r.set("journal.to", "journal@archive.test")
			r.set("journal.server", "smtp://"+x.address)
			c.run(t, r)
		})
	}
}

func (r *mailRig) set(name, value string) {
	r.controls.Must(config.SetEntry(name, value, 0))
	r.live.Reload()
}

// rule creates one of the script's control files until undo.
func (r *mailRig) rule(name, text string) (undo func()) {
	path := filepath.Join(r.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		r.t.Fatal(err)
	}
	undo = func() { _ = os.Remove(path) }
	r.t.Cleanup(undo)
	return undo
}

// try runs the job, after any backoff, until it has nothing left to do or fails.
func (r *mailRig) try() error {
	r.clock = r.clock.Add(10 * time.Minute)
	for {
		more, err := r.sender.round(r.t.Context(), r.now)
		if r.lastRound.LastError = err; err == nil {
			r.lastRound.FailingSince = time.Time{}
		} else if r.lastRound.FailingSince.IsZero() {
			r.lastRound.FailingSince = time.Now()
		}
		if err != nil || !more {
			return err
		}
	}
}

func (r *mailRig) fails(want string) {
	r.t.Helper()
	if err := r.try(); err == nil || !strings.Contains(err.Error(), want) {
		r.t.Fatalf("journaling ended with %v, want %q", err, want)
	}
}

// received empties the mailbox, once it has all that Exim accepted.
func (r *mailRig) received() (all []parsed) {
	r.t.Helper()
	var names []string
	await(r.t, 30*time.Second, "Exim does not deliver", func() bool {
		names, _ = filepath.Glob(filepath.Join(r.dir, "mail/new/*"))
		return len(names) >= int(r.emails.Load())
	})
	r.emails.Store(0)
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil || os.Remove(name) != nil {
			r.t.Fatal(name, err)
		}
		all = append(all, parse(r.t, content))
	}
	return all
}

// sends runs the job and compares the emails' texts, without times and senders.
func (r *mailRig) sends(want ...string) []parsed {
	r.t.Helper()
	if err := r.try(); err != nil {
		r.t.Fatal(err)
	}
	return r.got(want...)
}

func (r *mailRig) got(want ...string) []parsed {
	r.t.Helper()
	all, got := r.received(), []string{}
	for _, m := range all {
		var texts []string
		for line := range strings.Lines(m.text) {
			if _, text, ok := strings.Cut(line, ".com: "); ok {
				texts = append(texts, strings.TrimSpace(text))
			}
		}
		got = append(got, strings.Join(texts, " "))
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		r.t.Errorf("received %q, want %q", got, want)
	}
	return all
}

func (r *mailRig) do(_ *Done, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *mailRig) alarmed(name string) bool {
	return strings.Contains(fmt.Sprint(r.Alarms()), name)
}

func testDays(t *testing.T, r *mailRig) {
	r.chat(alice, bob, "a")
	r.chat(alice, carol, "b")
	r.chat(bob, alice, "c")
	r.sends()
	r.now = r.now.Add(day)
	r.chat(alice, bob, "d")
	if m := r.sends("a c", "b"); !strings.Contains(m[0].Get("Received"), "esmtpsa") {
		t.Errorf("not encrypted and authenticated: %s", m[0].Get("Received"))
	}
	if !r.alarmed(alarmLag.Name) {
		t.Error("no alarm for a day of long ago")
	}
	r.set("journal.server", "smtps://"+r.tlsAddress)
	r.do(r.flush(t.Context(), nil))
	r.chat(alice, bob, "e")
	r.sends("d")
	r.set("journal.server", "")
	r.now = r.now.Add(day)
	r.sends()
	r.set("journal.server", "smtp://"+r.address)
	if r.sends("e"); len(r.Alarms()) > 0 {
		t.Errorf("alarms %v", r.Alarms())
	}
}

func testRepeat(t *testing.T, r *mailRig) {
	r.chat(alice, bob, "a")
	r.do(r.flush(t.Context(), nil))
	for compliance.JournalOf(r.messages).End == 0 {
		if _, err := r.sender.round(t.Context(), r.now); err != nil {
			t.Fatal(err)
		}
	}
	r.loseProposals = true
	r.fails("no quorum")
	first := r.got("a")
	r.loseProposals, r.sender = false, &sender{Feature: r.Feature}
	r.chat(bob, alice, "b")
	if again := r.sends("a"); again[0].Get("Message-ID") != first[0].Get("Message-ID") {
		t.Errorf("sent as %s and as %s", first[0].Get("Message-ID"), again[0].Get("Message-ID"))
	}
}

func testDeferral(t *testing.T, r *mailRig) {
	r.chat(alice, carol, "a")
	r.chat(alice, bob, "b")
	r.now = r.now.Add(day)
	undo := r.rule("defer", "carol")
	r.sends("b")
	first := firstFrom(r.messages, 0).Number
	if j := compliance.JournalOf(r.messages); len(j.Refused) != 1 || !strings.Contains(j.Refused[0].Reason, "451") || j.Limit() != first {
		t.Errorf("%+v", j)
	}
	r.chat(alice, bob, "c")
	r.now = r.now.Add(day)
	r.sends("c")
	r.now = r.now.Add(firstDeferral)
	r.sends()
	undo()
	r.sends() // the pause has doubled
	r.now = r.now.Add(2 * firstDeferral)
	r.sends("a")

	r.chat(alice, carol, "d")
	r.now = r.now.Add(day)
	undo = r.rule("defer", "carol")
	r.sends()
	undo()
	r.sender = &sender{Feature: r.Feature} // on another node
	if r.sends("d"); len(r.Alarms()) > 0 {
		t.Errorf("alarms %v", r.Alarms())
	}
}

func testRefusal(t *testing.T, r *mailRig) {
	r.chat(alice, carol, "a")
	r.chat(alice, bob, "b")
	r.chat(carol, alice, "c")
	r.now = r.now.Add(day)
	undo := r.rule("refuse", "carol")
	r.sends("b")
	j := compliance.JournalOf(r.messages)
	if len(j.Refused) != 1 || !strings.Contains(j.Refused[0].Reason, "refused by policy") || j.Limit() != firstFrom(r.messages, 0).Number || !r.alarmed(alarmRefused.Name) {
		t.Errorf("%+v, alarms %v", j, r.Alarms())
	}
	undo()
	r.sends()
	r.now = r.now.Add(retryEvery)
	r.sends("a c")

	r.rule("refuse", "carol")
	r.chat(alice, carol, "d")
	r.do(r.flush(t.Context(), nil))
	r.sends()
	r.do(r.skip(t.Context(), nil))
	if j := compliance.JournalOf(r.messages); firstFrom(r.messages, j.Limit()) != nil || len(r.Alarms()) > 0 {
		t.Errorf("after skipping: %+v, alarms %v", j, r.Alarms())
	}
}

func testFiles(t *testing.T, r *mailRig) {
	r.stored["scanned"], r.stored["damaged"], r.stored["huge"] = make([]byte, 200<<10), nil, make([]byte, 3<<20)
	r.chat(alice, bob, "a", "scanned")
	r.chat(alice, carol, "b", "damaged")
	r.chat(bob, carol, "c", "huge") // above the server's limit, below the setting
	r.now = r.now.Add(day)
	undo := r.rule("refuse-large", "")
	for _, m := range r.sends("a", "b", "c") {
		if len(m.files) != 1 || !strings.Contains(m.text, "is not attached") {
			t.Errorf("%d attachments: %s", len(m.files), m.text)
		}
	}
	undo()
	r.stored["damaged"] = []byte("repaired")
	r.do(r.flush(t.Context(), nil))
	for _, m := range r.sends("a", "b") {
		if len(m.files) != 2 {
			t.Errorf("%d attachments: %s", len(m.files), m.text)
		}
	}
	if j := compliance.JournalOf(r.messages); len(j.Refused) > 0 {
		t.Errorf("still refused: %+v", j.Refused)
	}
}

func testConcurrent(_ *testing.T, r *mailRig) {
	r.set("journal.connections", "2")
	var want []string
	for i := range 2*perConnection + 5 {
		want = append(want, fmt.Sprint(i))
		r.chat(alice, fmt.Sprintf("user%d@example.com", i), want[i])
	}
	r.now = r.now.Add(day)
	r.sends(want...)
}

func testMisconfiguration(t *testing.T, r *mailRig) {
	r.chat(alice, bob, "a")
	r.now = r.now.Add(day)
	tested := func(want string) {
		t.Helper()
		if report, err := r.test(t.Context(), nil); err != nil || !strings.Contains(report.Text, want) || r.system.Suspended() != nil {
			t.Errorf("the test says %+v, %v; want %q", report, err, want)
		}
	}
	for _, c := range [][3]string{
		{"journal.authorities", "", "certificate"},
		{"journal.to", "", "journal.to is empty"},
		{"journal.to", "other@archive.test", "550"},
		{"journal.server", "smtp://" + freeport.Address(t), "refused"},
		{"journal.server", "smtps://" + r.address, "TLS"},
	} {
		before, _, _ := config.Effective(r.control, c[0], 0)
		r.set(c[0], c[1])
		tested(c[2])
		r.fails(c[2])
		r.set(c[0], before)
	}
	r.vault = fixedVault("wrong")
	tested("535")
	if r.fails("535"); r.system.Status().State != outside.Suspended {
		t.Errorf("after a wrong password: %s", r.system.Status().State)
	}
	r.lastRound.FailingSince = time.Now().Add(-failedAfter)
	if !r.alarmed(alarmFailed.Name) {
		t.Errorf("alarms %v", r.Alarms())
	}
	r.vault = fixedVault("muster")
	tested("accepts email")
	r.sends("a")
}
