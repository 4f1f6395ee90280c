package node

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/silence"
	"muster/internal/storage/backupfile"
)

// verdict returns the result that a node lists for a backup; "" if there is none.
func (m *machine) verdict(name string) backupfile.Result {
	for _, b := range backupfile.Latest(m.backups().Folders(m.t.Context())) {
		if b.Name == name && b.Check != nil {
			return b.Check.Result
		}
	}
	return ""
}

func awaitVerdict(name string, want backupfile.Result, nodes ...*machine) {
	for _, m := range nodes {
		m.t.Helper()
		if !nodetest.Poll(func() bool { return m.verdict(name) == want }) {
			m.t.Fatalf("%s lists %s as %q, want %q", m.conf.Name, name, m.verdict(name), want)
		}
	}
}

func (m *machine) reboot() {
	m.Kill()
	m.boot()
	nodetest.Await(m.t, m.conf.Name+" does not serve", m.serves)
}

// flipBit keeps the file's size and time.
func flipBit(t *testing.T, file string) {
	info, _ := os.Stat(file)
	content, _ := os.ReadFile(file)
	content[len(content)/2] ^= 1
	if os.WriteFile(file, content, 0o600) != nil || os.Chtimes(file, time.Time{}, info.ModTime()) != nil {
		t.Fatal("cannot change " + file)
	}
}

func TestVerdictOutlivesItsNode(t *testing.T) { nodetest.Run(t, testVerdictOutlivesItsNode) }

func testVerdictOutlivesItsNode(t *testing.T) {
	all := machines(t, 3, newBackups)
	r := lossRig{machine: all[2], folder: t.TempDir()}
	r.must(config.SetEntry("backup.files", "false", 0))
	r.must(config.SetEntry("backup.folder", r.folder, 3))
	r.command("backup.write", map[string]any{"passphrase": labPassphrase})
	time.Sleep(10 * time.Second)
	file := r.find("*.mbk")
	name := filepath.Base(file)

	// The file is so small that the changed bit is in its first chunk, where it looks like a wrong passphrase.
	for _, want := range []backupfile.Result{backupfile.Whole, backupfile.Locked, backupfile.Whole} {
		r.command("backup.check", map[string]any{"name": name, "passphrase": labPassphrase})
		r.reboot()
		awaitVerdict(name, want, all...)
		flipBit(t, file)
	}

	if err := os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	awaitVerdict(name, "", all...) // another file of that name

	if err := os.Truncate(file, 10); err != nil {
		t.Fatal(err)
	}
	r.command("backup.check", map[string]any{"name": name, "passphrase": labPassphrase})
	r.reboot()
	awaitVerdict(name, backupfile.Damaged, all...)

	r.Kill()
	for _, wait := range []time.Duration{0, time.Minute} { // before and after it is declared down
		time.Sleep(wait)
		ctx, silent := silence.Watch(t.Context())
		all[0].backups().Folders(ctx)
		if got := silent.Names(); !slices.Equal(got, []string{"n3"}) {
			t.Errorf("after %s, the list lacks the part of %v", wait, got)
		}
	}
}

func TestScheduledVerdict(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		name := filepath.Base(r.first)
		awaitVerdict(name, backupfile.Whole, r.machine)
		r.reboot()
		awaitVerdict(name, backupfile.Whole, r.machine)

		r.command("backup.write", map[string]any{"passphrase": "not the stored one"})
		time.Sleep(10 * time.Second)
		other := backupfile.Latest(r.backups().Folders(t.Context()))[0].Name
		r.must(config.SetEntry("backup.verify_interval", "1m", 0))
		time.Sleep(90 * time.Second)
		if got := r.verdict(other); other == name || got != "" {
			t.Errorf("%s has another passphrase, and is %q", other, got)
		}

		r.must(config.SetEntry("backup.verify_interval", "0s", 0))
		shared, _ := filepath.Glob(filepath.Join(r.folder, anySSTable))
		for _, file := range shared {
			r.lose(file)
		}
		time.Sleep(time.Minute) // an inspection finds it
		awaitVerdict(name, backupfile.Damaged, r.machine)
		r.reboot()
		awaitVerdict(name, backupfile.Damaged, r.machine)
	})
}
